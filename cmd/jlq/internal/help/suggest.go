package help

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
)

// commandSynonyms maps commands of other tools to those of jlq. Unlike cobra's
// SuggestFor, it can name a subcommand or a flag, or suppress a misleading match.
var commandSynonyms = map[string]string{
	"ls": "topic list", "list": "topic list", "wc": "count", "length": "count",
	"fields": "stat --fields", "headers": "stat --fields", "schema": "stat --fields", "columns": "stat --fields",
	"produce": "append", "write": "append", "put": "append", "push": "append", "add": "append",
	"show": "cat", "print": "cat", "read": "cat", "info": "stat", "describe": "stat", "sort": "",
}

// NearestCommand returns what an unknown subcommand of parent may mean, or "".
// Several candidates are joined with "or".
func NearestCommand(parent *cobra.Command, given string) string {
	if name, ok := commandSynonyms[given]; ok && !parent.HasParent() {
		return name
	}
	for _, cmd := range slices.Backward(parent.Commands()) {
		if slices.Contains(cmd.SuggestFor, given) {
			return cmd.Name()
		}
	}
	parent.SuggestionsMinimumDistance = 2
	if near := parent.SuggestionsFor(given); len(near) > 0 || parent.HasParent() {
		return strings.Join(near, " or ")
	}
	for _, topic := range Topics() {
		if given == topic.Name || human.Nearest(given, []string{topic.Name}) != "" {
			return "help " + topic.Name
		}
	}
	return ""
}

// flagSynonyms maps flags of other tools to those of jlq.
var flagSynonyms = map[string]string{
	"segment-size": "segment-bytes", "max-bytes": "keep-bytes", "max-records": "keep-records", "max-segments": "keep-segments",
	"retention": "max-age", "lines": "number", "limit": "number", "max-count": "number", "query": "where", "select": "fields",
}

// NearestFlag returns the flag of cmd that given is a synonym, prefix or misspelling
// of, or "".
func NearestFlag(cmd *cobra.Command, given string) (nearest string) {
	if name := flagSynonyms[given]; cmd.Flags().Lookup(name) != nil {
		return name
	}
	best := min(max(2, len(given)/2)+1, len(given))
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		d := human.Distance(given, f.Name)
		if len(given) > 2 && strings.HasPrefix(f.Name, given) {
			d = 0
		}
		if d < best {
			best, nearest = d, f.Name
		}
	})
	return nearest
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
