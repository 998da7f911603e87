package render

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// Events shows the events of one query on stderr. It is safe for concurrent use.
type Events struct {
	console *ui.Console
	path    string
	bar     *ui.Progress

	mu             sync.Mutex
	scanned, total int64
	failed         int
	following      bool
	suggested      bool        // a message has already suggested the --input flag
	timer          *time.Timer // prints the summary of skipped records early, because a pipe may never end
	skipped        []*skipped
}

// NewEvents starts a progress bar for reading the log at path. size returns the bytes
// to read, or -1; it is called only if the bar is shown. If the query prints results as
// it goes, and not to a file, the bar ends at the first result, because both may reach
// the same screen. If size is nil, there is no bar. The caller must call Finish.
func NewEvents(c *ui.Console, path string, size func() int64, streaming bool) *Events {
	e := &Events{console: c, path: path}
	if size != nil {
		e.bar = c.Progress("read " + path)
	}
	if e.bar != nil {
		e.total = size()
		if !streaming || !c.Out.IsFile() {
			c.Out.BeforeWrite(e.bar.Finish)
		}
	}
	return e
}

var skipReasons = map[query.EventKind]string{
	query.Damaged:  "damaged",
	query.TooLarge: "larger than --max-record allows",
	query.Missing:  "missing",
	query.Blank:    "blank",
	query.Invalid:  "not JSON",
}

// Notify handles one event. Skipped records are summarized by Finish, or at once
// while a log is followed.
func (e *Events) Notify(event query.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch event.Kind {
	case query.Scanned:
		const step = 1 << 20
		e.scanned += event.Bytes
		if e.scanned%step < event.Bytes {
			e.bar.Set(e.scanned, e.total)
		}
	case query.Following:
		e.following = true
		e.flush()
	case query.Warning:
		if _, ok := errors.AsType[*frame.AmbiguousError](event.Err); ok {
			e.suggested = true
		}
		e.console.Warn(event.Notice())
	case query.Trimmed:
		e.console.Notices.Add(event.Notice())
		next := event.ID.Offset + event.Records
		e.console.Report("%s: offsets %d to %d were trimmed before they were read; continuing at offset %d", event.Path, event.ID.Offset, next-1, next)
	case query.Explained:
		e.console.Report("%s: %v", event.Path, event.Err)
	case query.JQMessage:
		e.console.Report("%s: %s: %v", event.Path, RecordName(event.ID), event.Err)
	case query.JQFailed:
		e.failed++
		if e.failed <= maxReports {
			e.console.Notices.Add(event.Notice())
			e.console.Report("%s: %s: jq: %v", event.Path, RecordName(event.ID), event.Err)
		}
	default:
		i := slices.IndexFunc(e.skipped, func(s *skipped) bool { return s.Kind == event.Kind && s.Path == event.Path })
		if i < 0 {
			e.console.Notices.Add(event.Notice()) // it stands for all records of the summary
			i, e.skipped = len(e.skipped), append(e.skipped, &skipped{Event: event})
		}
		e.skipped[i].add(event)
		if e.following {
			e.flush()
		} else if out := e.console.Out; e.timer == nil && out.Terminal && out.Following() {
			e.timer = time.AfterFunc(2*time.Second, func() { // the pipe may never end
				e.mu.Lock()
				defer e.mu.Unlock()
				e.flush()
			})
		}
	}
}

// Finish removes the progress bar and prints the summaries.
func (e *Events) Finish() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.flush()
	if e.failed > maxReports {
		e.console.Report("%s: jq failed on %s", e.path, ui.Records(e.failed))
	}
}

func (e *Events) flush() {
	e.bar.Finish()
	slices.SortStableFunc(e.skipped, func(a, b *skipped) int { return cmp.Or(a.ID.Partition-b.ID.Partition, cmp.Compare(a.Kind, b.Kind)) })
	for _, s := range e.skipped {
		if s.Kind == query.TooLarge && s.ID.Offset == reader.UnknownOffset {
			e.console.Report("%v", s.Err) // it has the byte position
		}
		e.console.Report("%s: %s", s.Path, s.summary())
		if errors.Is(s.Err, partition.ErrChecksum) {
			e.console.Hint("the cause is a checksum mismatch; " + ui.RepairHint(s.Path))
		} else if errors.Is(s.Err, segment.ErrStaleIndex) {
			e.console.Hint(s.Err.Error())
		}
		if len(s.inputs) > 0 && !e.suggested && s.ID.Topic == "" {
			var inputs []notice.Remedy
			for _, kind := range s.inputs {
				inputs = append(inputs, notice.Option("input", kind))
			}
			e.console.Hint(e.console.Terms.Advice(notice.Remedyf("%s may read such records (see 'jlq help input')", notice.Join(inputs, " or "))))
			e.suggested = true
		}
	}
	if e.timer != nil {
		e.timer.Stop()
	}
	e.bar, e.skipped, e.timer = nil, nil, nil
}

// skipped sums up the records of one log that were skipped for one reason.
type skipped struct {
	query.Event // the event of the first skipped record

	records  uint64
	bytes    int64
	runs     []reader.Span
	moreRuns int
	causes   []string // the first distinct syntax errors
	inputs   []string // the values of the --input flag that would make some of the records readable
}

func (s *skipped) add(e query.Event) {
	const maxRuns, maxCauses = 5, 3
	if cause := jsonl.Cause(e.Err); cause != "" && len(s.causes) < maxCauses && !slices.Contains(s.causes, cause) {
		s.causes = append(s.causes, cause)
	}
	if kind := jsonl.SuggestInput(e.Err); kind != "" && !slices.Contains(s.inputs, kind) {
		s.inputs = append(s.inputs, kind)
	}
	s.records += e.Records
	s.bytes += e.Bytes
	run, last := reader.Span{From: e.ID.Offset, To: e.ID.Offset + e.Records}, len(s.runs)-1
	switch {
	case run.To < run.From: // the offset is unknown
	case last >= 0 && s.moreRuns == 0 && (s.runs[last].To == run.From || s.runs[last].From == run.To):
		s.runs[last] = reader.Span{From: min(run.From, s.runs[last].From), To: max(run.To, s.runs[last].To)}
	case len(s.runs) == maxRuns:
		s.moreRuns++
	default:
		s.runs = append(s.runs, run)
	}
}

// summary returns "skipped 3 records (offsets 5 to 7, 1024 bytes) that are damaged".
func (s *skipped) summary() string {
	verb := "are"
	if s.records == 1 {
		verb = "is"
	}
	var details []string
	if len(s.runs) > 0 {
		slices.SortFunc(s.runs, func(a, b reader.Span) int { return cmp.Compare(a.From, b.From) })
		details = append(details, human.Offsets(s.records, s.runs))
	}
	if s.moreRuns > 0 {
		details = append(details, "and "+ui.Count(s.moreRuns, "more range"))
	}
	if s.bytes > 0 {
		details = append(details, ui.Count(s.bytes, "byte"))
	}
	what := ui.Records(s.records)
	if details != nil {
		what += " (" + strings.Join(details, ", ") + ")"
	}
	text := fmt.Sprintf("skipped %s that %s %s", what, verb, skipReasons[s.Kind])
	if len(s.causes) > 0 {
		text += ": " + strings.Join(s.causes, "; ")
	}
	return text
}
