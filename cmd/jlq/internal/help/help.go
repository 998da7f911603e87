// Package help renders the jlq command tree as terminal help, manual pages and a
// Markdown reference, and suggests corrections for mistyped names.
//
// Help source is plain text. Lines that start with a space are tables or examples
// and keep their layout; other lines form paragraphs. cobra/doc is not used because
// it parses this text as Markdown, which destroys the tables.
package help

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// MaxWidth is the maximum length of a line of help, in characters.
const MaxWidth = 96

// category is a heading and the space-separated names that are listed under it.
type category struct{ title, names string }

// The last category of each list takes the names that no other one has.
var (
	commandCategories = []category{
		{"Reading", "browse get cat head tail filter grep view seek sample count stat"},
		{"Writing", "append import mirror roll topic"},
		{"Consuming and serving", "consume group dead serve"},
		{"Maintenance", "index config compress trim erase delete"},
		{"Integrity", "verify repair audit"},
		{"Other", ""},
	}
	flagCategories = []category{
		{"Matching", "regexp file fixed-strings ignore-case smart-case invert-match word-regexp line-regexp decoded"},
		{"Selection", "offset number where level grep latest related sort since until slack scan time-field time-layout zone reverse step order tag tag-field " +
			"before-context after-context context max-count seed share shuffle"},
		{"Grouping", "by every top stats distinct share"},
		{"Output", "format jq raw-output jq-memory raw-cells fields offsets ids color pager no-newline json count " +
			"line-number line-buffered vimgrep ack only-matching quiet no-messages " +
			"with-filename no-filename files-with-matches files-without-match"},
		{"Following", "follow timeout idle-timeout exit-at-end retry"},
		{"Consumer group", "group ordered commit-every no-commit no-wait"},
		{"Running a command", "exec parallel"},
		{"Retries", "max-attempts retry-for retry-delay"},
		{"Network and access", "listen discover write token-file read-token-file append-token-file tls-cert tls-key allow-http allow-host"},
		{"Limits", "max-body max-logs max-queries max-waiting client-timeout"},
		{"Writing", "sync validate compact atomic idempotency-key expect-offset shared key mode allow-network"},
		{"Segments and retention", "compress search-index segment-bytes segment-records segment-age keep-bytes keep-records keep-segments " +
			"max-age max-held-bytes max-held-age new-keep-bytes new-max-age"},
		{"Cluster (for every command; see 'jlq help cluster')", "creds nkey tlsca tlscert tlskey tlsfirst js-domain replicas max-stream-bytes cluster-timeout lease"},
		{"Object storage (for every command; see 'jlq help object-storage')", "s3-header s3-instance-role s3-timeout"},
		{"Input and bad records", "input recursive exclude on-bad max-record"},
		{"Other", ""},
	}
)

// section is a titled list of commands or flags.
type section[T any] struct {
	title string
	items []T
}

// categorize sorts items into sections. A list that is short, or that has only one
// category, becomes a single section with the given title.
func categorize[T any](title string, items []T, categories []category, name func(T) string) []section[T] {
	const shortList = 8
	sections := make([]section[T], len(categories))
	for _, item := range items {
		i := slices.IndexFunc(categories, func(c category) bool {
			return c.names == "" || slices.Contains(strings.Fields(c.names), name(item))
		})
		sections[i] = section[T]{categories[i].title, append(sections[i].items, item)}
	}
	sections = slices.DeleteFunc(sections, func(s section[T]) bool { return s.items == nil })
	if len(items) > 0 && (len(items) <= shortList || len(sections) == 1) {
		return []section[T]{{title, items}}
	}
	return sections
}

func flagSections(cmd *cobra.Command) []section[*pflag.Flag] {
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	var flags []*pflag.Flag
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, f)
		}
	})
	return categorize("Flags", flags, flagCategories, func(f *pflag.Flag) string { return f.Name })
}

// Commands returns cmd and all its descendants, each parent before its children.
func Commands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, Commands(sub)...)
	}
	return all
}

// Subcommands returns the children of cmd that its help lists.
func Subcommands(cmd *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(cmd.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

func usageLine(cmd *cobra.Command) string {
	if !cmd.HasParent() {
		return "jlq COMMAND [flags]"
	}
	cmd.InitDefaultHelpFlag() // UseLine depends on whether there are flags
	return cmd.UseLine()
}

// blocks splits help source into paragraphs, runs of indented lines, and runs of
// empty lines. The first byte of a block shows its kind. Each ends in a newline.
func blocks(text string) (blocks []string) {
	previous := 0
	for line := range strings.Lines(strings.Trim(text, "\n") + "\n") {
		kind := strings.IndexByte(" \n", line[0])
		if blocks == nil || kind != previous {
			blocks, previous = append(blocks, ""), kind
		}
		blocks[len(blocks)-1] += line
	}
	return blocks
}

// Wrap refills the paragraphs of text that have a line longer than width. The
// result ends in a newline.
func Wrap(text string, width int) string {
	tooLong := func(line string) bool { return utf8.RuneCountInString(line) > width }
	var b strings.Builder
	for _, block := range blocks(text) {
		if block[0] == ' ' || !slices.ContainsFunc(strings.Split(block, "\n"), tooLong) {
			b.WriteString(block)
			continue
		}
		line := ""
		for word := range strings.FieldsSeq(block) {
			if line != "" && tooLong(line+word) {
				b.WriteString(strings.TrimSpace(line) + "\n")
				line = ""
			}
			line += word + " "
		}
		b.WriteString(strings.TrimSpace(line) + "\n")
	}
	return b.String()
}

// describeFlag returns a flag's names ("-n, --number"), the placeholder of its
// value, and its description including the default.
func describeFlag(f *pflag.Flag) (names, value, usage string) {
	names = "--" + f.Name
	if f.Shorthand != "" {
		names = "-" + f.Shorthand + ", " + names
	}
	value, usage = pflag.UnquoteUsage(f)
	// A long list of values would push the descriptions of its neighbors off the line.
	const maxList = 24
	if values := strings.Split(value, "|"); len(value) > maxList && len(values) > 1 {
		last := len(values) - 1
		value = "KIND"
		usage += "; KIND is " + strings.Join(values[:last], ", ") + " or " + values[last]
	}
	if !slices.Contains([]string{"", "false", "[]", "0", "0s"}, f.DefValue) && !strings.Contains(usage, "(default") {
		usage += " (default " + f.DefValue + ")"
	}
	return names, value, usage
}
