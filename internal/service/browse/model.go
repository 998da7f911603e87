// Package browse is the model of the viewer behind 'jlq browse'. It takes keys and returns
// lines of styled text. Package screen connects it to a terminal.
//
// One goroutine owns a [Model], and reads a log only to start an editor. Every other read is a task,
// which works on an immutable snapshot and sends its results back as updates. After each key and
// update, [Model.plan] starts the tasks that the state calls for. An idle model has no task and no timer.
package browse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

// Config describes what a viewer shows.
type Config struct {
	Logs []string
	// Open opens one of Logs. It is called again if the log is replaced, and may be called on any goroutine. It
	// must pass counting on as query.Options.Counting, which reports progress while lines are counted.
	Open func(path string, counting func(position, size int64)) (_ *query.Source, close func() error, _ error)
	// Edit shows a record in the user's editor. Its offset may be unknown.
	Edit func(ctx context.Context, in query.Input, offset uint64, position int64) error

	Query query.Query // only its Range, Times, Order, Latest, Related and NoSearchIndex are used
	Where string      // the initial filter expression; Query.Related applies only until the user changes it
	Range string      // Query.Range as the user wrote it, or ""
	// Flags holds the arguments with which 'jlq cat' reads the same logs with the same Query, except for Range and Related.
	Flags      []string
	Start      string   // the record to show first: an offset, record ID, @TIME or percentage; "" is the end
	Columns    []string // the fields to show as columns
	Follow     bool
	Zone       *time.Location
	SpoolLimit int64 // the limit on the total size of the temporary copies of streams, in bytes

	Console *ui.Console // the viewer shows this console's messages itself until it is closed
}

// Host is the terminal, as far as a model acts on it.
type Host interface {
	// Copy puts text on the clipboard.
	Copy(text []byte) error
	// Release leaves the terminal to another program while run runs.
	Release(run func() error) error
}

// Model is the state of a viewer. It is not safe for concurrent use.
type Model struct {
	Host Host // the terminal; it must be set before the first key is handled

	config        Config
	width, height int
	quit          bool
	interruptsJob bool  // Ctrl-C made the viewer quit while a pipe was open
	err           error // the failure that made the viewer quit, if any

	ctx     context.Context
	cancel  context.CancelFunc
	updates chan Update
	running *sync.WaitGroup // the background tasks that may still use the logs of snap
	tasks   [jobs]*task
	halted  [jobs]bool // whether each kind of task was canceled or failed, and so must not restart by itself

	busySince    time.Time
	largeRecords bool // a record over 1 MiB was seen, so fewer reads run at once to save memory

	logs       *logSet
	snap       *snapshot
	stale      atomic.Bool // the logs may have changed since snap was taken
	refreshed  time.Time
	unreadable bool // the last attempt to take a snapshot failed
	// reread makes the next snapshot renew the temporary copy through which a file is read, if the file has changed or
	// was copied only in part.
	reread  bool
	counted bool // the lines of all files have been counted, so offsets are known

	selection *selection
	earlier   []*selection // the previous filters, oldest first; Esc returns to the last one
	window    window
	goal      *goal
	search    *search
	survey    survey
	follower  follower

	format  *rowFormat
	panels  []*panel // the open panels; the last one is shown in place of the record list
	prompt  *prompt
	count   string              // the digits that were typed before a key
	history map[string][]string // the earlier inputs of each prompt, by the key that opens it
	fields  fieldSet

	notices *noticeLog
	message Line // the text below the status line, shown until the next key
}

// An Update is a result of background work, for [Model.Apply].
type Update func()

// New opens the logs and starts to read them. The caller must close the model.
func New(ctx context.Context, c Config) (_ *Model, err error) {
	m := &Model{
		config: c, width: 80, height: 24, updates: make(chan Update, 256), running: new(sync.WaitGroup),
		history: map[string][]string{}, fields: fieldSet{},
	}
	m.selection = &selection{expr: c.Where, related: c.Query.Related}
	if err := m.selection.compile(&c); err != nil {
		return nil, err
	}
	m.format, err = newRowFormat(&c)
	if err != nil {
		return nil, err
	}
	m.format.width = m.width
	m.ctx, m.cancel = context.WithCancel(ctx)
	m.notices = newNoticeLog(c.Console, m.wake)
	m.logs = newLogSet(m.ctx, &m.config, m.notices, m.markStale, m.forwardPanic)
	m.follower.on = c.Follow
	m.remember("&", m.selection.text())
	m.snap, err = m.logs.openAll()
	if err == nil {
		err = m.goTo(cmp.Or(c.Start, "end"))
	}
	if err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// Close stops all work, closes the logs and removes the temporary files.
func (m *Model) Close() error {
	m.cancel()
	m.running.Wait()
	defer m.notices.restore()
	return m.logs.closeAll()
}

// Updates delivers the results of background work. The owner passes each to [Model.Apply].
func (m *Model) Updates() <-chan Update { return m.updates }

// Apply applies an update.
func (m *Model) Apply(u Update) {
	u()
	m.plan()
}

// Resize sets the size of the screen, in cells.
func (m *Model) Resize(width, height int) {
	m.width, m.height = max(width, 1), max(height, 1)
	m.format.width = m.width
	m.plan()
}

// Done reports whether the viewer must exit, and the error that causes that, if any.
func (m *Model) Done() (bool, error) { return m.quit, m.err }

// InterruptsJob reports whether Ctrl-C has ended the viewer while another program may still write to its input.
// That program has not seen the key, and the shell waits for it.
func (m *Model) InterruptsJob() bool { return m.interruptsJob }

// Busy reports whether the result of a key is still being read.
func (m *Model) Busy() bool {
	return m.goal != nil || slices.ContainsFunc(m.tasks[:firstBackgroundJob], func(t *task) bool { return t != nil })
}

// BusySince returns when the latest of that work began.
func (m *Model) BusySince() time.Time { return m.busySince }

// Working reports whether the screen shows progress, which changes without an update.
func (m *Model) Working() bool {
	return m.urgentTask() != nil || m.goal != nil && time.Since(m.busySince) < time.Second
}

// wake makes the owner call plan. It may be called on any goroutine.
func (m *Model) wake() {
	select {
	case m.updates <- func() {}:
	default: // the pending updates do that too
	}
}

// markStale may be called on any goroutine.
func (m *Model) markStale() {
	if !m.stale.Swap(true) {
		m.wake()
	}
}

// plan starts the work that the state calls for.
func (m *Model) plan() {
	if text := m.notices.takeLatest(); text != "" {
		m.message = Line{styled(text, warning)}
	}
	if m.tasks[jobRefresh] == nil && m.stale.Load() {
		m.refresh()
	}
	if m.snap.Snapshot == nil {
		return
	}
	m.fillWindow()
	if m.outdated() && m.follower.atEnd && !m.Busy() && !m.snap.decoding {
		m.choose(m.selection)
	}
	m.planFollowing()
	if m.Busy() { // the user waits for that, so it gets all processors
		if m.largeRecords { // and all memory
			m.stop(jobSurvey)
		}
		return
	}
	if !m.snap.End.Counted() && !m.counted && m.may(jobCountLines) {
		m.start(jobCountLines, "counting lines", func(t *task) (Update, error) {
			_, err := t.snap.count(t.ctx, t.query)
			return func() {
				m.counted = true
				m.markStale()
			}, err
		})
	}
	m.numberRows()
	m.planSurvey()
}

// refreshInterval limits how often a busy log is examined.
const refreshInterval = 50 * time.Millisecond

// refresh takes a new snapshot, and then starts the goal. It is never canceled before Close,
// because only its update takes over the logs that it opens.
func (m *Model) refresh() {
	m.stale.Store(false)
	opts := refreshOptions{count: m.counted, follow: m.follower.on, advance: m.follower.atEnd, reread: m.reread}
	m.reread = false
	g, delay := m.goal, refreshInterval-time.Since(m.refreshed)
	if g != nil && !g.refreshed {
		delay = 0
	}
	m.start(jobRefresh, "reading", func(t *task) (Update, error) {
		t.sleep(delay)
		next, err := m.logs.refresh(t.ctx, t.snap, t.query, opts)
		return func() {
			if m.unreadable && err == nil {
				m.say("The log is readable again.")
			}
			m.refreshed = time.Now()
			m.unreadable = err != nil
			if g != nil {
				g.refreshed = true
			}
			switch {
			case err != nil && m.snap.Snapshot == nil:
				m.quit, m.err = true, err
			case err != nil:
				m.notices.add(err.Error())
				m.startGoal()
			default:
				m.adopt(next)
				m.startGoal()
			}
		}, nil
	})
}

// adopt replaces the snapshot.
func (m *Model) adopt(next *snapshot) {
	old := m.snap
	m.snap = next
	reopened := !next.continues(old)
	if reopened {
		for j := range jobs {
			m.reset(j)
		}
		users := m.running
		m.running = new(sync.WaitGroup)
		m.running.Go(func() {
			users.Wait()
			m.logs.closeReplaced(old, next)
		})
	}
	m.counted = m.counted || next.Snapshot != nil && next.End.Counted()
	switch {
	case old.Snapshot == nil:
	case reopened: // positions in the old logs do not apply to the new ones
		m.panels = nil
		m.window = window{}
		m.follower.pausedAt = nil
		m.choose(m.selection)
	case old.copying && !next.copying && len(next.members) > 1 && (m.goal == nil || !m.goal.relative):
		m.choose(m.selection) // the records that came last may belong between the rows
	case !maps.Equal(old.Start, next.Start):
		m.resetSurvey()
	}
}

// say shows a message until the next key.
func (m *Model) say(layout string, args ...any) {
	m.message = Line{plain(fmt.Sprintf(layout, args...))}
}

// complain is like say for a failure.
func (m *Model) complain(err error) {
	m.message = Line{styled(m.config.Console.Terms.Render(err), failure)}
}
