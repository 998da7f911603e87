package browse

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/service/ui"
)

// prompt is the line editor in which the user types a position (:), a search (/ or ?) or a filter (&).
type prompt struct {
	key    string
	hint   string
	submit func(text string) error

	text   []rune
	cursor int

	history  []string // the earlier inputs, oldest first, and then the one being typed
	recalled int      // the index of the history entry that text shows

	fields     []string // the sorted words that Tab completes; nil if the prompt has no completion
	candidates []string // the completions that Tab has just found
	err        error    // why the last Enter or Tab failed, or nil
}

// maxHistory limits the entries of each prompt, and maxFields the paths for completion.
const maxHistory, maxFields = 100, 2000

// historyOf maps both directions of a search to one history.
func historyOf(key string) string { return strings.ReplaceAll(key, "?", "/") }

// remember adds text to the history of a prompt.
func (m *Model) remember(key, text string) {
	if text != "" {
		others := slices.DeleteFunc(m.history[key], func(old string) bool { return old == text })
		m.history[key] = append(others[max(0, len(others)-maxHistory):], text)
	}
}

func (m *Model) ask(key, hint string, submit func(string) error) {
	history := m.history[historyOf(key)]
	m.prompt = &prompt{key: key, hint: hint, submit: submit, history: append(slices.Clone(history), ""), recalled: len(history)}
}

// fieldSet holds the paths that the & prompt completes.
type fieldSet map[string]bool

func (s fieldSet) add(path string) {
	if len(s) < maxFields {
		s[path] = true
	}
}

func (s fieldSet) addAll(other fieldSet) {
	for path := range other {
		s.add(path)
	}
}

// addOf adds the paths of a valid record.
func (s fieldSet) addOf(record []byte) {
	const maxDepth = 6
	walkFields("", record, maxDepth, func(path string, _ []byte) bool {
		s.add(ui.Visible(path))
		return true
	})
}

func (m *Model) askFilter() {
	for _, r := range m.window.rows { // the survey may not have finished
		if r.valid {
			m.fields.addOf(r.Data)
		}
	}
	m.ask("&", `Words, or an expression such as .status >= 500. Tab completes. Empty clears.`, m.filterBy)
	m.prompt.fields = append(slices.Sorted(maps.Keys(m.fields)), filter.Calls()...)
}

// Paste inserts text into the prompt, if one is open. Pasted text never acts as keys.
func (m *Model) Paste(text string) {
	if p := m.prompt; p != nil {
		p.err = nil
		p.replace(p.cursor, p.cursor, text)
	}
}

func (m *Model) pressInPrompt(key string) {
	p := m.prompt
	p.err, p.candidates = nil, nil
	switch text := string(p.text); {
	case key == "Esc", key == "Ctrl-C", key == "Backspace" && text == "":
		m.prompt = nil
	case key != "Enter":
		p.edit(key)
	default:
		p.err = p.submit(text)
		if p.err == nil {
			m.prompt = nil
			m.remember(historyOf(p.key), text)
		} else if e, ok := errors.AsType[*filter.Error](p.err); ok {
			p.cursor = utf8.RuneCountInString(text[:e.Position])
		}
	}
}

func (p *prompt) edit(key string) {
	switch key {
	case "Left", "Ctrl-B":
		p.cursor = max(p.cursor-1, 0)
	case "Right", "Ctrl-F":
		p.cursor = min(p.cursor+1, len(p.text))
	case "Home", "Ctrl-A":
		p.cursor = 0
	case "End", "Ctrl-E":
		p.cursor = len(p.text)
	case "Backspace":
		p.replace(max(p.cursor-1, 0), p.cursor, "")
	case "Delete", "Ctrl-D":
		p.replace(p.cursor, min(p.cursor+1, len(p.text)), "")
	case "Ctrl-U":
		p.replace(0, len(p.text), "")
	case "Ctrl-K":
		p.replace(p.cursor, len(p.text), "")
	case "Ctrl-W":
		head := strings.TrimRight(string(p.text[:p.cursor]), " ")
		p.replace(0, p.cursor, head[:strings.LastIndexByte(head, ' ')+1])
	case "Up", "Ctrl-P":
		p.recall(max(p.recalled-1, 0))
	case "Down", "Ctrl-N":
		p.recall(min(p.recalled+1, len(p.history)-1))
	case "Tab":
		p.complete()
	default:
		if utf8.RuneCountInString(key) == 1 {
			p.replace(p.cursor, p.cursor, key)
		}
	}
}

// replace replaces the characters [from, to), and puts the cursor after the new ones.
func (p *prompt) replace(from, to int, text string) {
	p.text = slices.Replace(p.text, from, to, []rune(text)...)
	p.cursor = from + utf8.RuneCountInString(text)
}

func (p *prompt) recall(i int) {
	p.history[p.recalled], p.recalled = string(p.text), i
	p.replace(0, len(p.text), p.history[i])
}

// complete extends the word before the cursor as far as all fields agree that start with it.
// The word may lack the leading dot.
func (p *prompt) complete() {
	start := p.cursor
	for start > 0 && !strings.ContainsRune(" (!,&|=<>", p.text[start-1]) {
		start--
	}
	word := string(p.text[start:p.cursor])
	for _, field := range p.fields {
		if strings.HasPrefix(field, word) || strings.HasPrefix(strings.TrimLeft(field, `."`), strings.TrimPrefix(word, ".")) && field[0] == '.' {
			p.candidates = append(p.candidates, field)
		}
	}
	if p.candidates == nil {
		p.err = errors.New("no completion")
		return
	}
	common := []rune(p.candidates[0])
	for _, candidate := range p.candidates {
		for !strings.HasPrefix(candidate, string(common)) {
			common = common[:len(common)-1]
		}
	}
	if len(common) >= p.cursor-start {
		p.replace(start, p.cursor, string(common))
	}
}

// line returns the prompt, scrolled so that the cursor is visible, and the cell of the cursor.
func (p *prompt) line(width int) (Line, int) {
	head := Line{styled(p.key, strong), plain(string(p.text[:p.cursor]))}
	hidden := max(0, head.width()-width+2)
	return append(head, plain(string(p.text[p.cursor:]))).skip(hidden), head.width() - hidden
}

// advice returns the lines below the prompt.
func (p *prompt) advice(width int) []Line {
	e, located := errors.AsType[*filter.Error](p.err)
	switch {
	case located:
		_, x := p.line(width)
		return append([]Line{{spaces(x), styled("^", failure)}}, Line{styled(e.Reason, failure)}.wrap(width)...)
	case p.err != nil:
		return Line{styled(p.err.Error(), failure)}.wrap(width)
	case len(p.candidates) > 1:
		return Line{styled(strings.Join(p.candidates, "  "), keyword)}.wrap(width)
	}
	return []Line{{styled(p.hint, faint)}}
}
