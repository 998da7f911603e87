package help

import _ "embed"

// Topic is a help page on a subject that several commands share.
// The topic [Global] has no Text of its own.
type Topic struct{ Name, Summary, Text string }

// Global is the name of the topic that shows the description and flags of the root
// command. The manual and the reference have those in the root's own section.
const Global = "global"

var (
	//go:embed topics/input.txt
	input string
	//go:embed topics/loggers.txt
	loggers string
	//go:embed topics/offsets.txt
	offsets string
	//go:embed topics/time.txt
	times string
	//go:embed topics/formats.txt
	formats string
	//go:embed topics/cluster.txt
	cluster string
	//go:embed topics/object-storage.txt
	objectStorage string
	//go:embed topics/jq.txt
	jq string
	//go:embed topics/warnings.txt
	warnings string
	//go:embed topics/exit-codes.txt
	exitCodes string
	//go:embed topics/environment.txt
	environment string
)

// Topics returns the help topics in display order. The filter language is
// described in the help of the filter command.
func Topics() []Topic {
	return []Topic{
		{Global, "logs, sizes, and the flags that every command accepts", ""},
		{"input", "pipes, compression, framing and several logs", input},
		{"loggers", "how time, level and message are detected", loggers},
		{"offsets", "offsets, ranges and record IDs", offsets},
		{"time", "time syntax and record timestamps", times},
		{"formats", "output formats and templates for -F", formats},
		{"jq", "transforming records with --jq", jq},
		{"cluster", "logs on a NATS JetStream cluster", cluster},
		{"object-storage", "copies of logs in an S3 bucket", objectStorage},
		{"warnings", "problems that do not stop a read, and their codes", warnings},
		{"exit-codes", "the meaning of each exit code", exitCodes},
		{"environment", "setting flags through environment variables", environment},
	}
}
