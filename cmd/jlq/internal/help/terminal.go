package help

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// shortWidth is the maximum length of a line of the overview or of a summary. It is
// the default width of a terminal, where they then take no more lines than in a file.
const shortWidth = 80

const overviewEnd = `
Run 'jlq COMMAND -h' for a summary, or 'jlq COMMAND --help' for everything.
'jlq help global' describes the global flags and the help topics.
'jlq help exit-codes' has the exit codes: 0 is success, and 1 is not found.
`

// Overview returns the first page of help: what jlq is, examples, and the names of
// all commands and help topics.
func Overview(root *cobra.Command, width int) string {
	width = min(width, shortWidth)
	var b strings.Builder
	b.WriteString(Wrap("jlq stores logs as JSON lines that any tool can read, and indexes their offsets.", width))
	fmt.Fprintf(&b, "\nExamples:\n%s\n\nUsage: %s\n", root.Example, usageLine(root))
	b.WriteString(Wrap("A log is a directory that 'jlq append' creates, or any file of JSON lines.", width))

	// The auxiliary commands and the topics are only named, to keep the page short.
	sections := categorize("Commands", Subcommands(root), commandCategories, (*cobra.Command).Name)
	described, auxiliary := sections[:len(sections)-1], sections[len(sections)-1]
	for _, s := range described {
		fmt.Fprintf(&b, "\n%s:\n%s", s.title, table(commandRows(s.items), len("  compress  "), width))
	}
	var commands, topics []string
	for _, sub := range auxiliary.items {
		commands = append(commands, sub.Name())
	}
	commands = append(commands, "help") // cobra does not list it
	for _, topic := range Topics() {
		topics = append(topics, topic.Name)
	}
	b.WriteString("\n" + Wrap("Other commands: "+strings.Join(commands, ", "), width))
	b.WriteString(Wrap("Topics for 'jlq help TOPIC': "+strings.Join(topics, ", "), width))
	b.WriteString("\n" + Wrap(overviewEnd, width))
	return b.String()
}

// Summary returns the help for -h: a command's usage, its first examples, and its
// common flags or its subcommands, one line each.
func Summary(cmd *cobra.Command, width int) string {
	const maxExamples = 6
	width = min(width, shortWidth)
	chosen := summaries()[cmd.CommandPath()]

	var b strings.Builder
	b.WriteString(Wrap(strings.ToUpper(cmd.Short[:1])+cmd.Short[1:]+".", width))
	fmt.Fprintf(&b, "\nUsage:\n  %s\n", usageLine(cmd))
	if chosen.note != "" {
		b.WriteString("\n" + Wrap(chosen.note, width))
	}

	b.WriteString("\nExamples:\n")
	examples := 0
	for line := range strings.SplitSeq(cmd.Example, "\n") {
		if examples == maxExamples {
			break
		}
		b.WriteString(line + "\n")
		if !strings.HasSuffix(line, `\`) {
			examples++
		}
	}

	if rows := commandRows(Subcommands(cmd)); rows != nil {
		b.WriteString("\nCommands:\n" + table(rows, textColumn(rows), width))
	}
	var rows []row
	for _, common := range chosen.flags {
		r := flagLine(cmd.Flags().Lookup(common.name))
		rows = append(rows, row{r.name, common.text})
	}
	if rows != nil {
		b.WriteString("\nCommon flags:\n" + table(rows, textColumn(rows), width))
	}
	fmt.Fprintf(&b, "\nRun '%s --help' for details.\n", cmd.CommandPath())
	return b.String()
}

// Text returns the whole help of a command, wrapped to width. For the root command
// that is the topic "global", which leaves the list of commands to [Overview].
func Text(cmd *cobra.Command, width int) string {
	var b strings.Builder
	b.WriteString(Wrap(cmd.Long, width))
	if cmd.HasParent() {
		fmt.Fprintf(&b, "\nUsage:\n  %s\n\nExamples:\n%s\n", usageLine(cmd), cmd.Example)
		if rows := commandRows(Subcommands(cmd)); rows != nil {
			b.WriteString("\nCommands:\n" + table(rows, textColumn(rows), width))
		}
	} else {
		var rows []row
		for _, topic := range Topics() {
			rows = append(rows, row{"help " + topic.Name, topic.Summary})
		}
		b.WriteString("\nHelp topics:\n" + table(rows, textColumn(rows), width))
	}
	for _, s := range flagSections(cmd) {
		var rows []row
		for _, f := range s.items {
			rows = append(rows, flagLine(f))
		}
		fmt.Fprintf(&b, "\n%s:\n%s", s.title, table(rows, textColumn(rows), width))
	}
	return b.String()
}

// row is a command, flag or topic with its description.
type row struct{ name, text string }

func commandRows(commands []*cobra.Command) (rows []row) {
	for _, cmd := range commands {
		rows = append(rows, row{cmd.Name(), cmd.Short})
	}
	return rows
}

// flagLine indents a flag that has no short form, so that the long forms line up.
func flagLine(f *pflag.Flag) row {
	names, value, usage := describeFlag(f)
	if f.Shorthand == "" {
		names = "    " + names
	}
	return row{strings.TrimRight(names+" "+value, " "), usage}
}

// textColumn returns the first column that is clear of all names and their margins.
func textColumn(rows []row) (column int) {
	for _, r := range rows {
		column = max(column, utf8.RuneCountInString("  "+r.name+"  "))
	}
	return column
}

// table lays out rows with their descriptions wrapped between column and width. If
// that leaves too little room, each description starts below its name.
func table(rows []row, column, width int) string {
	const minText, indentBelow = 30, 10
	below := width-column < minText
	if below {
		column = indentBelow
	}
	var b strings.Builder
	for _, r := range rows {
		left := "  " + r.name
		if below {
			b.WriteString(left + "\n")
			left = ""
		}
		for line := range strings.Lines(Wrap(r.text, width-column)) {
			fmt.Fprintf(&b, "%-*s%s", column, left, line)
			left = ""
		}
	}
	return b.String()
}
