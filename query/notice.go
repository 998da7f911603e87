package query

import (
	"cmp"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// Event reports progress, or a problem that does not stop the query; see [Event.Notice].
type Event struct {
	Kind    EventKind
	Path    string   // the partition or file; empty for Scanned and Following
	ID      topic.ID // the first affected record; its Offset may be reader.UnknownOffset
	Records uint64   // the number of consecutive records affected
	Bytes   int64    // their size, or 0 if it is unknown
	Err     error    // the cause or message
}

// EventKind classifies an [Event]. Later versions may add kinds.
type EventKind uint8

// The kinds of event. Damaged through Invalid report skipped records.
const (
	Scanned   EventKind = iota // the query has read Event.Bytes more bytes
	Following                  // the query has found its start and now follows the log
	Warning                    // a problem that skips no particular record; Err is a *reader.Notice
	Trimmed                    // retention removed records before a following query read them
	Damaged                    // records are corrupt or do not match the index
	TooLarge                   // a record exceeds Options.MaxRecordBytes
	Missing                    // the segment that holds the records is missing
	Blank                      // a line is blank, and Query.OnBad is Skip
	Invalid                    // a line is not valid JSON
	JQFailed                   // the JQ program failed on a record
	JQMessage                  // the JQ program called debug or stderr
	Explained                  // with Query.Explain, Err is one line of the plan, for people to read
)

// eventCodes gives the notice code for each kind of event that is a problem, apart from Warning.
var eventCodes = map[EventKind]notice.Code{
	Trimmed:  notice.RecordsTrimmed,
	Damaged:  notice.RecordsDamaged,
	TooLarge: notice.RecordTooLarge,
	Missing:  notice.SegmentMissing,
	Blank:    notice.BlankLine,
	Invalid:  notice.RecordInvalid,
	JQFailed: notice.JQFailed,
}

// Notice returns the problem that e reports, with its stable code and whether it affects the
// result. It returns nil if e reports no problem, as with [Scanned] or [Explained].
func (e Event) Notice() *reader.Notice {
	if n, ok := e.Err.(*reader.Notice); ok {
		return n
	}
	code, ok := eventCodes[e.Kind]
	if !ok {
		return nil
	}
	n := notice.New(code, e.Path, e.Err)
	if e.Err == nil || !strings.HasPrefix(e.Err.Error(), e.Path) {
		n.Err = &RecordError{Path: e.Path, ID: e.ID, Err: e.Err}
	}
	if e.ID.Offset != reader.UnknownOffset {
		n.From, n.To = e.ID.Offset, e.ID.Offset+e.Records
	}
	return n
}

// notifier delivers the events of one run to Query.Notify. It drops repeated problems, and counts
// the records that were skipped or failed. Its methods are safe for concurrent use.
type notifier struct {
	callback  func(Event)     // Query.Notify; may be nil
	source    *Source         // supplies the paths in events
	timeField jsonl.TimeField // Query.Times.Field, which warnings about timestamps name

	// unheard is set if the caller takes no events. Damage is then reported to each log's own
	// logger, and checks that could only produce a warning are left out.
	unheard bool

	gaps        notice.Gaps // makes the query fail at its end
	acceptsLoss bool        // gaps does not receive the notices of records that no longer exist

	// The run sets afterPass and mergeDoubts without a lock, before the goroutines that read them start.
	rereads   bool        // the query reads its logs in several passes, which can meet the same damage
	afterPass bool        // an earlier pass has already reported every invalid, blank or oversized line
	quiet     atomic.Bool // skipped records are not reported, because another read of them does that
	withheld  atomic.Bool // quiet has kept a report back

	seen        notice.Collector       // the problems that were reported
	cursorStart atomic.Pointer[string] // where Query.Cursor started; nil without one, and once that was reported
	// timesReported is the set of the warnings about timestamps that were sent. Its keys are of type timeWarning.
	timesReported sync.Map
	mergeDoubts   []timesearch.Doubt // for each source in a merge by time, the unusable timestamps in its first records

	mu      sync.Mutex // serializes the calls of callback, and the changes of skipped and failed
	skipped uint64     // becomes Stats.Skipped
	failed  uint64     // becomes Stats.Failed
}

// notify counts e and passes it to the caller, unless it repeats an earlier event.
func (n *notifier) notify(e Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.repeats(e):
		return
	case e.Kind >= Damaged && e.Kind <= Invalid:
		if n.quiet.Load() {
			n.withheld.Store(true)
			return
		}
		n.skipped += e.Records
	case e.Kind == JQFailed:
		n.failed++
	case e.Kind == Warning, e.Kind == Trimmed:
		if problem := e.Notice(); !n.acceptsLoss || !notice.IsLoss(problem.Code) {
			n.gaps.Add(problem)
		}
	}
	if n.callback != nil {
		if e.Path == "" && e.Kind != Scanned && e.Kind != Following {
			e.Path = n.source.pathOf(e.ID)
		}
		n.callback(e)
	}
}

// repeats reports whether the problem of e was reported before, and remembers it if not. Repeats arise in particular
// when a query reads its logs in several passes.
func (n *notifier) repeats(e Event) bool {
	switch e.Kind {
	case Warning:
		return !n.seen.Add(e.Notice())
	case TooLarge, Blank, Invalid: // The first pass has reported every such line, so any in a later pass is a repeat.
		return n.afterPass
	case Damaged, Missing: // The first pass may have skipped these records by the search index, so check each one.
		return n.rereads && !n.seen.Add(e.Notice())
	}
	return false
}

// warn sends a Warning event about the log at path. The message is the path followed by the formatted text.
func (n *notifier) warn(code notice.Code, path, layout string, args ...any) {
	n.notify(warning(notice.Newf(code, path, layout, args...)))
}

// notifyTrimmed reports that retention removed records of the partition id before they were read.
func (n *notifier) notifyTrimmed(path string, id topic.ID, gone *partition.RangeError) {
	id.Offset = gone.Offset
	n.notify(Event{Kind: Trimmed, Path: path, ID: id, Records: gone.Start - gone.Offset, Err: gone})
}

// forReader returns a callback that turns the notices of the reader of one log into Warning events. If the caller takes
// no events, it passes them to log's own callback or logger, and only the gaps also become events.
func (n *notifier) forReader(log *reader.Log, path string, id topic.ID) func(*reader.Notice) {
	return func(problem *reader.Notice) {
		if n.unheard {
			private.Of(log).Notify(problem)
		}
		if !n.unheard || notice.IsGap(problem.Code) {
			n.notify(Event{Kind: Warning, Path: path, ID: id, Err: problem})
		}
	}
}

// warning returns a Warning event for n, without a record ID.
func warning(n *reader.Notice) Event { return Event{Kind: Warning, Path: n.Log, Err: n} }

// warn sends a Warning event about this input. The text of err must start with the input's path.
func (in *input) warn(code notice.Code, err error) { in.notify(notice.New(code, in.path, err)) }

// notify sends n as a Warning event about this input.
func (in *input) notify(n *reader.Notice) {
	in.run.notices.notify(Event{Kind: Warning, Path: in.path, ID: in.id, Err: n})
}

// reportFraming warns if the detected format f may not be the one that the caller expects.
func (in *input) reportFraming(f frame.Format) {
	for _, text := range f.Warnings() {
		in.run.notices.warn(notice.InputAmbiguous, in.path, "%s", text)
	}
	switch opts := in.source.opts; {
	case f.Maybe == frame.Array && (in.run.timed() || len(in.run.decidingKeys()) > 0):
		in.warn(notice.RecordsWrapped, &frame.AmbiguousError{Path: in.path, Maybe: f.Maybe})
	case f.Maybe != frame.Auto && !(f.Maybe == frame.Prefixed && opts.KeepPrefixes):
		in.warn(notice.InputAmbiguous, &frame.AmbiguousError{Path: in.path, Maybe: f.Maybe})
	case !in.source.origins.empty() && !in.source.searched && in.run.Grep != nil && opts.Framing == "":
		// The temporary copy is older than the query, and has no prefixes in which to look for a missed match.
		in.run.notices.warn(notice.InputAmbiguous, in.path, "line prefixes were removed before the search; to select a service, use source() in a filter, or run a plain text search first and pipe its output")
	}
}

// pointNotices returns a callback that passes each distinct notice of the reader to notify, as a
// Warning event. [Source.Get] uses it because setting up a whole query for its notifier would take longer than the read.
func (s *Source) pointNotices(notify func(Event)) func(*reader.Notice) {
	var mu sync.Mutex // A search by time calls back from several workers.
	var notices notice.Collector
	return func(n *reader.Notice) {
		mu.Lock()
		defer mu.Unlock()
		if notices.Add(n) {
			notify(Event{Kind: Warning, Path: s.path, ID: s.log.ID, Err: n})
		}
	}
}

// notifyLog passes a notice to the callback or logger of the log that it is about.
func (s *Source) notifyLog(n *reader.Notice) error {
	inputs, err := s.Inputs()
	for _, in := range inputs {
		if in.Path == n.Log && in.Log != nil {
			private.Of(in.Log).Notify(n)
		}
	}
	return err
}

// mismatchPolicy returns how the query treats records that do not match their checksum. The zero value
// leaves that to the log's own option.
func (q *Query) mismatchPolicy() reader.MismatchPolicy {
	switch q.OnBad {
	case Fail:
		return cmp.Or(q.frontEnd.onMismatch, reader.MismatchFail)
	case Skip:
		// Salvage keeps the intact records of a block that fails its checksum.
		return cmp.Or(q.frontEnd.onMismatch, reader.MismatchSalvage)
	}
	return q.frontEnd.onMismatch
}

// peekOptions returns the options for an auxiliary read, whose records do not become results. Such a
// read is silent, because the query itself reports any damage that affects it.
func peekOptions() reader.ViewOptions {
	return reader.ViewOptions{OnMismatch: reader.MismatchIgnore, Notify: func(*reader.Notice) {}}
}

// peekQuery returns a query that samples the first n records of a source, and silently skips bad ones.
func peekQuery(n uint64) *Query {
	return &Query{Take: First(n), OnBad: Skip, Notify: func(Event) {}, frontEnd: frontEndOptions{onMismatch: reader.MismatchIgnore}}
}
