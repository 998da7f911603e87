package query

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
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

// envelopeWatch looks for signs that the records of one source are wrapped in envelopes, such as
// Docker's or journald's. It warns once if a [Framing] that unwraps them could change the result, and
// reports a gap if they hide a field that selects or groups the records. Only one goroutine may call block and
// end. The other methods are safe for concurrent use.
type envelopeWatch struct {
	*envelopeConcerns
	report func(*reader.Notice) // receives the warning
	source *Source

	patience atomic.Int32 // the number of lines still to examine before the source counts as having no envelope
	found    atomic.Bool  // some line was an envelope
	journal  atomic.Bool  // the first envelope that was found is a journal entry
	warned   atomic.Bool
	failed   atomic.Bool // a gap was reported
	// list is a pending warning that the input is a single JSON value that may hold an array of records, or "". It is
	// dropped if a second block of lines follows.
	list      string
	listHides bool // that array has a field that selects or groups the records
}

// envelopeConcerns says in which ways envelopes could change the result of a query.
type envelopeConcerns struct {
	follows bool                     // the query has Follow
	uses    map[frame.Kind]frame.Use // for each kind of envelope, what the query would take from the records inside
	keys    []string                 // the top-level keys and the functions that the query names
	grep    *Grep

	deciding     []string                 // the result of [run.decidingKeys]
	decidingUses map[frame.Kind]frame.Use // the part of uses that comes from those keys

	// onlyText is set if the only possible warning is about the text of journald's messages. A query that uses that text
	// reads the records anyway, so it needs no probe in advance.
	onlyText bool
}

// watchEnvelopes prepares r.envelopes, which warn if records are wrapped in another format, such as Docker's. It
// examines the start of each open log now. The query examines the rest as it reads it.
func (r *run) watchEnvelopes() {
	uses, keys := map[frame.Kind]frame.Use{}, r.firstKeys()
	patternKeys := r.patternKeys()
	deciding := r.decidingKeys()
	decides := len(deciding) > 0
	heeded := r.Notify != nil || r.seeksGaps() && decides
	for _, kind := range [...]frame.Kind{frame.Docker, frame.Journald, frame.OTLP, frame.Logfmt, frame.Array} {
		if use := r.envelopeUse(kind, keys, patternKeys); use != 0 && heeded {
			uses[kind] = use
		}
	}
	r.envelopes = make([]*envelopeWatch, len(r.source.sources()))
	if len(uses) == 0 {
		return
	}
	r.concerns = &envelopeConcerns{
		follows: r.Follow, uses: uses, keys: slices.Concat(keys, patternKeys), grep: r.Grep,
		deciding: deciding, decidingUses: map[frame.Kind]frame.Use{},
		onlyText: len(uses) == 1 && uses[frame.Journald] == frame.UseText,
	}
	for _, kind := range [...]frame.Kind{frame.Docker, frame.Journald, frame.OTLP} {
		r.concerns.decidingUses[kind] = r.envelopeUse(kind, deciding, nil) & (frame.UseLevel | frame.UseFields)
	}
	r.watchInputs(r.inputs)
}

// mayHaveEnvelopes reports whether the query must look for envelopes in s, which is no union.
func (r *run) mayHaveEnvelopes(s *Source) bool {
	if r.concerns == nil {
		return false
	}
	if s.opts == nil || s.opts.Framing == "" {
		return true
	}
	ignored := !s.plain && frame.Kind(s.opts.Framing).Envelope() // A partition is never unwrapped.
	return ignored && len(r.concerns.deciding) > 0
}

// watchInputs sets the elements of r.envelopes for those of inputs that are open, and examines the start of their logs.
func (r *run) watchInputs(inputs []*input) {
	var probed []*input
	for _, in := range inputs {
		s := in.source
		if in.unopened() || r.envelopes[in.member] != nil || !r.mayHaveEnvelopes(s) {
			continue
		}
		r.envelopes[in.member] = r.newEnvelopeWatch(s)
		if !r.concerns.onlyText && !s.streamed && private.Of(in.log).Location().Can(store.Segments) {
			probed = append(probed, in)
		}
	}
	// The probes run in parallel, but their warnings follow the order of the logs.
	warnings := make([]*reader.Notice, len(probed))
	probe := func(i int) { warnings[i] = r.envelopes[probed[i].member].probe(probed[i]) }
	for i := range inorder.Ahead(min(r.Workers, vfs.Workers()), len(probed), probe) {
		if warnings[i] != nil {
			r.notices.notify(warning(warnings[i]))
		}
	}
}

func (r *run) newEnvelopeWatch(s *Source) *envelopeWatch {
	w := &envelopeWatch{envelopeConcerns: r.concerns, source: s}
	w.report = func(n *reader.Notice) { r.notices.notify(warning(n)) }
	w.patience.Store(64)
	return w
}

// examineWhole returns the warnings about envelopes in lines, which are all those of a small file.
func (in *input) examineWhole(lines reader.Lines) (doubts warnings) {
	r := in.run
	if !r.mayHaveEnvelopes(in.source) || r.concerns.onlyText && !frame.MayBeJournal(lines.Data) {
		return nil
	}
	w := r.newEnvelopeWatch(in.source)
	w.report = func(n *reader.Notice) { doubts = append(doubts, n) }
	w.block(lines, true)
	w.end(in.source.format)
	return doubts
}

// decidingKeys returns the top-level keys by which the query selects or groups records, and level() if it uses that.
// If a wrapper hides one of them, the result is wrong. Other keys only affect how a result is shown.
func (r *run) decidingKeys() []string {
	keys := []string{filter.FirstKey(r.Related), filter.FirstKey(r.Latest)}
	if r.Filter != nil {
		keys = append(keys, r.Filter.compiled.FirstKeys()...)
	}
	if r.form.summarizes() {
		for _, field := range r.frontEnd.reads {
			keys = append(keys, filter.FirstKey(field))
		}
	}
	return slices.DeleteFunc(keys, func(key string) bool {
		return key == "" || key == "." || strings.HasSuffix(key, "()") && key != filter.LevelField
	})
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
	return append(keys, filter.FirstKey(q.Related), filter.FirstKey(q.Latest))
}

// patternKeys returns the first word of each pattern that has a quote. Such a pattern, as in "n":1, presumably names a key.
func (q *Query) patternKeys() (keys []string) {
	for _, pattern := range cmp.Or(q.Grep, &Grep{}).source.patterns {
		if strings.Contains(pattern, `"`) && !strings.Contains(pattern, `\"`) {
			keys = append(keys, regexp.MustCompile(`\w+`).FindString(pattern))
		}
	}
	return keys
}

// envelopeUse returns what the query would take from the records inside an envelope of the given kind, such as Docker's
// JSON wrapper around each line. keys are the top-level JSON keys that the query names, and patternKeys are those
// of its patterns. If one of them is a key of the envelope itself, the user presumably means to count envelopes, so the
// result omits UseCount.
func (r *run) envelopeUse(kind frame.Kind, keys, patternKeys []string) (use frame.Use) {
	timed := r.timed() || r.Range.From.Kind == AtTime || slices.Contains(keys, timeKey)
	if name := r.Times.Field; timed && (name == "" || !kind.Owns(name)) {
		use |= frame.UseTime
	}
	counts := r.form.summarizes() || r.frontEnd.verifies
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
	searchable := kind == frame.Docker || kind == frame.Journald // Their records are JSON in a string, which a search decodes.
	for _, key := range patternKeys {
		if kind.Owns(key) {
			counts = false
		} else if key != "" && !searchable {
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

// probe examines the start of a log for envelopes, such as Docker's wrapper around each line. It runs in advance,
// because a query that searches or counts may read none of the log's records. It ignores errors, since the query
// reports those that affect it. It returns the warning, or nil, instead of reporting it. No other method may run
// meanwhile.
func (w *envelopeWatch) probe(in *input) (doubt *reader.Notice) {
	report := w.report
	defer func() { w.report = report }()
	w.report = func(n *reader.Notice) { doubt = n }
	opts := peekOptions()
	opts.SkipLarge = func(reader.Damage) error { return nil }
	log := in.log.View(in.ctx, opts)
	if !in.source.plain {
		// The cached start costs no I/O, but a trim may have passed it. An envelope therefore counts only at the present start.
		if record, err := log.GetInto(nil, private.Of(log).KnownStart()); err == nil {
			if kind, _ := frame.Examine(record, w.uses, otlp.IsBatch); kind == frame.Auto {
				w.examine(record)
				return nil
			}
		}
		if start, next, err := log.Bounds(in.ctx); err == nil && start < next {
			if record, err := log.GetInto(nil, start); err == nil {
				w.examine(record)
			}
		}
		return doubt
	}
	// If the function all returns true, the probe continues past the first block. An unfiltered count examines no record
	// itself. Without an index it reads the whole file anyway, so probing all of the file adds little time.
	r := in.run
	all := sync.OnceValue(func() bool {
		return (r.form.countOnly || r.frontEnd.verifies) && r.everyRecord() && r.wholeRange() && !r.timed() && !in.indexed()
	})
	first := true
	for lines, err := range log.Blocks(0, unlimited) {
		if err != nil {
			return doubt
		}
		w.block(lines, first)
		if w.list == "" && !(w.found.Load() && w.patience.Load() > 0 && all()) {
			return doubt
		}
		first = false
	}
	// w.end warns of a single record that may be a list. An indexed file is known to have one record on each line.
	if !in.indexed() {
		w.end(in.source.format)
	}
	return doubt
}

// block examines the next block of a file or stream for records that are wrapped in another format or in an array.
// first is set for its first block. w may be nil.
func (w *envelopeWatch) block(lines reader.Lines, first bool) {
	if w == nil {
		return
	}
	w.examine(lines.Data)
	w.list, w.listHides = "", false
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
			w.warn(frame.Array, fmt.Sprintf("each object around an array %.40q is read as a single record", key), w.hidesInList(record))
		default:
			w.list = fmt.Sprintf("the object around the array %.40q is read as a single record", key)
			w.listHides = w.hidesInList(record)
		}
	}
}

// end is called after the last block of the input. If the input was a single JSON value that may hold an array of
// records, end warns of that, unless format detection has already suggested another framing in f.Maybe. w may be nil.
func (w *envelopeWatch) end(f frame.Format) {
	if w != nil && w.list != "" && f.Maybe == frame.Auto {
		w.warn(frame.Array, w.list, w.listHides)
	}
}

// stored examines whole lines that the query has read from a log, for records that are wrapped in another format. It
// ignores those of a stream, which are examined as they are decoded. w may be nil.
func (w *envelopeWatch) stored(lines []byte) {
	if w != nil && !w.source.streamed {
		w.examine(lines)
	}
}

// examining reports whether w still examines lines, and so may yet warn that the records are wrapped in another format.
// w may be nil.
func (w *envelopeWatch) examining() bool { return w != nil && w.patience.Load() > 0 }

// examine looks in whole lines for envelopes, such as Docker's wrapper around each record, until it has warned or has
// seen enough lines.
func (w *envelopeWatch) examine(lines []byte) {
	if w.patience.Load() <= 0 {
		return
	}
	if w.journal.Load() && w.uses[frame.Journald] == frame.UseText && !frame.MayEncodeMessage(lines) {
		return
	}
	if !w.found.Load() {
		var plain int
		lines, plain = frame.SkipPlain(lines, int(w.patience.Load()))
		if w.patience.Add(int32(-plain)) <= 0 {
			return
		}
	}
	for line := range bytes.Lines(lines) {
		switch kind, reason := frame.Examine(line, w.uses, otlp.IsBatch); {
		case kind == frame.Auto:
			if !w.found.Load() {
				w.patience.Add(-1)
			}
		case w.uses[kind] == 0, kind == frame.Logfmt && reason == "":
			w.patience.Store(0)
		case reason != "":
			w.found.Store(true)
			w.warn(kind, reason, w.hidesInEnvelope(kind, line))
		case w.uses[kind]&frame.UseText != 0 && w.missesText(line):
			w.warn(kind, "a MESSAGE is an array, whose text is not read", false)
		case !w.found.Load():
			w.found.Store(true)
			w.journal.Store(kind == frame.Journald)
		}
		if w.patience.Load() <= 0 {
			return
		}
	}
}

// missesText reports whether the query would miss text because an entry of journald stores its message as
// an array of bytes.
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

// hidesInEnvelope reports whether line, an envelope of the given kind, keeps a deciding key from the query.
func (w *envelopeWatch) hidesInEnvelope(kind frame.Kind, line []byte) bool {
	if _, reason := frame.Examine(line, w.decidingUses, otlp.IsBatch); reason == "" {
		return false
	}
	record := frame.Unwrap(kind, line)
	if record == nil { // A batch or a part of a split message may have any field.
		return true
	}
	return slices.ContainsFunc(w.deciding, func(key string) bool {
		if key == filter.LevelField {
			return jsonl.Detect(record).Level != 0
		}
		return !kind.Owns(key) && bytes.Contains(record, []byte(key))
	})
}

// hidesInList reports whether a deciding key occurs only below the top level of object, which holds an array of records.
func (w *envelopeWatch) hidesInList(object []byte) bool {
	if len(w.deciding) == 0 {
		return false
	}
	var own []string
	hasLevels := false
	jsonl.Members(jsonl.SkipBOM(object), func(key, value []byte) {
		own = append(own, string(key))
		if !bytes.HasPrefix(value, []byte("[")) {
			return
		}
		for element := range jsonl.Elements(value) {
			hasLevels = hasLevels || jsonl.Detect(element).Level != 0
		}
	})
	return slices.ContainsFunc(w.deciding, func(key string) bool {
		if key == filter.LevelField {
			return hasLevels
		}
		return !slices.Contains(own, key) && bytes.Contains(object, []byte(key))
	})
}

// warn reports envelopes of the given kind. hides says that they keep a deciding key from the query, which is a gap.
// Otherwise the watch goes on for as long as a later line could do so.
func (w *envelopeWatch) warn(kind frame.Kind, reason string, hides bool) {
	if hides || w.decidingUses[kind] == 0 {
		w.patience.Store(0)
	}
	code, reported := notice.InputAmbiguous, &w.warned
	if hides {
		code, reported = notice.RecordsWrapped, &w.failed
	}
	if path := w.source.path; !reported.Swap(true) {
		doubt := &frame.AmbiguousError{Path: path, Maybe: kind, Reason: reason, Stored: !w.source.plain}
		w.report(notice.New(code, path, doubt))
	}
}
