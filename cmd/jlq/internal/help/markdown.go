package help

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// Markdown returns a reference of all commands and help topics, without a title.
func Markdown(root *cobra.Command) string {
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
		header := "\n| Flag | Description |\n|---|---|\n"
		for _, s := range flagSections(cmd) {
			for _, f := range s.items {
				if names, value, usage := describeFlag(f); f.Name != "help" {
					syntax := strings.ReplaceAll(strings.TrimSpace(names+" "+value), "|", `\|`)
					fmt.Fprintf(&b, "%s| `%s` | %s |\n", header, syntax, markdown(usage))
					header = ""
				}
			}
		}
	}
	for _, topic := range Topics() {
		fmt.Fprintf(&b, "\n## jlq help %s\n%s", topic.Name, markdownText(topic.Text))
	}
	return b.String()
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
