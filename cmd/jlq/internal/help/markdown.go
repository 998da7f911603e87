package help

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const flagTableHeader = "\n| Flag | Description |\n|---|---|\n"

// Markdown returns a reference of all commands and help topics, without a title.
// It describes the flags that many commands share once, after the commands.
func Markdown(root *cobra.Command) string {
	// A flag is shared if at least three commands describe it identically. If a name has
	// several such descriptions, the most common one wins.
	shared, uses := map[string]*pflag.Flag{}, map[string]int{}
	for _, cmd := range Commands(root) {
		for _, f := range documentedFlags(cmd) {
			row := flagRow(f)
			uses[row]++
			if best := shared[f.Name]; uses[row] >= 3 && (best == nil || uses[row] > uses[flagRow(best)]) {
				shared[f.Name] = f
			}
		}
	}

	var b strings.Builder
	for _, cmd := range Commands(root) {
		fmt.Fprintf(&b, "\n## %s\n%s%s", cmd.CommandPath(), markdownText("  "+usageLine(cmd)), markdownText(cmd.Long))
		if cmd.Example != "" {
			b.WriteString("\nExamples:\n" + markdownText(cmd.Example))
		}
		if cmd.HasAvailableSubCommands() {
			b.WriteString("\n| Command | Description |\n|---|---|\n")
			for _, sub := range Subcommands(cmd) {
				fmt.Fprintf(&b, "| [%s](#%s) | %s |\n", sub.Name(), PageName(sub), markdown(sub.Short))
			}
		}
		if cmd == root {
			b.WriteString("\n| Help topic | Description |\n|---|---|\n")
			for _, topic := range Topics() {
				fmt.Fprintf(&b, "| [%s](#jlq-help-%[1]s) | %s |\n", topic.Name, markdown(topic.Summary))
			}
		}
		var rows, names []string
		for _, f := range documentedFlags(cmd) {
			if s := shared[f.Name]; s != nil && flagRow(s) == flagRow(f) {
				name, _, _ := describeFlag(f)
				names = append(names, "`"+strings.Replace(name, ", ", "`/`", 1)+"`")
			} else {
				rows = append(rows, flagRow(f))
			}
		}
		if rows != nil {
			b.WriteString(flagTableHeader + strings.Join(rows, ""))
		}
		if names != nil {
			fmt.Fprintf(&b, "\n[Shared flags](#shared-flags): %s\n", strings.Join(names, ", "))
		}
	}
	b.WriteString("\n## Shared flags\n\nEach command lists the shared flags that it accepts.\n")
	flags := slices.SortedFunc(maps.Values(shared), func(a, b *pflag.Flag) int { return strings.Compare(a.Name, b.Name) })
	for _, s := range categorize("Flags", flags, flagCategories, func(f *pflag.Flag) string { return f.Name }) {
		b.WriteString("\n### " + s.title + "\n" + flagTableHeader)
		for _, f := range s.items {
			b.WriteString(flagRow(f))
		}
	}
	for _, topic := range Topics() {
		text := markdownText(topic.Text)
		if topic.Name == Global {
			text = "\nThis topic shows the description and flags of [jlq](#jlq) itself.\n"
		}
		fmt.Fprintf(&b, "\n## jlq help %s\n%s", topic.Name, text)
	}
	return b.String()
}

// documentedFlags returns the flags of cmd in the order of its help, without --help.
func documentedFlags(cmd *cobra.Command) (flags []*pflag.Flag) {
	for _, s := range flagSections(cmd) {
		flags = append(flags, s.items...)
	}
	return slices.DeleteFunc(flags, func(f *pflag.Flag) bool { return f.Name == "help" })
}

func flagRow(f *pflag.Flag) string {
	names, value, usage := describeFlag(f)
	syntax := strings.ReplaceAll(strings.TrimSpace(names+" "+value), "|", `\|`)
	return fmt.Sprintf("| `%s` | %s |\n", syntax, markdown(usage))
}

// markdownText converts help source to Markdown, with an empty line before each block.
func markdownText(text string) string {
	var b strings.Builder
	for _, block := range blocks(text) {
		if block[0] == ' ' {
			b.WriteString("\n```text" + strings.ReplaceAll("\n"+block, "\n  ", "\n") + "```\n")
		} else if block[0] != '\n' {
			b.WriteString("\n" + markdown(block))
		}
	}
	return b.String()
}

// markdown escapes inline markup, and line starts that would begin a list, heading
// or quote. The pattern is not global because every run of jlq would compile it.
func markdown(text string) string {
	return regexp.MustCompile("(?m)[\\\\`*<[|~$]|\\b_|^[-+#] |^>").ReplaceAllString(text, `\$0`)
}
