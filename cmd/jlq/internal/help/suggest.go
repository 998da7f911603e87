package help

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
)

// commandSynonyms maps commands of other tools to those of jlq. Unlike cobra's SuggestFor, it can name a subcommand or a
// flag. A key of two words applies only below that parent, and "* " stands for any parent that has the command.
var commandSynonyms = map[string]string{
	"ls": "topic list", "list": "topic list", "topics": "topic list", "wc": "count", "length": "count", "uniq": "count --by FIELD", "top": "count --by FIELD --top N",
	"fields": "stat --fields", "headers": "stat --fields", "schema": "stat --fields", "columns": "stat --fields", "keys": "stat --fields",
	"produce": "append", "write": "append", "put": "append", "push": "append", "add": "append", "shuffle": "sample -p 100% --shuffle", "convert": "cat --format csv",
	"show": "cat", "print": "cat", "read": "cat", "log": "cat or tail", "logs": "cat or tail", "tac": "cat -r", "sort": "cat --sort FIELD",
	"jq": "cat --jq PROGRAM", "query": "filter", "follow": "tail -f", "watch": "tail -f", "info": "stat", "describe": "stat", "status": "stat",
	"check": "verify", "validate": "verify", "rm": "delete", "lag": "group show", "reset": "group reset", "dedup": "cat --latest FIELD",

	"group seek": "group reset", "group rewind": "group reset", "group create": "group reset --create", "group lag": "group show",
	"topic alter": "topic add-partition",
	"* ls":        "list", "* rm": "delete", "* remove": "delete", "* describe": "show", "* info": "show", "* status": "show",
}

// NearestCommand returns what an unknown subcommand of parent may mean, or "".
func NearestCommand(parent *cobra.Command, given string) string {
	var names []string
	for _, cmd := range parent.Commands() {
		if slices.Contains(cmd.SuggestFor, given) {
			return cmd.Name()
		}
		if cmd.IsAvailableCommand() {
			names = append(names, cmd.Name())
		}
	}
	if !parent.HasParent() {
		near := cmp.Or(commandSynonyms[given], misspelled(given, names))
		for _, topic := range Topics() {
			if near == "" && (given == topic.Name || human.Nearest(given, []string{topic.Name}) != "") {
				return "help " + topic.Name
			}
		}
		return near
	}
	if name := commandSynonyms["* "+given]; slices.Contains(names, name) {
		return name
	}
	if name := commandSynonyms[parent.Name()+" "+given]; name != "" {
		return "'jlq " + name + "'"
	}
	if slices.ContainsFunc(parent.Root().Commands(), func(cmd *cobra.Command) bool { return cmd.Name() == given }) {
		return "'jlq " + given + "'"
	}
	return misspelled(given, names)
}

// misspelled returns the name that given abbreviates or misspells, or "".
func misspelled(given string, names []string) string {
	if i := slices.IndexFunc(names, func(name string) bool { return len(given) > 2 && strings.HasPrefix(name, given) }); i >= 0 {
		return names[i]
	}
	return human.Nearest(given, names)
}

// flagSynonyms maps flags of other tools to those of jlq. If it lists several, the first that the command has applies.
// It has no single letters, because tools disagree on them.
var flagSynonyms = map[string]string{
	"segment-size": "segment-bytes", "max-bytes": "keep-bytes", "max-records": "keep-records", "max-segments": "keep-segments", "retention": "max-age",
	"lines": "number", "limit": "number", "max": "number", "max-count": "number", "max-messages": "number",
	"query": "where", "filter": "where", "selector": "where", "select": "fields", "output-fields": "fields", "output": "format",
	"pattern": "grep", "regexp": "grep", "search": "grep", "match": "grep", "priority": "level", "severity": "level",
	"since-time": "since", "after": "since", "before": "until",
	"group-id": "group", "shift-by": "by", "timezone": "zone", "tz": "zone", "replication-factor": "replicas",
	"key": "public-key signing-key", "pubkey": "public-key", "private-key": "signing-key", "secret-key": "signing-key",
}

// NearestFlag returns the flag of cmd that given is a synonym, prefix or misspelling
// of, or "".
func NearestFlag(cmd *cobra.Command, given string) string {
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	for name := range strings.FieldsSeq(flagSynonyms[given]) {
		if slices.Contains(names, name) {
			return name
		}
	}
	return misspelled(given, names)
}

// NearestLog returns a log next to the missing path whose name is similar or only
// adds an extension, or "".
func NearestLog(path string) string {
	dir, given := filepath.Split(filepath.Clean(path))
	var names []string
	for _, entry := range likelyLogs(filepath.Clean(dir)) {
		name := entry.Name()
		if strings.TrimSuffix(name, filepath.Ext(name)) == given {
			return dir + name
		}
		names = append(names, name)
	}
	if name := human.Nearest(given, names); name != "" {
		return dir + name
	}
	return ""
}

// LogIn returns the path of the first file in dir that is named like a log, or "".
func LogIn(dir string) string {
	for _, entry := range likelyLogs(dir) {
		if !entry.IsDir() {
			return filepath.Join(dir, entry.Name())
		}
	}
	return ""
}

// LogExtensions returns the usual extensions of log files, without the dot.
func LogExtensions() []string { return []string{"jsonl", "ndjson", "json", "log", "records"} }

// likelyLogs returns the entries of dir that are named like logs. An unreadable or
// very large directory yields no suggestions.
func likelyLogs(dir string) []os.DirEntry {
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) > 10_000 {
		return nil
	}
	return slices.DeleteFunc(entries, func(entry os.DirEntry) bool {
		name := entry.Name()
		ext := strings.ToLower(strings.TrimPrefix(filepath.Ext(name), "."))
		if entry.IsDir() {
			return name[0] == '.' || ext == filename.Groups
		}
		return !slices.Contains(LogExtensions(), ext) || filename.IsDesktop(name) || strings.HasSuffix(name, "."+filename.Offsets)
	})
}
