package browse

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ui"
)

// pipeline is the arguments of commands that a shell connects with pipes.
type pipeline [][]string

// command returns a pipeline that prints the selected records of a range, which may be "".
func (s *selection) command(c *Config, offsets string) pipeline {
	cat := append([]string{"jlq", "cat"}, c.Flags...)
	if offsets != "" {
		cat = append(cat, "--offset", offsets)
	}
	if expr := s.condition(); expr != "" {
		cat = append(cat, "--where", expr)
	}
	if s.related != "" {
		cat = append(cat, "--related", s.related)
	}
	for _, path := range c.Logs {
		if strings.HasPrefix(path, "-") && path != "-" {
			path = "./" + path
		}
		cat = append(cat, path)
	}
	p := pipeline{cat}
	for _, word := range s.words {
		p = append(p, []string{"jlq", "grep", "-iFe", word})
	}
	return p
}

// text returns the pipeline for a shell, in lines of at most width cells. Backslashes join them,
// so a selection with the mouse gives the same command.
func (p pipeline) text(width int) string {
	var lines []string
	line := ""
	fits := func(text string) bool { return plain(text+` \`).Width() <= width }
	put := func(text string) {
		if line != "" && !fits(line+text) {
			lines, line = append(lines, line+`\`), ""
		}
		line += text
	}
	for i, args := range p {
		if i > 0 {
			put("| ")
		}
		for _, arg := range args {
			start := 0
			for end, r := range arg { // a shell joins adjacent quoted parts
				if end > start && !fits(shellWord(arg[start:end]+string(r))) {
					put(shellWord(arg[start:end]))
					start = end
				}
			}
			put(shellWord(arg[start:]))
			line += " "
		}
	}
	return strings.Join(append(lines, strings.TrimSuffix(line, " ")), "\n")
}

// shellWord quotes text so that it survives the screen and the clipboard, even with control characters.
func shellWord(text string) string {
	if ui.Visible(text) == text {
		return human.ShellQuote(text)
	}
	quoted := []byte("$'")
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' || c == '!' {
			quoted = fmt.Appendf(quoted, `\%03o`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	return string(quoted) + "'"
}

func (m *Model) openCommand() {
	command := m.selection.command(&m.config, m.snap.boundsText)
	title := "This command prints the same records"
	colored := func(r *row) bool { return len(r.shown()) < len(r.Data) }
	if m.selection.words != nil && slices.ContainsFunc(m.window.rows, colored) {
		title += ", unless a color code splits a word"
	}
	m.open(&panel{
		title: Line{styled(title, strong)}, keys: "y copy, Esc back",
		layout: func(width int) []Line { return textLines("\n"+command.text(width), Style{}) },
		press: func(key string) bool {
			if key == "y" {
				m.copy("the command", []byte(command.text(math.MaxInt)))
			}
			return key == "y"
		},
	})
}
