package browse

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"example.com/jlq/internal/base/private"
)

// KeyHelp lists the keys, in lines of at most 80 columns.
const KeyHelp = `  j k, arrows, wheel   move and scroll; click a row or the histogram
  Space b, d u, g G    move by a page, by half a page, to the start or end
  20j, 3n, 42G, 50%    repeat a key; go to an offset or percentage; 1G is g
  :                    go to an offset, a record ID, @TIME or a percentage
  / ?, n N             search down or up for text or a regexp; repeat, reverse
  &                    filter by words, pairs or an expression; empty clears it
  e E                  go to the next or previous error
  F                    follow new records, or stop; moving up pauses
  w                    wrap long records; show stack traces and all fields
  Enter                open the record as a tree
  y, v                 copy the record; open it in the editor
  c                    show the equivalent 'jlq cat' command
  m, H                 list the notices; compute a missing histogram
  Esc                  cancel a scan, go back, or undo the last filter
  h, q                 show the keys; close them, or else quit

On a field of an open record:
  Enter, left, right   fold or unfold
  f, x                 filter by the value; exclude it
  r                    show all records with this value, whatever the filter
  a, t, y              add or remove a column; show top values; copy the value`

// synonyms maps the other keys of less, and the named keys, to those in KeyHelp.
var synonyms = map[string]string{
	"Down": "j", "Ctrl-N": "j", "Ctrl-E": "j", "Up": "k", "Ctrl-P": "k", "Ctrl-Y": "k",
	"PgDn": " ", "Ctrl-F": " ", "Ctrl-V": " ", "PgUp": "b", "Ctrl-B": "b", "Ctrl-D": "d", "Ctrl-U": "u",
	"Home": "g", "<": "g", "End": "G", ">": "G", "Q": "q", "F1": "h", "Ctrl-J": "j", "Ctrl-K": "k", "p": "%",
	"Alt-b": "b", "Alt-v": "b", "Alt-f": " ", "Alt-<": "g", "Alt->": "G",
	"Ctrl-Left": "Left", "Ctrl-Right": "Right", "Alt-Left": "Left", "Alt-Right": "Right",
}

const (
	wheelRows = 3
	maxDigits = 19      // the longest count before a key, which is enough for any offset
	maxRepeat = 1 << 28 // the most times that a count repeats a key
	// keyRefresh is the age at which a key replaces the snapshot. Without following, nothing else does.
	keyRefresh = time.Second
)

// Press handles a key: one character, or a name such as Enter, PgDn, Ctrl-C, Alt-b or WheelUp.
func (m *Model) Press(key string) {
	defer m.plan()
	m.message = nil
	if m.prompt != nil {
		m.pressInPrompt(key)
		return
	}
	if time.Since(m.refreshed) > keyRefresh {
		m.stale.Store(true)
	}
	const searchHint = "Text or a regular expression, ignoring case. Empty repeats the last search."
	key = cmp.Or(synonyms[key], key)
	if next, ok := strings.CutPrefix(key, "Alt-"); ok { // a terminal sends the same for Esc and the next key
		m.Press("Esc")
		m.Press(next)
		return
	}
	count := m.count
	m.count = ""
	switch {
	case len(key) == 1 && key[0] >= '0' && key[0] <= '9':
		m.count = count[:min(len(count), maxDigits-1)] + key
		return
	case count != "" && key == "Backspace":
		m.count = count[:len(count)-1]
		return
	case count != "" && (key == "Esc" || key == "Ctrl-C"):
		return
	case count != "" && key == "Enter":
		key = "j"
	}
	n := 0 // no count
	for _, digit := range count {
		n = int(min(10*int64(n)+int64(digit-'0'), maxRepeat))
	}
	times := max(n, 1)
	switch key {
	case "q":
		if m.showsHelp() {
			m.closePanel()
		} else {
			m.quit = true
		}
	case "Esc":
		m.back()
	case "Ctrl-C":
		m.interrupt()
	case "h":
		m.openHelp()
	case "m":
		m.open(textPanel("Notices, newest first", cmp.Or(strings.Join(m.notices.all(), "\n\n"), "There are none.")))
	case "c":
		m.openCommand()
	case "v":
		if len(m.window.rows) > 0 {
			m.pause()
			m.setGoal(&goal{start: m.edit, relative: true}) // the file may no longer have the record
		}
	case "/":
		m.ask(key, searchHint, func(text string) error { return m.searchFor(text, after, times) })
	case "?":
		m.ask(key, searchHint, func(text string) error { return m.searchFor(text, before, times) })
	case "n", "N":
		m.searchAgain(key == "N", times)
	case "&":
		m.askFilter()
	default:
		if p := m.panel(); p == nil {
			m.pressInList(key, count, n)
		} else if p.press == nil || !p.press(key) {
			p.pressMoveKey(key, n, m.panelHeight())
		}
	}
}

// Click selects the line at a cell or, in the strip, goes to its time.
func (m *Model) Click(x, y int) {
	defer m.plan()
	m.count = ""
	switch p := m.panel(); {
	case m.prompt != nil:
	case p != nil:
		p.cursor = min(max(p.top+y-1, 0), len(p.lines)-1)
	case y < m.stripHeight():
		m.goToOrComplain(m.positionInStrip(x))
	default:
		y -= m.stripHeight() + len(m.format.header())
		_, cursor := m.window.selected()
		for _, shown := range m.layout() {
			if y >= shown.top && y < shown.top+len(shown.lines) {
				m.scroll(shown.index-cursor, shown.top)
			}
		}
	}
}

// pressInList handles a key of the record list. count holds the digits before the key. n is their value up to
// maxRepeat, or 0.
func (m *Model) pressInList(key, count string, n int) {
	switch key {
	case "j":
		m.move(max(n, 1))
	case "k":
		m.move(-max(n, 1))
	case " ", "f":
		m.page(after, n)
	case "b":
		m.page(before, n)
	case "d":
		m.scroll(cmp.Or(n, (len(m.layout())+1)/2), m.selectedTop())
	case "u":
		m.scroll(-cmp.Or(n, (len(m.layout())+1)/2), m.selectedTop())
	case "WheelDown":
		m.scroll(wheelRows, m.selectedTop())
	case "WheelUp":
		m.scroll(-wheelRows, m.selectedTop())
	case "Right":
		m.shift(cmp.Or(n, m.width/3))
	case "Left":
		m.shift(-cmp.Or(n, m.width/3))
	case "w":
		m.format.wrap, m.format.left = !m.format.wrap, 0
	case "g", "G":
		switch {
		case count == "" && key == "G":
			m.reread = true
			m.goToEnd()
		case n <= 1: // 1G is the first line in less, whichever offset that has here
			m.goToStart()
		default:
			m.goToOrComplain(count)
		}
	case "%":
		m.goToOrComplain(cmp.Or(count, "0") + "%")
	case ":":
		m.ask(key, "An offset, -N, a record ID, @TIME, @HH:MM on this record's date, or N%.", func(text string) error {
			text = strings.TrimSpace(text)
			if text == "" || text == "q" {
				m.quit = text == "q"
				return nil
			}
			return m.goTo(text)
		})
	case "e":
		m.findError(after, max(n, 1))
	case "E":
		m.findError(before, max(n, 1))
	case "F":
		m.toggleFollow()
	case "H":
		m.survey.asked = true
		m.halted[jobCountLines], m.halted[jobSurvey] = false, false
	case "Enter":
		m.openRecord()
	case "y":
		m.withRecord(func(_ *row, record []byte) Update { return func() { m.copy("the record", record) } })
	}
}

// cancelTask cancels the task that the user waits for or sees, and reports whether there is one.
func (m *Model) cancelTask() bool {
	switch t := m.urgentTask(); {
	case m.snap.Snapshot == nil:
		return false
	case m.goal != nil || m.tasks[jobSeek] != nil:
		m.cancelGoal()
	case t == nil, t.job >= firstBackgroundJob && !t.visible():
		return false
	case t.job == jobAfter || t.job == jobBefore:
		m.haltLoading()
	default:
		m.stop(t.job)
		m.halted[t.job] = true
	}
	m.say("Canceled.")
	return true
}

// back handles Esc.
func (m *Model) back() {
	switch last := len(m.earlier) - 1; {
	case m.panel() != nil && m.tasks[jobDetail] == nil:
		m.closePanel()
	case m.snap.Snapshot == nil, m.snap.decoding && m.goal == nil && last < 0:
		m.snap.stopCopies()
	case m.cancelTask():
	case last >= 0:
		m.choose(m.earlier[last])
		m.earlier = m.earlier[:last]
	case m.search != nil:
		m.search = nil
	default:
		m.follower.on = false
	}
}

// interrupt handles Ctrl-C. It stops a scan or following, as in less, or else quits. A pipe cannot be stopped
// and resumed, so while the viewer follows one, Ctrl-C quits at once.
func (m *Model) interrupt() {
	piped, following := m.snap.pipeOpen(), m.follower.on
	m.follower.on = false
	if piped {
		m.quit = m.follower.atEnd || !m.cancelTask()
	} else {
		m.quit = !m.cancelTask() && !following
	}
	m.interruptsJob = piped && m.quit
}

// edit opens the editor at the selected record.
func (m *Model) edit() {
	m.goal = nil
	r, _ := m.window.selected()
	if r == nil || m.snap.inputs[r.log()].Log == nil {
		return
	}
	in := m.snap.inputs[r.log()]
	moved, err := private.Of(in.Log).Rotated()
	if moved {
		err = fmt.Errorf("%s was rotated, so the record is no longer in that file", in.Path)
	}
	if err == nil {
		err = m.Host.Release(func() error { return m.config.Edit(m.ctx, in, r.ID.Offset, r.Position) })
	}
	m.markStale()
	if err != nil {
		m.complain(err)
	}
}
