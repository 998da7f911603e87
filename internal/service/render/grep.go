package render

import (
	"bytes"
	"strconv"

	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/query"
)

// Grep formats records as grep(1) does. Its methods may be called concurrently.
type Grep struct {
	Patterns     *query.Grep // finds the matches within a record, for colors and columns; nil if they do not apply
	Invert       bool
	OnlyMatching bool // print each match instead of the record
	Escape       bool // escape terminal control characters
	Color        bool
	Summaries    *Printer // if not nil, prints the records that its layout summarizes

	// The remaining fields select the prefix of each line.
	Paths       []string // the path of each log, indexed by Record.Source
	ShowPath    bool
	Null        bool  // a NUL byte follows each path, instead of a separator
	Lines       Lines // if not nil, show each record's line number, and the name of its file instead of the log's path
	Column      bool
	Offsets, ID bool
}

// The colors of GNU grep.
const (
	matchColor     = "\x1b[1;31m"
	pathColor      = "\x1b[35m"
	numberColor    = "\x1b[32m"
	separatorColor = "\x1b[36m"
	colorOff       = "\x1b[0m"
)

// Plain reports whether Append would add nothing to a record without a gap.
func (g *Grep) Plain() bool {
	return !g.OnlyMatching && !g.Escape && !g.Color && !g.ShowPath && g.Lines == nil && !g.Offsets && !g.ID
}

// Append appends the lines for one record. It is a Format for a [query.Query].
func (g *Grep) Append(dst []byte, rec *query.Record) []byte {
	if g.OnlyMatching {
		for start, end := range g.Patterns.Find(rec.Data) {
			dst = append(g.paint(g.appendPrefix(dst, rec, start), matchColor, rec.Data[start:end]), '\n')
		}
		return dst
	}
	if rec.Gap {
		dst = append(g.paint(dst, separatorColor, []byte("--")), '\n')
	}
	begin := len(dst)
	dst = g.appendPrefix(dst, rec, g.firstMatch(rec))
	if g.Summaries != nil {
		if dst, ok := g.Summaries.AppendSummary(dst, dst[begin:], rec); ok {
			return append(dst, '\n')
		}
	}
	done := 0
	if g.Color && rec.Context == g.Invert {
		for start, end := range g.Patterns.Find(rec.Data) {
			dst = g.paint(g.paint(dst, "", rec.Data[done:start]), matchColor, rec.Data[start:end])
			done = end
		}
	}
	return append(g.paint(dst, "", rec.Data[done:]), '\n')
}

// Prefix returns the prefix for a record that a [Printer] formats.
func (g *Grep) Prefix(rec query.Record) []byte {
	rec.Context = false
	return g.appendPrefix(nil, &rec, g.firstMatch(&rec))
}

// AppendPath appends Paths[log], followed by separator or, if Null is set, by a NUL byte.
func (g *Grep) AppendPath(dst []byte, log int, separator string) []byte {
	return g.appendPath(dst, g.Paths[log], []byte(separator))
}

func (g *Grep) appendPath(dst []byte, path string, separator []byte) []byte {
	dst = g.paint(dst, pathColor, []byte(path))
	if g.Null {
		return append(dst, 0)
	}
	return g.paint(dst, separatorColor, separator)
}

func (g *Grep) firstMatch(rec *query.Record) int {
	if g.Column && g.Patterns != nil {
		for start := range g.Patterns.Find(rec.Data) {
			return start
		}
	}
	return 0
}

// appendPrefix appends the location of the match at rec.Data[at].
func (g *Grep) appendPrefix(dst []byte, rec *query.Record, at int) []byte {
	separator := []byte{':'}
	if rec.Context {
		separator[0] = '-'
	}
	field := func(color string, text []byte) { dst = g.paint(g.paint(dst, color, text), separatorColor, separator) }
	var scratch [64]byte
	var path string
	var line uint64
	if g.Lines != nil {
		path, line = g.Lines.Find(rec)
	} else {
		path = g.Paths[rec.Source]
	}
	if g.ShowPath {
		dst = g.appendPath(dst, path, separator)
	}
	if g.Lines != nil {
		field(numberColor, strconv.AppendUint(scratch[:0], line, 10))
	}
	if g.Column {
		const bom = "\ufeff" // editors do not count it
		if line == 1 && bytes.HasPrefix(rec.Data[:at], []byte(bom)) {
			at -= len(bom)
		}
		field(numberColor, strconv.AppendInt(scratch[:0], int64(at)+1, 10))
	}
	if g.ID {
		field(numberColor, rec.ID.Append(scratch[:0]))
	} else if g.Offsets {
		field(numberColor, strconv.AppendUint(scratch[:0], rec.ID.Offset, 10))
	}
	return dst
}

func (g *Grep) paint(dst []byte, color string, text []byte) []byte {
	switch {
	case g.Color && color != "" && len(text) > 0:
		return append(g.paint(append(dst, color...), "", text), colorOff...)
	case g.Escape:
		return recordfmt.AppendVisible(dst, text)
	}
	return append(dst, text...)
}
