package help

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// PageName returns the name of a command's manual page, such as "jlq-group-reset".
func PageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// Man returns the manual page of a command in roff. The page of the root command
// includes the help topics. source and date appear in the footer.
func Man(cmd *cobra.Command, source, date string) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH %s 1 %q %q \"jlq manual\"\n", strings.ToUpper(PageName(cmd)), date, source)
	fmt.Fprintf(&b, ".SH NAME\n%s\n", roff(PageName(cmd)+" - "+cmd.Short))
	fmt.Fprintf(&b, ".SH SYNOPSIS\n.nf\n%s\n.fi\n.SH DESCRIPTION\n%s", roff(usageLine(cmd)), roffText(cmd.Long))
	if cmd.HasAvailableSubCommands() {
		b.WriteString(".SH COMMANDS\n")
		for _, sub := range Subcommands(cmd) {
			fmt.Fprintf(&b, ".TP\n.BR %s (1)\n%s\n", roff(PageName(sub)), roff(sub.Short))
		}
	}
	b.WriteString(".SH OPTIONS\n")
	sections := flagSections(cmd)
	for _, s := range sections {
		if len(sections) > 1 {
			fmt.Fprintf(&b, ".SS %s\n", s.title)
		}
		for _, f := range s.items {
			names, value, usage := describeFlag(f)
			if value != "" {
				value = ` \fI` + roff(value) + `\fR`
			}
			fmt.Fprintf(&b, ".TP\n\\fB%s\\fR%s\n%s\n", roff(names), value, roff(usage))
		}
	}
	if cmd.Example != "" {
		b.WriteString(".SH EXAMPLES\n" + roffText(cmd.Example))
	}
	if cmd.HasParent() {
		fmt.Fprintf(&b, ".SH SEE ALSO\n.BR %s (1)\n", roff(PageName(cmd.Parent())))
	} else {
		for _, topic := range Topics() {
			if topic.Name != Global {
				fmt.Fprintf(&b, ".SH %s\n%s", roff(strings.ToUpper(topic.Name)), roffText(topic.Text))
			}
		}
	}
	return b.String()
}

// roffText converts help source to roff.
func roffText(text string) string {
	var parts []string
	for _, block := range blocks(text) {
		if block[0] == ' ' {
			parts = append(parts, ".nf\n"+roff(block)+".fi\n")
		} else if block[0] != '\n' {
			parts = append(parts, roff(block))
		}
	}
	return strings.Join(parts, ".PP\n")
}

// roffEscapes lists the characters that roff would interpret or typeset differently.
var roffEscapes = map[rune]string{'\\': `\e`, '-': `\-`, '"': `\(dq`, '\'': `\(aq`, '^': `\(ha`, '~': `\(ti`, '`': `\(ga`}

// roff escapes text. The result is ASCII.
func roff(text string) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == '.' && (i == 0 || text[i-1] == '\n'):
			b.WriteString(`\&.`) // not a request
		case roffEscapes[r] != "":
			b.WriteString(roffEscapes[r])
		case r > '~':
			fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
