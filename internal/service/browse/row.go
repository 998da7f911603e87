package browse

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// rowBytes is about the most that a row keeps of its record.
const rowBytes = 16 << 10

// row is one entry of the record list: a record, or a gap of records that cannot be read. Once a row has been
// added to the list, only the goroutine that owns the model may use it.
type row struct {
	paging.Item // its Data is shortened if the record is large

	size    int  // the length of the whole record, in bytes
	valid   bool // the record is JSON; Data then has no byte order mark or surrounding space
	suspect bool // the record is in a block that does not match its checksum, so it may be wrong
	time    time.Time
	level   jsonl.Level
	logLike bool // the record looks like a log event: it has a level, or a time and a message

	nested  bool             // a summary shows the record better than its fields do
	find    recordfmt.Finder // finds the text for which the filter has selected the record; may be nil
	summary string           // set only if Data is shortened, which may remove what a summary shows
}

func (r *row) log() paging.Log { return paging.LogOf(&r.Record) }

// shown returns the record without its color codes.
func (r *row) shown() []byte { return grep.DropColors(nil, r.Data) }

// edge returns the point on one side of r.
func (r *row) edge(s side) paging.Point {
	if s == after {
		return r.To
	}
	return r.From
}

// name returns the record's ID or offset.
func (r *row) name() string {
	switch {
	case !r.From.Counted():
		return "…"
	case r.ID.Topic != "":
		return r.ID.String()
	}
	return ui.Int(r.ID.Offset)
}

// problem returns a short label if the record is not what it should be, or else "".
func (r *row) problem() string {
	switch {
	case r.Gap != nil:
		what := map[query.EventKind]string{query.Damaged: "damaged", query.Missing: "missing", query.TooLarge: "oversized", query.Trimmed: "trimmed"}
		return ui.Count(max(1, r.To.Offset-r.From.Offset), what[r.Gap.Kind]+" record")
	case r.suspect:
		return "bad checksum"
	case r.Erased:
		return "erased"
	case jsonl.IsBlank(r.Data):
		return "blank"
	case !r.valid:
		return "not JSON"
	}
	return ""
}

func trimmedRow(log paging.Log, id topic.ID, from, to paging.Point) *row {
	id.Offset = from.Offset
	gap := &query.Event{Kind: query.Trimmed, Err: errors.New("removed by retention while the log was open")}
	return &row{Item: paging.Item{Record: query.Record{ID: id, Source: log.Source}, From: from, To: to, Gap: gap}}
}

// rowMaker turns the items of a task's query into rows.
type rowMaker struct {
	timeField jsonl.TimeField
	room      summaryRoom
	find      recordfmt.Finder

	mu      sync.Mutex
	suspect map[paging.Log][]*notice.Notice
}

// newRowMaker must be called before t.query is copied or narrowed.
func (t *task) newRowMaker() *rowMaker {
	rm := &rowMaker{timeField: timesearch.Range(t.query.Times).TimeField(), room: t.room, suspect: map[paging.Log][]*notice.Notice{}}
	if t.query.Grep != nil {
		rm.find = t.query.Grep.Find
	}
	t.query.Notify = func(e query.Event) {
		if n, ok := e.Err.(*notice.Notice); ok && n.Code == notice.ChecksumMismatch {
			if log, ok := t.snap.LogOfEvent(e); ok {
				rm.mu.Lock()
				rm.suspect[log] = append(rm.suspect[log], n)
				rm.mu.Unlock()
			}
		}
		t.notify(e)
	}
	return rm
}

func (rm *rowMaker) make(item *paging.Item) *row {
	r := &row{Item: *item, size: len(item.Data)}
	rm.mu.Lock()
	r.suspect = slices.ContainsFunc(rm.suspect[r.log()], func(n *notice.Notice) bool { return n.From <= r.ID.Offset && r.ID.Offset < n.To })
	rm.mu.Unlock()
	r.time, _ = (*jsonl.Origin)(&r.Origin).TimeOf(item.Data, rm.timeField)
	value := jsonValue(item.Data)
	r.valid = value != nil
	if !r.valid {
		r.Data = bytes.Clone(item.Data[:min(r.size, rowBytes)])
		return r
	}
	entry := jsonl.Detect(value)
	r.Data, r.level = abridge(nil, value, rowBytes), entry.Level
	r.logLike = r.level != 0 || entry.Message != nil && !r.time.IsZero()
	r.nested, r.find = !r.logLike && paging.NeedsSummary(value), rm.find
	if r.size > rowBytes {
		r.summary = summarize(value, rm.room.beside(r.time), rm.find)
	}
	return r
}

// jsonValue returns the value in a line, or nil if the line is not JSON.
func jsonValue(line []byte) []byte {
	line = jsonl.SkipBOM(line)
	if jsonl.CheckText(line) != nil {
		return nil
	}
	return bytes.TrimSpace(line)
}

// withRecord passes the selected row and its whole record to use, in the background.
func (m *Model) withRecord(use func(r *row, record []byte) Update) {
	selected, _ := m.window.selected()
	if selected == nil {
		return
	}
	r := *selected
	m.window.pending = 0
	m.start(jobDetail, "reading", func(t *task) (Update, error) {
		switch {
		case r.Gap != nil:
			return nil, r.Gap.Err
		case r.size <= rowBytes:
			return use(&r, r.Data), nil
		}
		var record []byte
		request := paging.Request{At: paging.Place{r.log(): r.From}, Limit: 1}
		request.Query = query.Query{Range: t.query.Range, Order: query.ByPartition, Notify: t.notify}
		private.Of(&request.Query).SetInteractive()
		_, err := t.snap.Only(r.log()).Read(t.ctx, request, func(item *paging.Item) bool {
			if len(item.Data) == r.size && (item.From == r.From || !r.From.Counted()) {
				record = bytes.Clone(item.Data)
			}
			return false
		})
		if record == nil {
			return nil, cmp.Or(err, errors.New("the record is no longer in the log"))
		}
		return use(&r, record), nil
	})
}
