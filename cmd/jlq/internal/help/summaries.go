package help

// summary is what -h shows of a command besides its usage and examples.
type summary struct {
	note  string       // explains the arguments, or what a first use most needs to know
	flags []commonFlag // the flags to show, the most useful first
}

// commonFlag is a flag with a description that fits on its line.
type commonFlag struct{ name, text string }

// summaries returns the summary of each command, by its path. It is a function so
// that only a request for help pays for building the table.
func summaries() map[string]summary {
	const (
		logNote     = "LOG is a log directory, a JSON-lines file (even compressed), or - for stdin."
		letterNote  = "A dead letter is a record that a consumer group failed to process."
		segmentNote = "A log directory is a series of files, called segments. Only the newest grows."
	)
	var (
		offset  = commonFlag{"offset", "read only a range: 100:200, -10 (the last ten), @-1h"}
		where   = commonFlag{"where", "select records, such as '.status >= 500'"}
		level   = commonFlag{"level", "select records at LEVEL or above, such as warn"}
		grep    = commonFlag{"grep", "select records that match a text pattern"}
		since   = commonFlag{"since", "select records from TIME on, such as -3h or 2026-01-02"}
		until   = commonFlag{"until", "select records before TIME"}
		number  = commonFlag{"number", "print at most N records"}
		reverse = commonFlag{"reverse", "print the last record first"}
		context = commonFlag{"context", "also print N records before and after each match"}
		format  = commonFlag{"format", "print as raw, json, log, brief, csv, a template and more"}
		fields  = commonFlag{"fields", "print only these fields, such as ts,user.id"}
		jq      = commonFlag{"jq", "transform each record with jq, such as '{ts, msg}'"}
		offsets = commonFlag{"offsets", "print the offset before each record"}
		json    = commonFlag{"json", "print JSON instead of text"}

		timeField = commonFlag{"time-field", "take times from FIELD (default: detected)"}
		zone      = commonFlag{"zone", "use this time zone instead of the machine's"}

		segmentBytes = commonFlag{"segment-bytes", "limit each segment to BYTES, such as 64M"}
		keepBytes    = commonFlag{"keep-bytes", "drop old segments but keep BYTES, such as 20G"}
		maxAge       = commonFlag{"max-age", "drop segments older than AGE, such as 7d"}

		partition  = commonFlag{"partition", "apply only to partition N of a topic"}
		signingKey = commonFlag{"signing-key", "sign with the secret key in FILE (required)"}
		letters    = []commonFlag{{"group", "name the consumer group (required)"}, {"all", "select all pending dead letters"}, partition}
		from       = commonFlag{"from", "the side to change (default both)"}
	)
	return map[string]summary{
		"jlq append": {"LOG is a directory, which is created if necessary, or a JSON-lines file.\nWithout a FILE, append reads stdin.", []commonFlag{
			{"ack", "print each record's offset once it is stored"},
			{"sync", "choose when to fsync (default always)"},
			{"wrap-text", "store a line that is not JSON as a message"},
			{"compact", "read JSON values that span several lines"},
			{"on-bad", "handle an invalid line (default fail)"},
			{"shared", "let other --shared writers append too"},
			{"key", "choose a topic's partition by FIELD"},
			segmentBytes, keepBytes, maxAge,
			{"signing-key", "sign an audit log with the secret key in FILE"},
		}},
		"jlq audit": {note: "Start with keygen and init, append with --signing-key, and check the log with\n'jlq verify --public-key'."},
		"jlq audit accept": {"It lists the changes that fail 'jlq verify', and can sign them.", []commonFlag{
			signingKey,
			{"execute", "sign the changes instead of only listing them"},
		}},
		"jlq audit check": {"PROOF comes from 'jlq audit prove', and the records are read from stdin. For a\nproof from 'jlq audit consistency', OLD is the saved checkpoint.", []commonFlag{
			{"public-key", "trust the public key in FILE (required)"},
		}},
		"jlq audit checkpoint": {"Store it apart from the log, and give it to 'jlq verify --checkpoint' later.", []commonFlag{
			{"plain", "print the form that witnesses accept"},
			{"witness-key", "print the public key of plain checkpoints instead"},
		}},
		"jlq audit consistency": {"OLD is a file that 'jlq audit checkpoint' wrote earlier.", []commonFlag{
			{"plain", "end the proof with a plain checkpoint, which a witness needs"},
		}},
		"jlq audit init": {"It signs the records that LOG already has. 'jlq audit keygen' creates a key.", []commonFlag{
			signingKey,
			{"mode", "set the permissions of new files, such as 640"},
		}},
		"jlq audit keygen": {note: "NAME identifies the signer. The secret key goes to FILE, and the public key to\nFILE.pub."},
		"jlq audit monitor": {"It verifies as 'jlq verify' does, and is silent while all is well.", []commonFlag{
			{"public-key", "trust the public key in FILE (required)"},
			{"checkpoint", "keep the verified checkpoints in FILE (required)"},
			{"signed-within", "fail if the latest signature is older than this"},
			json,
		}},
		"jlq audit prove": {note: "OFFSET is as in 'jlq get', and - reads offsets from stdin. 'jlq audit check'\nvalidates the proofs and the records without the log."},
		"jlq audit rotate": {"It prints a checkpoint that both keys sign. Save it for the auditors.", []commonFlag{
			{"signing-key", "read the current secret key from FILE (required)"},
			{"new-key", "read the new secret key from FILE (required)"},
		}},
		"jlq bench": {"It times sequential, parallel and random reads, and never changes LOG.", []commonFlag{
			offset,
			{"readers", "use N parallel readers (default: one per core)"},
			{"rounds", "report the median of N runs (default 3)"},
			{"cold", "read from the disk; this slows other readers of LOG"},
			json,
		}},
		"jlq browse": {logNote + "\nIt opens at the end. Press h for the keys, and q to quit.", []commonFlag{
			where, level, grep, since, until,
			{"follow", "show new records as they arrive"},
			{"fields", "show these fields as columns, such as service,user.id"},
			timeField, zone,
		}},
		"jlq cat": {logNote, []commonFlag{
			offset, number, reverse, where, level, grep, since, until,
			{"sort", "sort by fields, such as latency_ms:desc"},
			format, fields, jq, offsets,
		}},
		"jlq completion": {note: "For bash, add the first example to ~/.bashrc. --help covers the other shells."},
		"jlq compress": {"Every command still reads them. The newest segment stays uncompressed until\n'jlq roll' seals it.", []commonFlag{
			{"before", "convert only the segments that end before this"},
			{"undo", "restore the uncompressed files"},
			json,
		}},
		"jlq config": {"Without flags it shows the settings. With flags it stores them for all writers.", []commonFlag{
			segmentBytes,
			{"segment-age", "start a new segment after AGE, such as 24h"},
			keepBytes, maxAge,
			{"compress", "compress sealed segments"},
			{"search-index", "maintain an index for faster searches"},
			{"unset", "remove settings, such as max-age,compress"},
			json,
		}},
		"jlq consume": {"It prints the records that GROUP has not consumed, and remembers its place.", []commonFlag{
			{"group", "name the consumer group (required)"},
			{"follow", "wait for new records"},
			{"number", "consume at most N records"},
			{"offset", "start a new group at N or @TIME; A:B stops before B"},
			where,
			{"exec", "run CMD for each record, and retry if it fails"},
			{"ordered", "never pass a failing record; retry it, and then stop"},
			{"parallel", "with --exec, run up to N commands at once"},
			{"max-attempts", "dead-letter a record after N attempts (default 5)"},
			{"retry-for", "retry a record for this long instead, such as 24h"},
			{"no-commit", "read without moving the group"},
			{"format", "print as raw, json, log, csv, a template and more"},
		}},
		"jlq count": {logNote, []commonFlag{
			offset, where, level, grep, since, until,
			{"by", "count by the values of fields, such as level,user.id"},
			{"every", "count in time buckets, such as 5m or 1d"},
			{"top", "print only the N largest groups"},
			{"stats", "add the sum, min, mean, max and percentiles of FIELDS"},
			{"distinct", "add the number of distinct values of FIELD"},
			json,
		}},
		"jlq dead":         {note: letterNote},
		"jlq dead list":    {letterNote, []commonFlag{{"group", "list only the dead letters of GROUP"}, json}},
		"jlq dead redrive": {"NAME is a name or an offset that 'jlq dead list' shows.", letters},
		"jlq dead skip":    {"NAME is a name or an offset that 'jlq dead list' shows.", letters},
		"jlq delete": {"It also deletes the log's consumer groups, dead letters and settings.", []commonFlag{
			{"execute", "delete instead of showing a dry run"},
			{"force", "also delete unconsumed records, dead letters or a damaged log"},
			json,
		}},
		"jlq erase": {"A record becomes a blank line, and a text becomes asterisks. Offsets stay.", []commonFlag{
			{"where", "erase the records that match, such as '.user == 17'"},
			{"text", "replace STRING by asterisks, however it is escaped"},
			{"text-file", "read that text from FILE, or - for stdin"},
			{"reason", "store TEXT as the reason"},
			{"execute", "change the log, which cannot be undone"},
			json,
		}},
		"jlq filter": {logNote + `
EXPR tests fields, and joins the tests with && || ! and parentheses:

  .user.id >= 100           .level in ["warn", "error"]     exists(.error)
  .items[].name == "lamp"   .msg =~ "^time(d )?out"         .ts >= @-3h`, []commonFlag{
			offset, number, reverse, level, since, until, context, format, fields, jq, offsets,
		}},
		"jlq get": {"OFFSET is a record number from 0, -1 for the last, or a time such as @-3h.\nWith - instead, get reads the offsets from stdin.", []commonFlag{
			{"context", "also print N records before and after each one"},
			format, fields, jq, offsets,
		}},
		"jlq grep": {"PATTERN is an RE2 regular expression. With a PATTERN, -h means --no-filename.\n" + logNote, []commonFlag{
			{"ignore-case", "ignore case"},
			{"fixed-strings", "treat patterns as literal strings"},
			{"word-regexp", "match whole words only"},
			{"invert-match", "select the records that do not match"},
			{"regexp", "search for PATTERN (repeatable)"},
			{"recursive", "search the logs beneath a directory"},
			{"count", "print only the number of matching records"},
			{"max-count", "stop after N matching records in each LOG"},
			context,
			{"line-number", "print the line number before each record"},
			offsets,
			{"vimgrep", "print FILE:LINE:COLUMN:TEXT for an editor"},
			offset, where,
		}},
		"jlq group": {note: "A group remembers the next record that 'jlq consume' will deliver to it."},
		"jlq group commit": {"OFFSET is end, N, -N or @TIME. Use commit if a program reads the log without\n'jlq consume'.", []commonFlag{
			partition, json,
		}},
		"jlq group delete": {note: "It removes the group's offsets. The records and dead letters stay."},
		"jlq group export": {note: "Each value is the last consumed offset, or -1. 'jlq import' reads this format."},
		"jlq group list":   {flags: []commonFlag{json}},
		"jlq group reset": {"OFFSET is the next record to deliver: start, end, N, -N (the last N) or @TIME.", []commonFlag{
			{"by", "move forward by N records, or back if N is negative"},
			{"create", "create the group if it does not exist"},
			{"dry-run", "print the changes without making them"},
			partition, json,
		}},
		"jlq group show": {"Lag is the number of unfinished records. Without GROUP it shows all groups.", []commonFlag{
			{"watch", "print an update every INTERVAL, such as 1s"},
			json,
		}},
		"jlq group watch": {"It prints a line when the alarm fires, and another when it clears.", []commonFlag{
			{"max-lag", "fire when more than N records are unconsumed"},
			{"max-age", "fire when an unconsumed record is older than AGE"},
			{"exec", "run CMD when the alarm fires or clears"},
			{"every", "check this often (default 5s)"},
			{"number", "stop after N checks; exit with 1 if the alarm is on"},
		}},
		"jlq head": {logNote, []commonFlag{
			{"number", "print N records (default 10)"},
			offset, where, level, grep, since, format, fields, offsets,
		}},
		"jlq help": {note: "Without an argument, it lists the commands and help topics."},
		"jlq import": {"FROM is the records file of a two-file partition, or EQueue's offsets file.\nUse 'jlq append' for any other JSON lines.", []commonFlag{
			{"wrap", "store each record as a JSON string"},
			{"topic", "import the offsets of TOPIC (default: the name of LOG)"},
		}},
		"jlq index": {"For a JSON-lines file, it creates or updates FILE.index and leaves FILE alone.", []commonFlag{
			{"check", "compare the index with the records, and change nothing"},
			{"drop", "remove the index"},
			{"search", "act on the search index instead of the offset index"},
		}},
		"jlq man": {flags: []commonFlag{{"dir", "write all pages to DIR instead of printing one"}}},
		"jlq mirror": {"FROM and TO are paths, nats://HOST:PORT/NAME or s3://BUCKET/PREFIX. Run the same\ncommand again to update the copy. To restore it, mirror it to a new directory.", []commonFlag{
			{"follow", "keep copying new records"},
			{"check", "compare the logs completely, and change nothing"},
			{"erasures", "also erase in TO what was erased in FROM"},
			{"all", "copy every log of a directory, cluster or prefix"},
		}},
		"jlq repair": {"'jlq verify' lists the damage, and repair prints its plan for it.", []commonFlag{
			{"execute", "apply the repair instead of only printing it"},
			{"from", "restore damaged and missing records from this copy"},
			{"accept-edits", "accept changed records, and give them new checksums"},
			{"renumber", "allow a repair that may change the offsets of records"},
			json,
		}},
		"jlq roll": {note: segmentNote},
		"jlq sample": {logNote, []commonFlag{
			{"number", "choose N records (default 10)"},
			{"share", "choose each record with a probability, such as 1%"},
			{"seed", "make the choice repeatable with a number"},
			{"shuffle", "print the records in random order"},
			offset, where, format, fields,
		}},
		"jlq seek": {"It prints the record's offset. TIME is like -3h or 2026-01-02T09:00:00Z.\nTo move a consumer group, use 'jlq group reset'.", []commonFlag{
			timeField, zone,
			{"check", "report the records that are out of time order"},
			{"verbose", "also show the parsed TIME and the record's time"},
		}},
		"jlq serve": {"It prints the address of the console. It is read-only unless --write is given.", []commonFlag{
			{"listen", "listen on this address (default 127.0.0.1:7557)"},
			{"write", "allow appends and other changes"},
			{"token-file", "read the token from FILE (default: generate one)"},
			{"discover", "also serve subdirectories and rotated files"},
			{"tls-cert", "serve HTTPS with the certificate chain in FILE"},
			{"tls-key", "read the certificate's private key from FILE"},
			{"alerts", "apply the alert rules in FILE"},
		}},
		"jlq stat": {"The status has the log's offsets, size, index, segments and consumer groups.", []commonFlag{
			{"fields", "read the records and describe their fields"},
			{"offset", "with --fields, read only a range, such as -1000"},
			{"watch", "print append rates every INTERVAL, such as 1s"},
			{"segments", "list all segments"},
			json,
		}},
		"jlq tail": {logNote, []commonFlag{
			{"number", "print N records (default 10)"},
			{"follow", "wait for new records"},
			{"offset", "read only a range; with -f, start at this offset"},
			{"retry", "with -f, wait for the log to be created"},
			where, level, grep, since, format, fields, jq, offsets,
		}},
		"jlq topic":               {note: "Each partition is a separate log. Most commands accept a topic as their LOG."},
		"jlq topic add-partition": {flags: []commonFlag{{"number", "add N partitions (default 1)"}}},
		"jlq topic create": {"TOPIC is the path of a new directory.", []commonFlag{
			{"partitions", "create N partitions (default 1)"},
			{"name", "name the topic (default: the directory's name)"},
			{"mode", "set the permissions of new files (default 0600)"},
		}},
		"jlq topic delete": {"Without a PARTITION number, it deletes the whole topic.", []commonFlag{
			{"execute", "delete instead of showing a dry run"},
			{"force", "override the reasons to refuse, such as unconsumed records"},
			json,
		}},
		"jlq topic hide":   {"No records are deleted. 'jlq topic unhide' reverses the change.", []commonFlag{from}},
		"jlq topic list":   {"DIR defaults to the current directory.", []commonFlag{json}},
		"jlq topic show":   {flags: []commonFlag{json}},
		"jlq topic unhide": {flags: []commonFlag{from}},
		"jlq trim": {segmentNote, []commonFlag{
			keepBytes,
			{"keep-records", "drop old segments but keep N records"},
			maxAge,
			{"before", "drop the segments that end before this"},
			{"execute", "drop the segments instead of showing a dry run"},
			{"force", "also drop records that a group has not consumed"},
			json,
		}},
		"jlq verify": {"It reads the whole log and changes nothing. The exit code is 4 for a problem.", []commonFlag{
			{"public-key", "trust the key in FILE (required for an audit log)"},
			{"checkpoint", "require that the log extends a saved checkpoint"},
			{"strict", "set it to false to check an audit log only for damage"},
			json,
		}},
		"jlq version": {},
		"jlq view": {"The editor is $VISUAL, $EDITOR or less. Without a position it opens the last\nrecord. OFFSET counts from 0, and @TIME is like @-3h or @2026-01-02.", []commonFlag{
			{"print", "print FILE:LINE instead of starting the editor"},
			timeField,
		}},
	}
}
