package browse

import (
	"slices"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

const (
	maxNotices     = 200 // the oldest are dropped
	noticesPerKind = 5   // for each filter
)

// noticeLog collects the warnings that other commands print on stderr. It is safe for concurrent use.
type noticeLog struct {
	console *ui.Console
	restore func() // makes the console print its messages on stderr again
	wake    func()
	limits  atomic.Pointer[notice.Collector]

	mu       sync.Mutex
	texts    []string
	ofFilter []string // the texts that apply only to the current filter, and are removed with it
	latest   string   // the newest text if it has not been shown yet, or ""
}

func newNoticeLog(console *ui.Console, wake func()) *noticeLog {
	l := &noticeLog{console: console, wake: wake}
	l.limits.Store(new(notice.Collector))
	l.restore = console.Divert(l.add)
	return l
}

// add adds a message, unless it is a repeat.
func (l *noticeLog) add(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.texts, text) {
		return
	}
	l.texts = append(l.texts[max(0, len(l.texts)-maxNotices+1):], text)
	l.latest = text
	l.wake()
}

// event adds the notice of a query's event, if it has one. wholeLog is as in [task].
func (l *noticeLog) event(e query.Event, wholeLog bool) {
	n := e.Notice()
	if n == nil || n.Code == notice.BlankLine {
		return
	}
	if n.Code == notice.RecordInvalid {
		n = notice.Newf(n.Code, n.Log, "expressions and counts leave out the lines that are not JSON")
	}
	ofFilter := slices.Contains(filterCodes, n.Code)
	if ofFilter && !wholeLog || !l.limits.Load().AddUpTo(n, noticesPerKind) {
		return
	}
	text, hint := l.console.Describe(n)
	if hint != "" {
		text += "; " + hint
	}
	l.add(text)
	if ofFilter {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.ofFilter = append(l.ofFilter, text)
	}
}

// filterCodes are the notices that apply only while their filter does.
var filterCodes = []notice.Code{notice.RecordInvalid, notice.FieldAbsent, notice.FilterDoubtful, notice.ValuesOmitted, notice.PatternDoubtful, notice.LevelUncertain, notice.LevelUnusable, notice.RecordsWrapped}

// forgetFilter removes the notices of the previous filter.
func (l *noticeLog) forgetFilter() {
	l.limits.Store(new(notice.Collector))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.texts = slices.DeleteFunc(l.texts, func(text string) bool { return slices.Contains(l.ofFilter, text) })
	if slices.Contains(l.ofFilter, l.latest) {
		l.latest = ""
	}
	l.ofFilter = nil
}

// takeLatest returns the newest message once.
func (l *noticeLog) takeLatest() (text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	text, l.latest = l.latest, ""
	return text
}

// all returns the messages, newest first.
func (l *noticeLog) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	texts := slices.Clone(l.texts)
	slices.Reverse(texts)
	for _, omission := range l.limits.Load().Omitted() {
		texts = append(texts, omission.String())
	}
	return texts
}
