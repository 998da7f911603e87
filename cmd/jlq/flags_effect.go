package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// commandLine tells what effect a flag has on one invocation.
type commandLine struct {
	*app
	cmd      *cobra.Command
	operands []string
}

// whyIgnored returns the circumstance, such as "without --jq", in which flags have no effect. It
// returns "" if they may have one.
type whyIgnored func(commandLine) string

// ignoredFlags lists the flags that a command accepts without using them. They stay accepted,
// because scripts may pass them. A row without commands applies to all that have the flag.
var ignoredFlags = []struct {
	commands, flags string
	why             whyIgnored
}{
	{"", "jq-memory", withoutFlag("jq")},
	{"", "raw-cells", commandLine.withoutTable},
	{"", "pager", withFlag("cursor-file")},
	{"", "scan slack", commandLine.withoutTimeRange},
	{"", "slack", withFlag("scan")},
	{"", "creds nkey tlsca tlscert tlskey tlsfirst replicas js-domain max-stream-bytes cluster-timeout lease", commandLine.withoutCluster},
	{"", "s3-header s3-instance-role s3-timeout", commandLine.withoutBucket},
	{readCommands, "replicas max-stream-bytes s3-header", always("in a command that only reads")},
	{"cat filter head tail sample grep count get view consume reset commit compress", "zone", commandLine.withoutZonedTimes},
	{"cat filter head tail sample grep count get view consume reset commit", "time-field time-layout", commandLine.withoutRecordTimes},
	{"", "context", commandLine.withBothSides},
	{"cat filter head tail sample grep", "order", commandLine.withOneFile},
	{"append", "sync mode allow-network", commandLine.onCluster},
	{"append import", "validate", withFlag("wrap-text wrap")},
	{"checkpoint", "plain", withFlag("witness-key")},
	{"config", "mode", commandLine.onExistingLog},
	{"count", "order", withoutFlag("latest")},
	{"count", "order", commandLine.withOneFile},
	{"count", "explain no-search-index", withFlag("next")},
	{"consume", "tag-field", withoutFlag("tag")},
	{"consume", "commit-every no-wait", withFlag("no-commit")},
	{"consume", "fields offsets ids color", withFlag("exec")},
	{"get", "no-newline", commandLine.withTemplate},
	{"grep", "after-context before-context context", withFlag(grepSummaries + " only-matching")},
	{"grep", "format fields jq raw-output offsets ids only-matching line-number vimgrep reverse", withFlag(grepSummaries)},
	{"grep", "order", commandLine.withSeparateSearches},
	{"grep", "max-count", commandLine.withOneMatch},
	{"grep", "no-filename", withFlag("vimgrep files-with-matches files-without-match")},
	{"grep", "files-with-matches files-without-match with-filename", withFlag("quiet")},
	{"grep", "count", withFlag("files-with-matches files-without-match quiet")},
	{"grep", "files-without-match", withFlag("files-with-matches")},
	{"grep", "smart-case", withFlag("ignore-case")},
	{"grep", "word-regexp", withFlag("line-regexp")},
	{"grep", "with-filename", withFlag("no-filename")},
	{"grep", "only-matching", commandLine.withFormattedMatches},
	{"grep", "with-filename", commandLine.withoutPaths},
	{"import", "validate wrap max-record signing-key allow-network " + strings.Join(settingNames(), " "), commandLine.withOffsetsFile},
	{"mirror", "object-lock", withFlag("check")},
	{"seek", "verbose zone scan", withFlag("check")},
	{"serve", "max-body max-attempts retry-for retry-delay max-logs new-keep-bytes new-max-age signing-key", withoutFlag("write")},
	{"serve", "allow-http", withFlag("tls-cert")},
	{"stat", "explain no-search-index", withoutFlag("fields")},
	{"stat", "segments", withFlag("watch")},
	{"tail consume", "exit-at-end", withoutFlag("follow")},
	{"tail", "idle-timeout", withFlag("exit-at-end")},
	{"trim", "max-held-bytes max-held-age", withFlag("force")},
}

const (
	readCommands  = "cat filter head tail sample grep count get view browse seek stat verify"
	grepSummaries = "count files-with-matches files-without-match quiet"
)

// warnOfIgnored reports each flag that has no effect. A variable may be meant for other invocations.
func (l commandLine) warnOfIgnored() {
	var reported []string
	for _, row := range ignoredFlags {
		if row.commands != "" && !slices.Contains(strings.Fields(row.commands), l.cmd.Name()) {
			continue
		}
		for flag := range strings.FieldsSeq(row.flags) {
			if l.given(flag) == "" || !l.onCommandLine(l.cmd, flag) || slices.Contains(reported, flag) {
				continue
			}
			if why := row.why(l); why != "" {
				reported = append(reported, flag)
				l.ui.Warn(notice.New(notice.FlagIgnored, "", fmt.Errorf("--%s has no effect %s", flag, why)))
			}
		}
	}
}

// canAdd reports whether the command has a flag, would accept it, and was not given it with that value.
func (l commandLine) canAdd(flag, value string) bool {
	switch f := l.cmd.Flags().Lookup(flag); {
	case f == nil, f.Hidden:
		return false
	case l.given(flag) != "":
		return f.Value.Type() != "bool" && f.Value.String() != value
	case l.cmd.Name() == "stat" && slices.Contains(fieldsFlags, flag):
		return l.given("fields") != ""
	case flag == "recursive":
		return l.given("next cursor-file") == ""
	case flag == "sort":
		return l.given("cursor-file context after-context before-context") == ""
	case flag == "on-bad":
		return l.given("next") == ""
	}
	return true
}

// given returns the first of some flags that is set, or "".
func (l commandLine) given(flags string) string {
	for name := range strings.FieldsSeq(flags) {
		if f := l.cmd.Flags().Lookup(name); f != nil && f.Changed && (f.Value.Type() != "bool" || f.Value.String() == "true") {
			return name
		}
	}
	return ""
}

// value returns the text of a flag, or "" if it is not set.
func (l commandLine) value(flag string) string {
	if l.given(flag) == "" {
		return ""
	}
	return l.cmd.Flag(flag).Value.String()
}

func textIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func always(why string) whyIgnored { return func(commandLine) string { return why } }

func withFlag(flags string) whyIgnored {
	return func(l commandLine) string { return textIf(l.given(flags) != "", "with --"+l.given(flags)) }
}

func withoutFlag(flag string) whyIgnored {
	return func(l commandLine) string { return textIf(l.given(flag) == "", "without --"+flag) }
}

func (l commandLine) withoutTable() string {
	return textIf(l.value("format") != "csv" && l.value("format") != "tsv", "without --format csv or tsv")
}

func (l commandLine) withTemplate() string {
	format := l.value("format")
	return textIf(format != "" && !slices.Contains(recordfmt.Names, format), "with a template, which adds no newline")
}

func (l commandLine) withBothSides() string {
	return textIf(l.given("after-context") != "" && l.given("before-context") != "", "with both -A and -B")
}

func isClusterURL(arg string) bool {
	return !store.Resolve(nil, arg).Can(store.Segments) && !isBucketURL(arg)
}

func (l commandLine) withoutCluster() string {
	return textIf(!slices.ContainsFunc(l.operands, isClusterURL), "without a log on a cluster")
}

func (l commandLine) onCluster() string { return textIf(isClusterURL(l.operands[0]), "on a cluster") }

func (l commandLine) onExistingLog() string {
	names, err := store.Local(nil, l.operands[0]).List() // An empty directory becomes a new log.
	return textIf(err == nil && len(names) > 0, "on an existing log")
}

func (l commandLine) withOffsetsFile() string {
	records, err := recordsToImport(l.operands[0]) // The command reports the error.
	return textIf(err == nil && records == "", "on an import of consumer offsets")
}

func (l commandLine) withoutBucket() string {
	return textIf(!slices.ContainsFunc(l.operands, isBucketURL), "without a log in object storage")
}

func (l commandLine) withoutTimeRange() string {
	positions := l.value("offset") + l.value("before")
	if !takes(l.cmd, "offset") && !takes(l.cmd, "before") {
		positions = strings.Join(l.operands, " ")
	}
	unseen := l.cmd.Name() == "seek" || l.cmd.Name() == "get" && slices.Contains(l.operands, stdinArg) // times without @, or from stdin
	unseen = unseen || l.cmd.Name() == "browse"                                                        // or from a prompt
	return textIf(!unseen && l.given("since until") == "" && !strings.Contains(positions, "@"), "without a selection by time")
}

// usesTimes reports whether the command selects, groups or prints records by their times.
func (l commandLine) usesTimes() bool {
	format := l.value("format")
	prints := format == "log" || format == "brief" || strings.Contains(format, "%t") || format == "" && l.out.Terminal && takes(l.cmd, "format")
	return prints || l.withoutTimeRange() == "" || l.given("every") != ""
}

// mentions reports whether text occurs in the value of flag or anywhere on the command line. The value alone is not
// enough, because a repeated flag shows only its last one.
func (l commandLine) mentions(text, flag string) bool {
	return strings.Contains(strings.Join(l.args, " ")+" "+l.value(flag), text)
}

func (l commandLine) withoutZonedTimes() string {
	return textIf(!l.usesTimes() && !l.mentions("@", "where"), "here, because no time is given, and none is printed as by --format log")
}

func (l commandLine) withoutRecordTimes() string {
	merges := takes(l.cmd, "order") && (l.value("order") == "time" || slices.ContainsFunc(l.operands, l.mayBeTopic))
	return textIf(!l.usesTimes() && !merges && !l.mentions("time()", "sort"), "here, because nothing selects, merges or formats by time")
}

func (l commandLine) withOneFile() string {
	logs, _ := l.splitOperands()
	if len(logs) == 0 && l.value("latest") != "" {
		logs = []string{stdinArg}
	}
	single := len(logs) == 1 && (logs[0] == stdinArg || exists(logs[0])) && !l.mayBeTopic(logs[0])
	if !single || l.value("order") != "time" {
		return ""
	}
	const why = "on one file or partition, because it only merges logs"
	if l.value("latest") == "" {
		return why + textIf(l.canAdd("sort", "time()"), "; to sort the records, use --sort 'time()'")
	}
	return why + "; to keep the records with the latest times, sort first: " + l.sortedPipeline(logs[0])
}

// sortedPipeline returns this command behind one that sorts log by time. Adding --sort would not do, because it runs
// after --latest has chosen its records.
func (l commandLine) sortedPipeline(log string) string {
	first, second := "jlq cat --sort 'time()'", l.cmd.CommandPath()
	given := pflag.NewFlagSet(l.cmd.Name(), pflag.ContinueOnError)
	l.cmd.Flags().Visit(given.AddFlag)
	_ = given.ParseAll(l.args, func(f *pflag.Flag, value string) error { // These arguments have been parsed before.
		flag := " --" + f.Name + " " + human.ShellQuote(value)
		if f.NoOptDefVal != "" {
			flag = " --" + f.Name + textIf(value != f.NoOptDefVal, "="+human.ShellQuote(value))
		}
		switch f.Name {
		case "order":
		case "offset", "input":
			first += flag
		case "time-field", "time-layout":
			first += flag
			second += textIf(l.usesTimes() || l.mentions("time()", "sort"), flag)
		case "max-record", "on-bad":
			first += flag
			second += flag
		default:
			second += flag
		}
		return nil
	})
	for _, operand := range l.operands {
		second += textIf(operand != log, " "+human.ShellQuote(operand))
	}
	return first + textIf(log != stdinArg, " "+human.ShellPath(log)) + " | " + second
}

func (l commandLine) withFormattedMatches() string {
	formatted := l.given("fields jq") != "" || l.value("format") != "" && l.value("format") != "raw"
	return textIf(formatted && l.given("line-number vimgrep count") == "", "with --format, --fields or --jq")
}

// withoutPaths is like withFormattedMatches, except that a summary does name its log.
func (l commandLine) withoutPaths() string {
	return textIf(l.value("format") != "brief", l.withFormattedMatches())
}

// withSeparateSearches gives the reason why grep searches each log separately, if it does. No order then merges them.
func (l commandLine) withSeparateSearches() string {
	if l.given("latest related") != "" {
		return ""
	}
	hasOffset := l.cmd.Flag("offset").Value.(*rangeFlag).HasOffset()
	return cmp.Or(withFlag(grepSummaries)(l), textIf(hasOffset && l.value("order") == "time", "with an offset in -o"))
}

// withOneMatch names the flag that makes grep stop at the first match anyway. Only a limit of 0 then has an effect.
func (l commandLine) withOneMatch() string {
	return textIf(l.value("max-count") != "0", withFlag("files-with-matches files-without-match quiet")(l))
}

// mayBeTopic reports whether path can stand for several partitions or files.
func (l commandLine) mayBeTopic(path string) bool {
	return !store.Resolve(nil, path).Can(store.Segments) || l.given("recursive") != "" || topic.IsTopic(path, nil)
}
