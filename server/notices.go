package server

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"unicode/utf16"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// shownNotices is how many notices of one kind a response lists. A live tail sends all.
const shownNotices = 10

// notes is the part of a response that describes the problems of its read.
type notes struct {
	Skipped  uint64      `json:"skipped,omitempty"`
	Warnings []string    `json:"warnings,omitempty"` // the message of each notice
	Notices  []apiNotice `json:"notices,omitempty"`
}

func (n *notes) add(a apiNotice) {
	n.Notices = append(n.Notices, a)
	n.Warnings = append(n.Warnings, a.Message)
}

// apiNotice is a notice as a client sees it.
type apiNotice struct {
	Code          notice.Code `json:"code"`
	Message       string      `json:"message"`
	AffectsResult bool        `json:"affects_result"`
	Log           string      `json:"log,omitempty"`
	Records       *recordSpan `json:"records,omitempty"`
	Omitted       int         `json:"omitted,omitempty"` // if not 0, this entry summarizes that many notices that are not listed
}

// recordSpan is the offsets [From, To) of a partition.
type recordSpan struct {
	Partition int    `json:"partition"`
	From      uint64 `json:"from"`
	To        uint64 `json:"to"`
}

// findings collects the notices and skipped records of one request about one log. It is safe for concurrent
// use.
type findings struct {
	log       string // the name of the log
	paths     spellings
	collector notice.Collector
	gaps      notice.Gaps // without the records that no longer exist

	mu      sync.Mutex
	listed  notes
	changed []recordSpan // every range of records with a checksum mismatch, even if its notice is not listed; sorted
}

// begin names the log, and adds what was found when it was opened. It precedes the queries. It fails if that
// includes a gap, such as a rotated file that cannot be read, unless onBad accepts it.
func (f *findings) begin(l *openLog, onBad query.BadPolicy) error {
	f.log, f.paths = l.name, l.paths
	for _, e := range l.set.warnings {
		f.add(e)
	}
	return f.refuseGaps(onBad)
}

// refuseGaps fails if a gap was found, unless onBad accepts it. Records that no longer exist do not count, because a
// client that reads on from a position could otherwise never pass them.
func (f *findings) refuseGaps(onBad query.BadPolicy) error {
	if gap := f.gaps.Cause(); gap != nil && onBad != query.Skip {
		return gapFailure(gap)
	}
	return nil
}

// gapFailure returns the response to a read whose result has a gap.
func gapFailure(gap *notice.Notice) *apiError {
	status := http.StatusUnprocessableEntity
	if notice.IsLoss(gap.Code) {
		status = http.StatusGone
	}
	text := eventText(query.Event{Kind: query.Warning, Path: gap.Log, Err: gap}, notice.Remedy{})
	e := failure(status, "%s; pass on_bad=skip to accept such a result", text)
	e.Reason = string(gap.Code)
	return e
}

// add is the Query.Notify of a request that has one response.
func (f *findings) add(e query.Event) {
	n := e.Notice()
	if n == nil {
		return
	}
	f.markChanged(e)
	if !notice.IsLoss(n.Code) {
		f.gaps.Add(n)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.Kind >= query.Damaged && e.Kind <= query.Invalid {
		f.listed.Skipped += e.Records
	}
	if f.collector.AddUpTo(n, shownNotices) {
		f.listed.add(newAPINotice(f.log, f.paths, e))
	}
}

// ofGroup returns a group.Options.Notify for a request about l. It omits the offsets, which
// belong to an unknown partition or count dead letters.
func (f *findings) ofGroup(l *openLog) func(*reader.Notice) {
	f.log, f.paths = l.name, l.paths
	return func(n *reader.Notice) {
		f.add(query.Event{Kind: query.Warning, Path: l.loc.Path(), Err: notice.New(n.Code, n.Log, n.Err)})
	}
}

// notes returns the findings so far, with a notice for each kind of which some are left out.
func (f *findings) notes() notes {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := notes{f.listed.Skipped, slices.Clone(f.listed.Warnings), slices.Clone(f.listed.Notices)}
	for _, o := range f.collector.Omitted() {
		all.add(apiNotice{Code: o.Code, Message: o.String(), AffectsResult: o.AffectsResult, Log: f.log, Omitted: o.Count})
	}
	return all
}

// markChanged remembers the records of e if they do not match their checksum.
func (f *findings) markChanged(e query.Event) {
	n, ok := e.Err.(*notice.Notice)
	if !ok || n.Code != notice.ChecksumMismatch {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	i, found := slices.BinarySearchFunc(f.changed, topic.ID{Partition: e.ID.Partition, Offset: n.From}, recordSpan.compare)
	if found {
		f.changed[i].To = max(f.changed[i].To, n.To) // the last block of a log grows
	} else {
		f.changed = slices.Insert(f.changed, i, recordSpan{e.ID.Partition, n.From, n.To})
	}
}

// suspect reports whether a record that the query has delivered is in a changed block.
func (f *findings) suspect(id topic.ID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, found := slices.BinarySearchFunc(f.changed, id, recordSpan.compare)
	return found
}

// compare returns 0 if s holds a record, and otherwise their order.
func (s recordSpan) compare(id topic.ID) int {
	if s.Partition == id.Partition && s.From <= id.Offset && id.Offset < s.To {
		return 0
	}
	return cmp.Or(cmp.Compare(s.Partition, id.Partition), cmp.Compare(s.From, id.Offset))
}

// warningEvent returns the event for a problem that the server has found itself.
func warningEvent(code notice.Code, layout string, args ...any) query.Event {
	return query.Event{Kind: query.Warning, Err: notice.New(code, "", notice.Errorf(layout, args...))}
}

// trimmedEvent describes the records [from, to) of a partition, which retention has removed.
func trimmedEvent(partition int, from, to uint64) query.Event {
	err := fmt.Errorf("offsets %d to %d of partition %d were trimmed before they were read", from, to-1, partition)
	return query.Event{Kind: query.Trimmed, Path: strconv.Itoa(partition), ID: topic.ID{Partition: partition, Offset: from}, Records: to - from, Err: err}
}

// newAPINotice converts an event that has a notice.
func newAPINotice(log string, paths spellings, e query.Event) apiNotice {
	n := e.Notice()
	a := apiNotice{Code: n.Code, Message: paths.apply(eventText(e, notice.RemedyFor(n))), AffectsResult: n.AffectsResult, Log: log}
	if n.From < n.To {
		a.Records = &recordSpan{e.ID.Partition, n.From, n.To}
	}
	return a
}

// eventText describes an event that has an error, and ends in remedy.
func eventText(e query.Event, remedy notice.Remedy) string {
	text := notice.Terms{Parameters: true}.Render(notice.Advise(e.Err, remedy))
	if e.Kind == query.Warning || e.Kind == query.Trimmed || e.ID.Offset == reader.UnknownOffset {
		return text
	}
	return fmt.Sprintf("skipped %s at %v: %s", ui.Records(e.Records), e.ID, text)
}

// header returns a as JSON in printable ASCII, which is all that a header can carry.
func (a apiNotice) header() (string, error) {
	text, err := json.Marshal(a)
	var ascii []byte
	for _, unit := range utf16.Encode(bytes.Runes(text)) {
		if unit <= '~' {
			ascii = append(ascii, byte(unit))
		} else {
			ascii = fmt.Appendf(ascii, `\u%04x`, unit)
		}
	}
	return string(ascii), err
}
