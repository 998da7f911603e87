package browse

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

// job is a kind of work, of which one runs at a time.
type job uint8

const (
	// The user waits for these.
	jobSeek   job = iota // finds the record to show
	jobDetail            // reads what a panel or the clipboard needs
	jobAfter             // loads the rows after the window
	jobBefore            // loads those before it

	jobCountLines // counts the lines of large files
	jobSurvey     // computes the histogram
	jobNew        // counts the records that have arrived during a pause
	jobNumber     // gives offsets to the rows that were loaded without
	jobRefresh    // takes a snapshot
	jobWatch      // waits for the logs to change
	jobs

	firstBackgroundJob = jobCountLines
)

// task is one run of a background job, such as a search. Its goroutine may use these fields, but only those
// fields of model that never change.
type task struct {
	ctx   context.Context
	snap  *snapshot
	query query.Query // the current filter, with a Notify function that reports to this task

	// wholeLog is set if the task reads all records. Warnings about the filter are reported only then, because
	// a field is often absent from the few records of a page.
	wholeLog bool

	room summaryRoom // as it was when the task started

	growing bool // the user is following, so an unfinished last line is expected and gets no warning
	model   *Model
	job     job
	label   string // the text before the progress in the status line; "" hides the task
	began   time.Time
	cancel  context.CancelFunc

	scanned, total atomic.Int64 // the bytes read so far and the bytes to read; total is 0 if it is unknown
}

// start runs work in the background, in place of any task of the same job. If work succeeds and
// the task is still wanted, its update is applied.
func (m *Model) start(j job, label string, work func(*task) (Update, error)) {
	m.stop(j)
	t := &task{snap: m.snap, query: m.selection.query, wholeLog: m.selection.rereads(), model: m, job: j, label: label, began: time.Now()}
	if m.largeRecords {
		t.query.Workers = 1 // each worker holds a few records
	}
	t.growing, t.room = m.follower.on, m.format.summaryRoom()
	t.ctx, t.cancel = context.WithCancel(m.ctx)
	t.query.Range = m.snap.bounds
	t.query.Notify = t.notify
	m.tasks[j] = t
	if j < firstBackgroundJob {
		m.busySince = t.began
	}
	m.running.Go(func() {
		defer t.cancel()
		defer m.forwardPanic()
		update, err := work(t)
		t.post(func() {
			m.tasks[j] = nil
			if err == nil {
				update()
				return
			}
			m.halted[j] = true
			m.complain(err)
			m.markStale() // a replaced log may be the cause
		})
	})
}

// forwardPanic is deferred by each background goroutine, so that the owner can restore the terminal.
func (m *Model) forwardPanic() {
	if cause := recover(); cause != nil {
		text := fmt.Sprintf("%v\n%s", cause, debug.Stack())
		select {
		case m.updates <- func() { panic(text) }:
		case <-m.ctx.Done():
			panic(text)
		}
	}
}

// stop cancels the task of a job, and discards its pending updates.
func (m *Model) stop(j job) {
	if t := m.tasks[j]; t != nil {
		t.cancel()
		m.tasks[j] = nil
	}
}

// reset is like stop, and also lets plan start the jobs again.
func (m *Model) reset(all ...job) {
	for _, j := range all {
		m.stop(j)
		m.halted[j] = false
	}
}

// may reports whether plan may start a job.
func (m *Model) may(j job) bool { return m.tasks[j] == nil && !m.halted[j] }

// urgentTask returns the most urgent task that has a label, or nil.
func (m *Model) urgentTask() *task {
	for _, t := range m.tasks {
		if t != nil && t.label != "" && (t.job != jobRefresh || m.goal != nil) {
			return t
		}
	}
	return nil
}

// post sends an update to the owner.
func (t *task) post(update Update) {
	m := t.model
	select {
	case <-t.ctx.Done():
	case m.updates <- func() {
		if m.tasks[t.job] == t {
			update()
		}
	}:
	}
}

func (t *task) sleep(d time.Duration) {
	select {
	case <-t.ctx.Done():
	case <-time.After(d):
	}
}

// longScan is the number of bytes after which a scan looks up the size of the logs, which takes
// a system call for each segment.
const longScan = 8 << 20

func (t *task) notify(e query.Event) {
	if e.Kind == query.Scanned && t.scanned.Add(e.Bytes) > longScan {
		t.total.Store(t.snap.bytes())
	}
	if n, ok := e.Err.(*notice.Notice); ok && n.Code == notice.LineUnfinished && t.growing {
		return
	}
	if t.ctx.Err() == nil {
		t.model.notices.event(e, t.wholeLog)
	}
}

func (t *task) visible() bool { return time.Since(t.began) > quietTime }

// progress describes how far the task has come.
func (t *task) progress() string {
	done, total := t.scanned.Load(), t.total.Load()
	if done == 0 {
		done, total = t.model.logs.countProgress()
	}
	switch {
	case done == 0:
		return fmt.Sprintf("%s %.0fs", t.label, time.Since(t.began).Seconds())
	case done > total:
		return t.label + " " + ui.Bytes(done)
	}
	return fmt.Sprintf("%s %d%%", t.label, 100*done/total)
}
