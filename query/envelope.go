package query

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

const (
	timeKey           = "time()"
	journalMessageKey = "MESSAGE"
)

// envelopeWatch warns once if a [Framing] that yields the records inside an envelope could
// change the result for one source. It is safe for concurrent use, except for list.
type envelopeWatch struct {
	notices *notifier
	follows bool
	source  *Source
	uses    map[frame.Kind]frame.Use
	keys    []string // that the query names
	grep    *Grep

	patience atomic.Int32 // the lines to examine before the source counts as having no envelope
	found    atomic.Bool  // a line was an envelope
	journal  atomic.Bool  // of that kind
	warned   atomic.Bool
	list     string // why the only record so far may be a list of records
}

// watchEnvelopes prepares r.envelopes, and examines the start of each log. The query examines
// the rest as it reads it.
func (r *run) watchEnvelopes() {
	uses, keys := map[frame.Kind]frame.Use{}, r.firstKeys()
	for _, kind := range [...]frame.Kind{frame.Docker, frame.Journald, frame.OTLP, frame.Logfmt, frame.Array} {
		if use := r.envelopeUse(kind, keys); use != 0 && r.Notify != nil {
			uses[kind] = use
		}
	}
	onlyText := len(uses) == 1 && uses[frame.Journald] == frame.UseText // the query reads what it needs
	r.envelopes = make([]*envelopeWatch, len(r.source.sources()))
	for _, in := range r.inputs {
		s := in.source
		if len(uses) == 0 || r.envelopes[in.member] != nil || cmp.Or(s.opts, &Options{}).Framing != "" {
			continue
		}
		w := &envelopeWatch{notices: r.notices, follows: r.Follow, source: s, uses: uses, keys: keys, grep: r.Grep}
		w.patience.Store(64)
		r.envelopes[in.member] = w
		if !onlyText && !s.streamed && private.Of(in.log).Location().Can(store.Segments) {
			w.probe(in)
		}
	}
}

// firstKeys returns the top-level keys and the functions that the query names.
func (q *Query) firstKeys() (keys []string) {
	for _, field := range q.frontEnd.reads {
		keys = append(keys, filter.FirstKey(field))
	}
	if q.Filter != nil {
		keys = append(keys, q.Filter.compiled.FirstKeys()...)
	}
	for _, key := range q.Sort {
		_, field := key.reading()
		keys = append(keys, filter.FirstKey(field))
	}
	if q.JQ != nil {
		keys = append(keys, q.JQ.program.Keys()...)
	}
	for _, pattern := range cmp.Or(q.Grep, &Grep{source: new(grepSource)}).source.patterns {
		// A pattern such as "n":1 cannot match the escaped text in an envelope.
		if strings.Contains(pattern, `"`) && !strings.Contains(pattern, `\"`) {
			keys = append(keys, regexp.MustCompile(`\w+`).FindString(pattern))
		} else if strings.ContainsFunc(pattern, func(c rune) bool { return c >= utf8.RuneSelf }) {
			keys = append(keys, pattern) // it may be escaped twice
		}
	}
	return append(keys, filter.FirstKey(q.Related), filter.FirstKey(q.Latest))
}

// envelopeUse returns what the query takes from the records in an envelope. A query that
// names a field of the envelope itself asks about the envelopes.
func (r *run) envelopeUse(kind frame.Kind, keys []string) (use frame.Use) {
	timed := r.timed() || r.Range.From.Kind == AtTime || r.Range.To.Kind == AtTime || slices.Contains(keys, timeKey)
	if timed && (r.Times.Field == "" || !kind.Owns(r.Times.Field)) {
		use |= frame.UseTime
	}
	counts := r.form.summarizes()
	for _, key := range keys {
		switch {
		case key == filter.LevelField:
			use |= frame.UseLevel
		case key == filter.SourceField:
			use |= frame.UseSource
		case key == "", key == timeKey:
		case kind.Owns(key):
			counts = false
		default:
			use |= frame.UseFields
		}
	}
	if kind == frame.Journald && (r.Grep != nil || slices.Contains(keys, journalMessageKey)) {
		use |= frame.UseText
	}
	if counts {
		use |= frame.UseCount
	}
	return use
}

// probe examines a log that the query may answer without reading: by a search, or by counting.
// It leaves errors to the query, which reports those that affect it.
func (w *envelopeWatch) probe(in *input) {
	opts := peekOptions()
	opts.SkipLarge = func(reader.Damage) error { return nil }
	log := in.log.View(in.ctx, opts)
	if !in.source.plain {
		if start, next, err := log.Bounds(in.ctx); err == nil && start < next {
			if record, err := log.GetInto(nil, start); err == nil {
				w.examine(record)
			}
		}
		return
	}
	// Only such a count would otherwise see no record, and it has to read the whole file anyway.
	r := in.run
	all := r.form.countOnly && r.everyRecord() && r.wholeRange() && !r.timed() && !in.indexed()
	first := true
	for lines, err := range log.Blocks(0, unlimited) {
		if err != nil {
			return
		}
		w.block(lines, first)
		if w.list == "" && !(all && w.found.Load() && w.patience.Load() > 0) {
			return
		}
		first = false
	}
	if !in.indexed() { // jlq has written or indexed it as lines
		w.end(in.source.format)
	}
}

// block examines the next block of a file or stream. w may be nil.
func (w *envelopeWatch) block(lines reader.Lines, first bool) {
	if w == nil {
		return
	}
	w.examine(lines.Data)
	w.list = ""
	switch {
	case !first || w.found.Load() || w.uses[frame.Array] == 0 || w.follows:
	case lines.Large != nil:
		w.list = "the input is one large value, which may hold an array of records"
	default:
		record, rest, _ := bytes.Cut(bytes.TrimSpace(lines.Data), newline)
		alone := len(rest) == 0
		switch key := frame.ListKey(record, alone); {
		case key == "" || slices.Contains(w.keys, key):
		case !alone:
			w.warn(frame.Array, fmt.Sprintf("each object around an array %.40q is read as a single record", key))
		default:
			w.list = fmt.Sprintf("the object around the array %.40q is read as a single record", key)
		}
	}
}

// end follows the last block. w may be nil.
func (w *envelopeWatch) end(f frame.Format) {
	if w != nil && w.list != "" && f.Maybe == frame.Auto {
		w.warn(frame.Array, w.list)
	}
}

// stored examines whole lines that the query has read, unless block has seen them. w may be nil.
func (w *envelopeWatch) stored(lines []byte) {
	if w != nil && !w.source.streamed {
		w.examine(lines)
	}
}

// examining reports whether further lines can cause a warning. w may be nil.
func (w *envelopeWatch) examining() bool { return w != nil && w.patience.Load() > 0 }

func (w *envelopeWatch) examine(lines []byte) {
	if w.patience.Load() <= 0 {
		return
	}
	if w.journal.Load() && w.uses[frame.Journald] == frame.UseText && !frame.MayEncodeMessage(lines) {
		return
	}
	for line := range bytes.Lines(lines) {
		switch kind, reason := frame.Examine(line, w.uses, otlp.IsBatch); {
		case kind == frame.Auto:
			if !w.found.Load() && w.patience.Add(-1) <= 0 {
				return
			}
		case w.uses[kind] == 0, kind == frame.Logfmt && reason == "":
			w.patience.Store(0)
			return
		case reason != "":
			w.warn(kind, reason)
			return
		case w.uses[kind]&frame.UseText != 0 && w.missesText(line):
			w.warn(kind, "a MESSAGE is an array, whose text is not read")
			return
		case !w.found.Load():
			w.found.Store(true)
			w.journal.Store(kind == frame.Journald)
		}
	}
}

// missesText reports whether the query needs text that a journal entry holds as an array.
func (w *envelopeWatch) missesText(entry []byte) bool {
	text := frame.EncodedMessage(entry)
	if text == nil {
		return false
	}
	if slices.Contains(w.keys, journalMessageKey) {
		return true
	}
	entry = bytes.TrimSpace(entry)
	decoded := jsonl.AppendQuoted(slices.Clip(entry), string(text))
	return w.grep.matcher.Selects(decoded) != w.grep.matcher.Selects(entry)
}

func (w *envelopeWatch) warn(kind frame.Kind, reason string) {
	w.patience.Store(0)
	if path := w.source.path; !w.warned.Swap(true) {
		doubt := &frame.AmbiguousError{Path: path, Maybe: kind, Reason: reason, Stored: !w.source.plain}
		w.notices.notify(warning(notice.New(notice.InputAmbiguous, path, doubt)))
	}
}
