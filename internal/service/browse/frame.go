package browse

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/service/ui"
)

// Frame is the content of the screen.
type Frame struct {
	Lines            []Line
	CursorX, CursorY int // the screen cell of the text cursor; both are -1 unless a prompt is open
}

// Frame returns what the screen must show. Each line has the width of the screen.
func (m *Model) Frame() Frame {
	f := Frame{CursorX: -1, CursorY: -1}
	if p := m.panel(); p != nil {
		f.Lines = p.view(m.width, m.panelHeight(), m.search)
	} else {
		list := m.listLines() // it settles the format, on which the strip depends
		f.Lines = append(m.stripLines(), list...)
	}
	status := m.statusLine()
	if m.prompt != nil {
		status, f.CursorX = m.prompt.line(m.width)
		f.CursorY = len(f.Lines)
	}
	f.Lines = append(append(f.Lines, status), m.messageLines()...)
	f.Lines = f.Lines[:min(len(f.Lines), m.height)]
	for i, line := range f.Lines {
		f.Lines[i] = line.fit(m.width)
	}
	return f
}

func (m *Model) footerHeight() int { return 1 + len(m.messageLines()) }

// messageLines returns what follows the status line: a message, or else the keys that apply.
func (m *Model) messageLines() []Line {
	const maxLines = 4
	var lines []Line
	switch {
	case m.prompt != nil:
		lines = m.prompt.advice(m.width)
	case m.count != "":
		return []Line{{styled(m.count, strong), styled("  then G to go to this offset, % to this percentage, or a key to repeat", faint)}}
	case m.message != nil:
		lines = m.message.wrap(m.width)
	case m.panel() != nil:
		return []Line{keyHints(m.panel().keys)}
	default:
		return []Line{keyHints("Enter open, / search, & filter, e error, : go to, F follow, h help, q quit")}
	}
	if n := min(maxLines, max(1, m.height/4)); len(lines) > n {
		return append(lines[:n-1:n-1], slices.Concat(lines[n-1], lines[n]))
	}
	return lines
}

// keyHints formats a list such as "y copy, q quit".
func keyHints(list string) (line Line) {
	for entry := range strings.SplitSeq(list, ", ") {
		key, action, _ := strings.Cut(entry, " ")
		line = append(line, spaces(min(len(line), 2)), styled(key, strong), styled(" "+action, faint))
	}
	return line
}

// statusLine returns the log and the filter on the left, and the state on the right.
func (m *Model) statusLine() Line {
	var states []string
	if t := m.urgentTask(); t != nil && t.visible() {
		states = append(states, t.progress()+" (Esc)")
	} else if m.snap.decoding {
		states = append(states, "decoding "+ui.Bytes(m.logs.spooled.Load()))
	} else if m.snap.copying {
		states = append(states, "read "+ui.Bytes(m.logs.spooled.Load()))
	}
	if n := len(m.notices.all()); n > 0 {
		states = append(states, ui.Count(n, "notice")+" (m)")
	}
	if m.halted[jobAfter] || m.halted[jobBefore] || m.halted[jobNew] || m.snap.cut {
		states = append(states, "incomplete")
	}
	switch {
	case m.unreadable, m.halted[jobWatch]:
		states = append(states, "unreadable")
	case m.outdated(), m.snap.outdated:
		states = append(states, "outdated (G)")
	case !m.live(), m.snap.decoding:
	case m.follower.atEnd:
		states = append(states, "following")
	default:
		states = append(states, fmt.Sprintf("paused, %d new", m.follower.arrived))
	}
	if r, _ := m.window.selected(); r != nil && r.From.Counted() {
		states = append(states, "at "+r.name())
	}
	if total := m.total(); total != "" {
		states = append(states, total)
	}
	if n := m.survey.leftOut; n > 0 {
		states = append(states, fmt.Sprintf("%d more as text", n))
	}
	if fraction, ok := m.fraction(); ok {
		states = append(states, fmt.Sprintf("%d%%", int(100*fraction)))
	}
	right := plain("  " + strings.Join(states, "  ") + " ")

	name := ui.Count(len(m.config.Logs), "log")
	if len(m.config.Logs) == 1 {
		name = filepath.Base(logName(m.config.Logs[0]))
	}
	left := Line{styled(" "+name, strong)}
	if text := m.selection.text(); text != "" {
		if m.selection.related != "" {
			text += ", related by " + m.selection.related
		}
		left = append(left, plain(" & "+text))
		if left.width()+right.Width() > m.width {
			left = left[1:] // the filter matters more
		}
	}
	return append(left.fit(m.width-right.Width()), right).inverted(Cyan)
}

// quietTime is how long a task runs before its progress is shown.
const quietTime = 80 * time.Millisecond

// total describes the number of selected records, or returns "" while that is unknown.
func (m *Model) total() string {
	times := m.config.Query.Times
	switch {
	case m.snap.Snapshot == nil || !m.snap.End.Counted():
	case m.selection.all() && times.Since.IsZero() && times.Until.IsZero():
		return ui.Records(m.snap.Records())
	case m.survey.histogram != nil && !m.halted[jobSurvey]:
		return fmt.Sprintf("%d of %d", m.survey.total[allBand], m.snap.Records())
	}
	return ""
}

// fraction returns the part of the log that ends with the selected row.
func (m *Model) fraction() (float64, bool) {
	// In a filtered merge, the rows do not show how far the logs without a match have come.
	if len(m.window.rows) == 0 || len(m.snap.End) > 1 && !m.selection.all() {
		return 0, false
	}
	return m.snap.Fraction(m.window.placeOf(after))
}
