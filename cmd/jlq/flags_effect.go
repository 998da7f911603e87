package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/store"
)

// grepSummaries are the flags with which grep prints no records.
const grepSummaries = "count files-with-matches files-without-match quiet"

// whyIgnored returns the circumstance, such as "without --tag", in which flags have no effect. It
// returns "" if they may have one.
type whyIgnored func(commandLine) string

// misleadingFlags lists the flags that a command refuses when it cannot obey them, because its result would look as if it
// had. Any other flag without an effect is harmless, so an alias or a wrapper script may always pass it.
var misleadingFlags = []struct {
	commands, flags string
	why             whyIgnored
	hint            string
}{
	{"append create import mirror", "replicas max-stream-bytes", commandLine.withoutCluster, "remove it, or give a log of the form nats://HOST/NAME"},
	{"append", "mode", commandLine.onCluster, "remove it, and restrict access through the permissions of NATS users"},
	{"config", "mode", commandLine.onLogOfOtherMode, "remove it, and use chmod to change the permissions of the log's files"},
	{"consume", "tag-field", withoutFlag("tag"), "add --tag VALUE to select records, or remove it to consume all"},
	{"consume", "fields offsets ids", withFlag("exec"), "remove it; the command receives the whole record, and finds its offset in JLQ_OFFSET"},
	{"grep", "jq", withFlag(grepSummaries), "remove it, and select records with --where"},
	{"mirror", "object-lock", withFlag("check"), "remove it; --check compares the logs, and not the locks of objects"},
	{"trim", "max-held-bytes max-held-age", withFlag("force"), "remove --force to keep unconsumed records up to that limit"},
}

// refuseMisleading fails for the first of misleadingFlags that would have no effect. It ignores a flag from a variable,
// which may be meant for other invocations.
func (l commandLine) refuseMisleading() error {
	for _, row := range misleadingFlags {
		if !slices.Contains(strings.Fields(row.commands), l.cmd.Name()) {
			continue
		}
		for flag := range strings.FieldsSeq(row.flags) {
			if l.given(flag) == "" || !l.onCommandLine(l.cmd, flag) {
				continue
			}
			if why := row.why(l); why != "" {
				return &usageError{fmt.Errorf("%s: --%s has no effect %s", l.cmd.Name(), flag, why), row.hint}
			}
		}
	}
	return nil
}

func withFlag(flags string) whyIgnored {
	return func(l commandLine) string { return textIf(l.given(flags) != "", "with --"+l.given(flags)) }
}

func withoutFlag(flag string) whyIgnored {
	return func(l commandLine) string { return textIf(l.given(flag) == "", "without --"+flag) }
}

func isClusterURL(arg string) bool {
	return !store.Resolve(nil, arg).Can(store.Segments) && !isBucketURL(arg)
}

func (l commandLine) withoutCluster() string {
	return textIf(!slices.ContainsFunc(l.operands, isClusterURL), "without a log on a cluster")
}

func (l commandLine) onCluster() string { return textIf(isClusterURL(l.operands[0]), "on a cluster") }

// onLogOfOtherMode accepts the mode that the log already has, so that a script which creates a log can run twice.
func (l commandLine) onLogOfOtherMode() string {
	want, err := parseMode(l.cmd.Name(), l.value("mode"))
	if err != nil || runtime.GOOS == "windows" { // The command reports an invalid mode, and Windows has no modes.
		return ""
	}
	for _, name := range []string{filename.Topic, filename.Partition} {
		if info, err := os.Stat(filepath.Join(l.operands[0], name)); err == nil && info.Mode().Perm() != want {
			return fmt.Sprintf("on an existing log, whose files have the mode %o", info.Mode().Perm())
		}
	}
	return ""
}
