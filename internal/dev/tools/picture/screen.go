package main

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clipperhouse/displaywidth"
)

// errNoTerminal means that no pseudo-terminal is available.
var errNoTerminal = errors.New("no terminal can be had here")

// style holds the attributes of a character.
type style struct {
	bold, dim, reverse, underline bool
	color                         string // CSS class; "" is the default color
}

// run is a sequence of adjacent characters in one style.
type run struct {
	style
	column int
	text   string
}

// screenLine is a line of the terminal.
type screenLine []run

// reader converts terminal output to lines.
type reader struct {
	lines  []screenLine
	style  style
	column int
	width  int
}

// read interprets text, newlines, styles and progress bars for a terminal of the given width.
// It rejects other control sequences, which would be drawn incorrectly.
func read(sent []byte, width int) ([]screenLine, error) {
	r := &reader{width: width, lines: []screenLine{nil}}
	for len(sent) > 0 {
		switch {
		case bytes.HasPrefix(sent, []byte("\x1b[")):
			end := bytes.IndexFunc(sent[2:], func(c rune) bool { return c >= '@' })
			if end < 0 {
				return nil, fmt.Errorf("an escape sequence without end: %q", sent)
			}
			if err := r.escape(string(sent[2:2+end]), sent[2+end]); err != nil {
				return nil, err
			}
			sent = sent[3+end:]
		case sent[0] == '\n':
			r.newLine()
			sent = sent[1:]
		case bytes.HasPrefix(sent, []byte("\r\n")):
			sent = sent[1:] // The line discipline sends a carriage return before each newline.
		case sent[0] == '\r':
			// A progress bar appears only on a slow machine. It replaces its whole line, and erases it in the end.
			r.lines[len(r.lines)-1], r.column = nil, 0
			sent = sent[1:]
		case sent[0] == '\t':
			for n := 8 - r.column%8; n > 0; n-- {
				r.letter(" ")
			}
			sent = sent[1:]
		default:
			c, n := utf8.DecodeRune(sent)
			if c < ' ' || c == utf8.RuneError {
				return nil, fmt.Errorf("%q cannot be drawn", sent[:n])
			}
			r.letter(string(sent[:n]))
			sent = sent[n:]
		}
	}
	if last := len(r.lines) - 1; len(r.lines[last]) == 0 {
		r.lines = r.lines[:last]
	}
	return r.lines, nil
}

func (r *reader) newLine() {
	r.lines = append(r.lines, nil)
	r.column = 0
}

func (r *reader) letter(text string) {
	if r.column+displaywidth.String(text) > r.width {
		r.newLine()
	}
	line := &r.lines[len(r.lines)-1]
	if n := len(*line); n > 0 && (*line)[n-1].style == r.style {
		(*line)[n-1].text += text
	} else {
		*line = append(*line, run{r.style, r.column, text})
	}
	r.column += displaywidth.String(text)
}

// escape interprets one control sequence.
func (r *reader) escape(parameters string, final byte) error {
	if final == 'K' && parameters == "" {
		return nil // This erases the rest of the line, which is always empty.
	}
	if final != 'm' {
		return fmt.Errorf("the control sequence %q%c cannot be drawn", parameters, final)
	}
	for p := range strings.SplitSeq(parameters, ";") {
		n, err := strconv.Atoi(p)
		if err != nil && p != "" {
			return fmt.Errorf("the style %q cannot be drawn", parameters)
		}
		if err := r.set(n); err != nil {
			return err
		}
	}
	return nil
}

var colors = []string{"k", "r", "g", "y", "b", "m", "c", "w"}

// set applies one style parameter.
func (r *reader) set(n int) error {
	switch {
	case n == 0:
		r.style = style{}
	case n == 1:
		r.style.bold = true
	case n == 2:
		r.style.dim = true
	case n == 4:
		r.style.underline = true
	case n == 7:
		r.style.reverse = true
	case n == 49: // the default background is the only one
	case n == 22:
		r.style.bold, r.style.dim = false, false
	case n == 39:
		r.style.color = ""
	case n >= 30 && n < 38:
		r.style.color = colors[n-30]
	case n >= 90 && n < 98:
		r.style.color = colors[n-90]
	default:
		return fmt.Errorf("the style %d cannot be drawn", n)
	}
	return nil
}

// trim removes trailing spaces.
func (l screenLine) trim() screenLine {
	l = slices.Clone(l)
	for len(l) > 0 {
		last := &l[len(l)-1]
		last.text = strings.TrimRight(last.text, " ")
		if last.text != "" {
			break
		}
		l = l[:len(l)-1]
	}
	return l
}
