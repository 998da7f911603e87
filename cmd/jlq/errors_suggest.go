package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/storage/store"
)

func seeHelp(cmd *cobra.Command) string { return "run '" + cmd.CommandPath() + " --help' for usage" }

// unknownCommand rejects args[0], if there is one, as a subcommand of parent.
func unknownCommand(parent *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	unguard(args)
	given, hint := args[0], "run 'jlq help' to list the commands"
	switch near := help.NearestCommand(parent, given); {
	case near != "":
		hint = "did you mean " + near + "?"
	case parent.HasParent():
		hint = seeHelp(parent)
	}
	return &usageError{fmt.Errorf("unknown command %q", given), hint}
}

const leaveOutLinesHint = `to leave out the lines that match, add '| jlq grep -v PATTERN'; to leave out a value, use a filter such as --where '.level != "debug"'`

// foreignFlags gives the hint for flags of other programs that jlq has in another form. The first row applies that has the
// flag, and whose "with" names the command or one of its flags. A flag that only has another name belongs in
// [help.NearestFlag].
var foreignFlags = []struct{ flags, with, hint string }{
	{"t topic", "append consume create", "jlq needs no broker; give the directory of the log or topic as an argument"},
	{"g group topic to-earliest to-latest to-offset to-datetime", "reset", "use 'jlq group reset LOG GROUP OFFSET', where OFFSET is start, end, N or @TIME"},
	{"g group topic", "show", "give the log as an argument, as in 'jlq group show LOG GROUP'"},
	{"g group", "seek", "seek only prints the offset of a time; to move a group, use 'jlq group reset LOG GROUP OFFSET'"},
	{"from start", "consume", "-o OFFSET or --since TIME sets the start of a new group; to move an existing one, use 'jlq group reset LOG GROUP OFFSET'"},
	{"from start", "--since", "use --since TIME to start at a time, or -o N: to start at an offset"},
	{"to end", "--until", "use --until TIME to stop at a time, or -o :N to stop before an offset"},
	{"o offset", "erase", "give offsets and ranges as arguments, as in 'jlq erase LOG 5 10:20'"},
	{"key", "serve", "use --tls-key for HTTPS, or --signing-key to append to audit logs"},
	{"key", "rotate", "use --signing-key for the current key, and --new-key for the next one"},
	{"q quiet silent", "head tail", "the names of the logs are never printed, so leave this flag out"},
	{"s sleep-interval pid", "tail", "-f prints each record as it arrives; --idle-timeout ends it when none does"},
	{"f follow", "--offset", "use 'jlq tail -f' to follow a log"},
	{"by group-by group", "--where", "use 'jlq count --by FIELD LOG' to count the records for each value of a field"},
	{"i ignore-case", "--grep", "to ignore case, start the pattern with (?i), as in --grep '(?i)timeout'"},
	{"v invert-match", "--grep", leaveOutLinesHint},
	{"E extended-regexp w", "--grep", `--grep takes an extended regular expression, such as --grep '\b(timeout|refused)\b'`},
	{"exclude-dir", "--exclude", "--exclude leaves out directories too"},
	{"P perl-regexp", "grep", "patterns are RE2, which is Perl syntax without look-around and back-references"},
	{"G basic-regexp", "grep", "patterns are RE2, in which ( ) { } | + ? need no backslash"},
	{"z null-data", "grep", `records end with a newline and never contain \x00`},
	{"b byte-offset", "grep", "use --offsets to print record offsets for 'jlq get'"},
	{"U multiline", "grep", "a record is one line"},
	{"sort", "tail", "for the greatest values, run: jlq cat --sort FIELD:desc -n 10 LOG"},
	{"include", "grep", "to choose the files, quote a wildcard, such as 'logs/*/*.jsonl'"},
	{"r reverse", "tail", "for the newest records first, use 'jlq cat -r -n 10'; for strings without quotes, use --jq with --raw-output"},
	{"r j join-output", "--raw-output", "for strings without quotes, use --jq with --raw-output"},
	{"c bytes count compact-output", "--format", "use -n N to limit the records, -F json to make them compact, or 'jlq count' to count them"},
	{"s slurp arg argjson", "--jq", "--jq runs on one record at a time and takes no variables; for more, pipe the records to jq"},
	{"tail", "tail", "did you mean --number?"},
	{"tail last", "--offset", "use 'jlq tail -n N' for the last N records"},
	{"from-beginning", "consume", "a new group starts at the first record; to move an existing one there, run 'jlq group reset LOG GROUP start'"},
	{"from-beginning all no-tail", "tail", "use -n +1 to start at the first record"},
	{"from-beginning e", "cat", "cat reads from the first record to the end without a flag; 'jlq tail' shows the newest records"},
	{"p partition", "--since", "use --level for a priority, or -o TOPIC-N@start for partition N"},
	{"u unit container", "--where", "select by a field instead, as in --where service=web"},
	{"t timestamps topic", "--format", "use -F log to print timestamps; a topic is the argument LOG"},
	{"b broker brokers bootstrap-server", "--offset append create list", "jlq needs no broker; give the directory of the log or topic as an argument"},
	{"no-pager", "--pager", "did you mean --pager never?"},
	{"no-color", "--color", "did you mean --color never?"},
	{"utc", "--zone", "times are in the machine's zone; for UTC, pass --zone UTC"},
	{"C", "jlq", "use 'jlq cat LOG' to read a log, or 'jlq consume -g GROUP LOG' to resume where a group stopped"},
	{"P", "jlq", "use 'jlq append LOG' to store the lines of stdin"},
	{"L", "jlq", "use 'jlq topic list' to list the topics"},
	{"f follow", "jlq", "use 'jlq tail -f LOG' to follow a log"},
	{"r c", "jlq", "use 'jlq cat LOG --jq PROGRAM' to run a jq program; --raw-output prints strings without quotes"},
}

// flagError adds a hint to an error from parsing flags.
func flagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 { // The flag belongs to an unknown command.
		return unknownCommand(cmd, args)
	}
	hint := ""
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		hint = unknownFlagHint(cmd, unknown.GetSpecifiedName())
	} else if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		f, name := e.GetFlag(), "--"+e.GetFlag().Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		err = fmt.Errorf("invalid argument %.200q for %q flag: %w", e.GetValue(), name, whyInvalid(e))
	}
	if cmd.HasParent() {
		err = fmt.Errorf("%s: %w", cmd.Name(), err)
	}
	return &usageError{err, cmp.Or(hint, seeHelp(cmd))}
}

// unknownFlagHint returns what to use instead of a flag that cmd lacks, or "".
func unknownFlagHint(cmd *cobra.Command, name string) string {
	if slices.Contains(recordfmt.Names, name) && takes(cmd, "format") {
		return "did you mean -F " + name + "?"
	}
	applies := func(with string) bool {
		flag, isFlag := strings.CutPrefix(with, "--")
		return isFlag && takes(cmd, flag) || with == cmd.Name()
	}
	for _, row := range foreignFlags {
		if slices.Contains(strings.Fields(row.flags), name) && slices.ContainsFunc(strings.Fields(row.with), applies) {
			return row.hint
		}
	}
	if (name == "o" || name == "output" || name == "F" || name == "format") && takes(cmd, "json") {
		return "did you mean --json?"
	}
	if near := help.NearestFlag(cmd, name); near != "" {
		return "did you mean --" + near + "?"
	}
	return ""
}

// expectedValues describes the types of flags that pflag parses itself.
var expectedValues = map[string]string{
	"bool": "true or false", "boolfunc": "true or false",
	"int": "a whole number", "int64": "a whole number", "uint64": "a whole number from 0",
}

// whyInvalid returns the reason why a flag rejected a value. It rewords those of pflag, which do not say if a
// number is out of range.
func whyInvalid(e *pflag.InvalidValueError) error {
	kind := e.GetFlag().Value.Type()
	_, asInteger := strconv.ParseInt(e.GetValue(), 0, 0)
	switch expected := expectedValues[kind]; {
	case expected == "":
		return e.Unwrap()
	case strings.Contains(kind, "int") && errors.Is(asInteger, strconv.ErrRange):
		return errors.New("the number is too large")
	default:
		return errors.New("want " + expected)
	}
}

// exists reports whether an argument names a file or has the form of a URL.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil || store.IsURL(path)
}

func takes(cmd *cobra.Command, flag string) bool { return cmd.Flags().Lookup(flag) != nil }
