package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/store"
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
	{"cat head tail sample grep count get view", "time-field time-layout zone", commandLine.withoutTimes},
	{"cat filter head tail sample grep", "order", commandLine.withOneFile},
	{"count", "order", withoutFlag("latest")},
	{"count", "explain no-search-index", withFlag("next")},
	{"consume", "tag-field", withoutFlag("tag")},
	{"consume", "commit-every no-wait", withFlag("no-commit")},
	{"consume", "fields offsets ids color", withFlag("exec")},
	{"grep", "after-context before-context context", withFlag("count files-with-matches files-without-match only-matching")},
	{"grep", "format fields offsets ids only-matching line-number vimgrep", withFlag("count files-with-matches files-without-match")},
	{"grep", "count", withFlag("files-with-matches files-without-match quiet")},
	{"grep", "files-without-match", withFlag("files-with-matches")},
	{"grep", "smart-case", withFlag("ignore-case")},
	{"grep", "word-regexp", withFlag("line-regexp")},
	{"grep", "with-filename", withFlag("no-filename")},
	{"grep", "with-filename only-matching", commandLine.withFormattedMatches},
	{"mirror", "object-lock", withFlag("check")},
	{"seek", "verbose", withFlag("check")},
	{"serve", "max-attempts retry-delay max-logs new-keep-bytes new-max-age signing-key", withoutFlag("write")},
	{"serve", "allow-http", withFlag("tls-cert")},
	{"stat", "explain no-search-index", withoutFlag("fields")},
	{"stat", "segments", withFlag("watch")},
	{"tail", "exit-at-end", withoutFlag("follow")},
	{"tail", "idle-timeout", withFlag("exit-at-end")},
}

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

func withFlag(flags string) whyIgnored {
	return func(l commandLine) string { return textIf(l.given(flags) != "", "with --"+l.given(flags)) }
}

func withoutFlag(flag string) whyIgnored {
	return func(l commandLine) string { return textIf(l.given(flag) == "", "without --"+flag) }
}

func (l commandLine) withoutTable() string {
	return textIf(l.value("format") != "csv" && l.value("format") != "tsv", "without --format csv or tsv")
}

func (l commandLine) withoutCluster() string {
	isCluster := func(arg string) bool { return !store.Resolve(nil, arg).Can(store.Segments) && !isBucketURL(arg) }
	return textIf(!slices.ContainsFunc(l.operands, isCluster), "without a log on a cluster")
}

func (l commandLine) withoutBucket() string {
	return textIf(!slices.ContainsFunc(l.operands, isBucketURL), "without a log in object storage")
}

func (l commandLine) withoutTimeRange() string {
	positions := l.value("offset")
	if !takes(l.cmd, "offset") {
		positions = strings.Join(l.operands, " ")
	}
	unseen := l.cmd.Name() == "seek" || l.cmd.Name() == "get" && slices.Contains(l.operands, stdinArg) // times without @, or from stdin
	unseen = unseen || l.cmd.Name() == "browse"                                                        // or from a prompt
	return textIf(!unseen && l.given("since until before") == "" && !strings.Contains(positions, "@"), "without a selection by time")
}

func (l commandLine) withoutTimes() string {
	const mayUseTimes = "order sort latest related where format fields jq by every stats distinct share"
	used := l.withoutTimeRange() == "" || l.given(mayUseTimes) != "" || l.out.Terminal || slices.ContainsFunc(l.operands, mayBeTopic)
	return textIf(!used, "here, because nothing selects, merges or formats by time")
}

func (l commandLine) withOneFile() string {
	others := 0 // the operands that are not logs
	if name := l.cmd.Name(); name == "filter" || name == "grep" && l.given("regexp file") == "" {
		others = 1
	}
	isFile := func(arg string) bool { return (arg == stdinArg || exists(arg)) && !mayBeTopic(arg) }
	single := len(l.operands) == others+1 && slices.ContainsFunc(l.operands, isFile)
	return textIf(single && l.value("order") == "time", "on one file, because it only merges logs; to sort the records, use --sort 'time()'")
}

func (l commandLine) withFormattedMatches() string {
	formatted := l.given("fields jq") != "" || l.value("format") != "" && l.value("format") != "raw"
	return textIf(formatted && l.given("line-number vimgrep count") == "", "with --format, --fields or --jq")
}

func mayBeTopic(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir() || !store.Resolve(nil, path).Can(store.Segments)
}
