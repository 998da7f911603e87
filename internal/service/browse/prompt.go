package browse

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"unicode"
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
	killed string   // the text that the latest keys deleted by word or line, for Ctrl-Y
	kills  bool     // the latest key was one of those
	undo   []string // the earlier versions of text, oldest first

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

// knownFields returns the sorted paths of the fields that were seen.
func (m *Model) knownFields() []string {
	known := fieldSet{}
	for _, r := range m.window.rows { // the survey may not have finished, or have found too many others
		if r.valid {
			known.addOf(r.Data)
		}
	}
	m.fields.addAll(known)
	maps.Copy(known, m.fields)
	return slices.Sorted(maps.Keys(known))
}

func (m *Model) askFilter() {
	m.ask("&", `Words, KEY=VALUE, or an expression: .status >= 500. Tab completes. Empty clears.`, m.filterBy)
	m.prompt.fields = append(m.knownFields(), filter.Calls()...)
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
	case slices.Contains([]string{"Esc", "Ctrl-C", "Ctrl-G"}, strings.TrimPrefix(key, "Alt-")), key == "Backspace" && text == "":
		m.prompt = nil
	case key != "Enter" && key != "Ctrl-J":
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

// edit handles the keys of readline. It ignores the others, so that a stray key cannot discard the text.
func (p *prompt) edit(key string) {
	continues := p.kills
	p.kills = false
	switch key {
	case "Left", "Ctrl-B":
		p.cursor = max(p.cursor-1, 0)
	case "Right", "Ctrl-F":
		p.cursor = min(p.cursor+1, len(p.text))
	case "Alt-b", "Alt-B", "Alt-Left", "Ctrl-Left":
		p.cursor = p.wordStart(isAlphanumeric)
	case "Alt-f", "Alt-F", "Alt-Right", "Ctrl-Right":
		p.cursor = p.wordEnd()
	case "Home", "Ctrl-A":
		p.cursor = 0
	case "End", "Ctrl-E":
		p.cursor = len(p.text)
	case "Backspace":
		p.replace(max(p.cursor-1, 0), p.cursor, "")
	case "Delete", "Ctrl-D":
		p.replace(p.cursor, min(p.cursor+1, len(p.text)), "")
	case "Ctrl-U": // the whole line, as in less and zsh
		p.kill(0, len(p.text), continues)
	case "Ctrl-K":
		p.kill(p.cursor, len(p.text), continues)
	case "Ctrl-W":
		p.kill(p.wordStart(func(r rune) bool { return r != ' ' }), p.cursor, continues)
	case "Alt-Backspace", "Ctrl-Backspace", "Alt-Ctrl-H":
		p.kill(p.wordStart(isAlphanumeric), p.cursor, continues)
	case "Alt-d", "Alt-D", "Alt-Delete", "Ctrl-Delete":
		p.kill(p.cursor, p.wordEnd(), continues)
	case "Ctrl-Y":
		p.replace(p.cursor, p.cursor, p.killed)
	case "Ctrl-T":
		if i := min(p.cursor, len(p.text)-1); i > 0 {
			p.replace(i-1, i+1, string([]rune{p.text[i], p.text[i-1]}))
		}
	case "Ctrl-_":
		if last := len(p.undo) - 1; last >= 0 {
			p.text, p.undo = []rune(p.undo[last]), p.undo[:last]
			p.cursor = len(p.text)
		}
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

func isAlphanumeric(r rune) bool { return unicode.In(r, unicode.L, unicode.M, unicode.N) }

// wordStart returns where the word before the cursor starts.
func (p *prompt) wordStart(inWord func(rune) bool) int {
	head := strings.TrimRightFunc(string(p.text[:p.cursor]), func(r rune) bool { return !inWord(r) })
	return utf8.RuneCountInString(strings.TrimRightFunc(head, inWord))
}

// wordEnd returns where the word after the cursor ends.
func (p *prompt) wordEnd() int {
	tail := strings.TrimLeftFunc(string(p.text[p.cursor:]), func(r rune) bool { return !isAlphanumeric(r) })
	return len(p.text) - utf8.RuneCountInString(strings.TrimLeftFunc(tail, isAlphanumeric))
}

// kill deletes the characters [from, to) and keeps them for Ctrl-Y. If it continues an earlier kill, it adds to that text.
func (p *prompt) kill(from, to int, continues bool) {
	if !continues && from < to {
		p.killed = ""
	}
	p.killed = string(p.text[from:p.cursor]) + p.killed + string(p.text[p.cursor:to])
	p.kills = continues || from < to
	p.replace(from, to, "")
}

// replace replaces the characters [from, to), and puts the cursor after the new ones.
func (p *prompt) replace(from, to int, text string) {
	if from < to || text != "" {
		p.undo = append(p.undo[max(0, len(p.undo)-maxHistory):], string(p.text))
	}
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
