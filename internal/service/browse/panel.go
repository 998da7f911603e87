package browse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// panel is a scrolling text that is shown in place of the record list.
type panel struct {
	title  Line
	keys   string                 // the hints below the status line, such as "y copy, q quit"
	layout func(width int) []Line // returns the text for a screen width; it must return at least one line
	press  func(key string) bool  // handles a key and reports whether it did; may be nil
	reveal func(*search) bool     // unfolds the selected line if it hides a match; may be nil

	isHelp      bool // q closes the panel, as in less, instead of quitting
	selects     bool // the panel highlights the line at cursor; otherwise the text only scrolls
	cursor, top int
	lines       []Line
	width       int // the screen width for which lines was laid out
}

// panel returns the open panel, or nil.
func (m *Model) panel() *panel {
	if len(m.panels) == 0 {
		return nil
	}
	return m.panels[len(m.panels)-1]
}

func (m *Model) open(p *panel) {
	p.relayout(m.width)
	m.panels = append(m.panels, p)
}

func (m *Model) closePanel() { m.panels = slices.Delete(m.panels, len(m.panels)-1, len(m.panels)) }

// openHelp shows the keys, unless they are shown already.
func (m *Model) openHelp() {
	if m.showsHelp() {
		return
	}
	p := textPanel("Keys", KeyHelp)
	p.isHelp, p.keys = true, "q back, j down, k up"
	m.open(p)
}

func (m *Model) showsHelp() bool { return m.panel() != nil && m.panel().isHelp }

// panelHeight returns the number of lines below a panel's title.
func (m *Model) panelHeight() int { return max(1, m.height-1-m.footerHeight()) }

// textPanel returns a panel that wraps text.
func textPanel(title, text string) *panel {
	return &panel{title: Line{styled(title, strong)}, keys: "Esc back, j down, k up, q quit", layout: func(width int) (lines []Line) {
		for _, line := range textLines(text, Style{}) {
			lines = append(lines, line.wrap(width)...)
		}
		return lines
	}}
}

func (p *panel) relayout(width int) {
	p.width, p.lines = width, p.layout(width)
	p.cursor = min(p.cursor, len(p.lines)-1)
}

// view returns the title and height lines.
func (p *panel) view(width, height int, s *search) []Line {
	if width != p.width {
		p.relayout(width)
	}
	p.top = max(0, min(max(p.top, p.cursor-height+1), p.cursor, len(p.lines)-height))
	lines := make([]Line, 1+height)
	lines[0] = p.title
	if len(p.lines) > height {
		place := styled(fmt.Sprintf(" lines %d-%d of %d", p.top+1, p.top+height, len(p.lines)), faint)
		lines[0] = append(p.title.fit(width-place.Width()), place)
	}
	for i, line := range p.lines[p.top:min(p.top+height, len(p.lines))] {
		line = line.highlight(s).fit(width)
		if p.selects && p.top+i == p.cursor {
			line = line.inverted(DefaultColor)
		}
		lines[1+i] = line
	}
	return lines
}

// pressMoveKey handles the keys that move in a panel of the given height. n is the count before the key, or 0.
func (p *panel) pressMoveKey(key string, n, height int) {
	at := p.cursor
	if !p.selects {
		at = p.top
	}
	p.move(map[string]int{
		"j": max(n, 1), "k": -max(n, 1), "WheelDown": wheelRows, "WheelUp": -wheelRows,
		" ": cmp.Or(n, height), "b": -cmp.Or(n, height), "d": cmp.Or(n, height/2), "u": -cmp.Or(n, height/2),
		"g": max(n, 1) - 1 - at, "G": cmp.Or(n, len(p.lines)) - 1 - at, "%": min(n, 100)*len(p.lines)/100 - at,
	}[key])
}

// move moves by n lines. Only a step of the selection leaves the text in place.
func (p *panel) move(n int) {
	if !p.selects {
		p.cursor = p.top
	}
	p.cursor = min(max(p.cursor+n, 0), len(p.lines)-1)
	if !p.selects || n < -1 || n > 1 {
		p.top += n
	}
}

// find moves to the next line with a match, and reports whether there is one.
func (p *panel) find(pattern *search, s side) bool {
	const maxRevealed = 8
	step, revealed := 1, 0
	if s == before {
		step = -1
	}
	for tried := 0; tried < len(p.lines); tried++ {
		p.cursor = (p.cursor + step + len(p.lines)) % len(p.lines)
		if n := len(p.lines); p.reveal != nil && p.reveal(pattern) {
			revealed++
			if revealed == maxRevealed {
				return true // the match is in this value, but perhaps on no single line
			}
			if s == before {
				p.cursor += len(p.lines) - n + 1 // the search continues with the last of the new lines
				tried--
				continue
			}
		}
		line := p.lines[p.cursor].String()
		text := line
		if p.cursor+1 < len(p.lines) { // a match may be wrapped
			text += strings.TrimLeft(p.lines[p.cursor+1].String(), " ")
		}
		if at := firstMatch(pattern.highlight, []byte(text)); at >= 0 && at < len(line) || firstMatch(pattern.highlight, []byte(line)) >= 0 {
			return true
		}
	}
	return false
}
