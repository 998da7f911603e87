package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
)

// Cursor records how far a query has read a partition, a topic, or a file that may be rotated.
// Unlike an offset, it is accepted only by the log that it came from, and by that log's copies and
// mirrors. The zero value means that nothing has been read yet.
//
// To process each record exactly once, store the text of [Record.Cursor] in the transaction that
// stores the result, and pass it as Query.Cursor after a restart. The text is one line of ASCII,
// of about 50 bytes for each partition, or a few hundred for a file. Later versions accept it.
type Cursor struct{ text string }

// ParseCursor reverses [Cursor.String]. The empty string is the zero Cursor.
func ParseCursor(text string) (Cursor, error) {
	var err error
	if c := (Cursor{text}); c.inFile() {
		_, err = c.file()
	} else if text != "" {
		_, err = position.ParseSet(text)
	}
	if err != nil {
		return Cursor{}, fmt.Errorf("%.40q is not a cursor", text)
	}
	return Cursor{text}, nil
}

// String returns the text of c.
func (c Cursor) String() string { return c.text }

// MarshalText implements [encoding.TextMarshaler].
func (c Cursor) MarshalText() ([]byte, error) { return []byte(c.text), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (c *Cursor) UnmarshalText(text []byte) (err error) {
	*c, err = ParseCursor(string(text))
	return err
}

func (c Cursor) inFile() bool { return strings.HasPrefix(c.text, fileCursorPrefix) }

// Cursor returns the cursor from which a query continues after this record. All results of JQ for one
// record have the same cursor. Call it before the next record is delivered. It fails if Query.Cursor
// was nil, or if a plain file cannot be read.
func (r Record) Cursor() (Cursor, error) {
	t := r.tracker
	if t == nil {
		return Cursor{}, errors.New("query: Record.Cursor requires Query.Cursor, which may point to the zero Cursor")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == nil || t.current.ID != r.ID {
		return Cursor{}, errors.New("query: Record.Cursor must be called before the next record is delivered")
	}
	return t.progress.cursor(t.current)
}

// progress tracks how far a query has read a partition, a topic, a plain file together with the older files that log
// rotation made of it, or a set of logs.
type progress interface {
	// pass moves past a record that was delivered.
	pass(*Record) error
	// cursor returns the cursor after the last record that was passed or, if next is not nil, after
	// next.
	cursor(next *Record) (Cursor, error)
	// describeStart says where the query starts, for a message. It must be called before the first read.
	describeStart() string
	close()
}

// tracker keeps the progress of a query that has a cursor.
type tracker struct {
	arrivals arrivals // yields the records after the cursor; nil in a partition or topic, which the query reads as usual
	current  *Record  // the stored record that is being delivered, or nil between records

	watch atomic.Pointer[filter.Watch] // watches the filter of a follower; otherwise nil

	mu       sync.Mutex // guards the fields below, which the goroutine that saves the cursor also uses
	progress progress
	moved    bool          // progress has changed since the cursor was last saved
	passed   uint64        // the number of rows that the cursor has moved past
	stalled  chan struct{} // if not nil, the next row waits for it; it is closed once the cursor is saved again
}

// resumeCursor replaces the start of the query by Query.Cursor. If it succeeds, it sets r.tracker.
// callerResumes is false if the cursor only serves to follow a set of logs.
func (r *run) resumeCursor(callerResumes bool) (err error) {
	s, saved := r.source, *r.Cursor
	switch {
	case s.set != nil:
	case s.members != nil:
		return errors.New("a cursor belongs to one log")
	case s.streamed && !s.grows():
		return fmt.Errorf("%s: a cursor cannot continue in a pipe or a compressed file; of a rotated set, name the current file", s.path)
	case saved.text != "" && saved.inFile() != s.plain:
		return fmt.Errorf("%s: %w: only one of the two is a plain file", s.path, position.ErrDiverged)
	}
	if r.resumes() {
		// The cursor alone decides the start. A Times.Since such as "an hour ago" could be later than the cursor, and
		// would skip unread records.
		r.Times.Since = time.Time{}
	} else if r.timed() {
		r.Range.From = Bound{Kind: AtTime, Time: r.Times.Since}
		r.lastInRange = r.Take.kind == takeLast
	}
	t := &tracker{moved: true}
	switch {
	case s.set != nil:
		t.progress, err = r.resumeSet(t, saved)
	case s.plain:
		t.progress, err = r.resumeFile(t, saved)
	default:
		t.progress, err = r.resumeLog(saved)
	}
	if err != nil {
		return err
	}
	if callerResumes {
		r.notices.cursorStart.Store(new(t.progress.describeStart()))
	}
	if r.Take.kind == takeLast {
		r.Take = Take{}
	}
	r.tracker = t
	r.Range.From = Bound{Kind: AtStart}
	// The tracker needs the last stored record of each row, and its offset. A row of many matches has that record only if
	// the query copies every line unchanged.
	copies := r.everyRecord() && r.Take.kind == takeAll && r.blank == keepBlank && !r.timed()
	r.form.acceptsBulk = r.form.acceptsBulk && copies && r.form.format == nil && !r.form.summarizes()
	r.OptionalOffsets = false
	if r.frontEnd.checkpoint != nil {
		r.background.Go(func() {
			var pause *shortage.Pause
			if r.Follow {
				pause = s.newPause(false)
			}
			if err := t.checkpoints(r.ctx, r.frontEnd.checkpoint, pause); err != nil {
				r.cancel(err)
			}
		})
	}
	return nil
}

// resumes reports whether the query continues from a saved cursor.
func (q *Query) resumes() bool {
	return q.frontEnd.places != nil || q.Cursor != nil && *q.Cursor != Cursor{}
}

// firstOffsets returns the offset of the first result of q in each log of s that has one. It discards the events,
// because the main query reads those records again and reports their problems. The exception is a time that cannot be
// read, which may lie before the first result.
func (r *run) firstOffsets(s *Source, q Query) (map[logKey]uint64, error) {
	q.Cursor, q.Follow, q.OptionalOffsets = nil, false, false
	q.Notify = func(e Event) {
		if n := e.Notice(); n != nil && n.Code == notice.TimeUnreadable && r.notices.firstTimeWarning(0, n.Code) {
			r.notices.notify(e)
		}
	}
	first := map[logKey]uint64{}
	_, err := s.Run(r.ctx, &q, func(rec *Record) error {
		log := logKey{rec.Source, rec.ID.Partition}
		if _, found := first[log]; !found {
			first[log] = rec.ID.Offset
		}
		return nil
	})
	if errors.Is(err, ErrSkipped) || r.acceptsNoTime(err) {
		err = nil
	}
	return first, err
}

// acceptsNoTime reports whether err only says that a log has no timestamps, and the query can start anyway. A followed
// log may get them later.
func (q *Query) acceptsNoTime(err error) bool {
	return (q.Follow || q.OnBad == Skip) && errors.Is(err, reader.ErrNoTime)
}

// track returns rows unchanged, and moves the query's cursor past each row once the later stages of the query and its
// caller have accepted that row. t is nil if the query has no cursor.
func (t *tracker) track(rows stream) stream {
	if t == nil {
		return rows
	}
	return func(emit func(*row) error) error {
		var stored Record // This is a copy, because later stages may change the row.
		return rows(func(row *row) error {
			stored = row.last()
			row.tracker, t.current = t, &stored
			err := emit(row)
			t.current = nil
			if ignoreDone(err) != nil {
				return err
			}
			t.mu.Lock()
			t.moved = true
			t.passed++
			err = cmp.Or(t.progress.pass(&stored), err)
			stalled := t.stalled
			t.stalled = nil
			t.mu.Unlock()
			if stalled != nil {
				<-stalled
			}
			return err
		})
	}
}

// last returns the record of the row. For a bulk row, which must hold stored lines, it returns the last of them.
func (row *row) last() Record {
	rec := row.Record
	if row.count > 0 {
		end := len(rec.Data) - 1
		start := bytes.LastIndexByte(rec.Data[:end], '\n') + 1
		rec.Data = rec.Data[start:end]
		rec.ID.Offset += row.count - 1
		rec.Position += int64(start)
	}
	return rec
}

// checkpointPeriod is the time between two saves of a cursor. It bounds the output that a killed
// command prints again when it is restarted, apart from the blocks that wait for a slow pipe.
const checkpointPeriod = 250 * time.Millisecond

// checkpoints periodically calls save with the current cursor, if that has moved, until ctx ends. If pause is not
// nil, it waits for a shortage to pass.
func (t *tracker) checkpoints(ctx context.Context, save func(Cursor) error, pause *shortage.Pause) error {
	tick := time.NewTicker(checkpointPeriod)
	defer tick.Stop()
	var passed uint64 // the value of t.passed at the previous tick
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		var at Cursor
		var err error
		t.mu.Lock()
		if t.moved {
			at, err = t.progress.cursor(nil)
		}
		resting := passed > 0 && t.passed == passed // Before the first row, the read may just be slow to start.
		passed = t.passed
		t.moved = false
		t.mu.Unlock()
		if resting {
			t.watch.Load().CaughtUp()
		}
		if at != (Cursor{}) {
			err = save(at)
		}
		if pause != nil && err != nil {
			err = t.saveAgain(ctx, save, pause, err)
		} else if pause != nil {
			pause.End()
		}
		if err != nil {
			return err
		}
	}
}

// saveAgain repeats a save of the cursor for as long as it fails for a shortage. err is the result of the first attempt.
// The query stands still meanwhile, because a kill would repeat all that it delivers after the saved cursor.
func (t *tracker) saveAgain(ctx context.Context, save func(Cursor) error, pause *shortage.Pause, err error) error {
	stalled := make(chan struct{})
	defer close(stalled)
	t.mu.Lock()
	t.stalled = stalled
	t.mu.Unlock()
	for err != nil {
		if err := pause.Wait(ctx, err); err != nil {
			return err
		}
		var at Cursor
		t.mu.Lock()
		at, err = t.progress.cursor(nil)
		t.mu.Unlock()
		if at != (Cursor{}) {
			err = save(at)
		}
	}
	pause.End()
	return nil
}

// reportCursorStart warns that the cursor moves past the records that the query rejects, and says where it started. Call
// it after a warning about the selection. It warns at most once, and only with Query.Cursor.
func (n *notifier) reportCursorStart() {
	if start := n.cursorStart.Swap(nil); start != nil {
		n.warn(notice.RecordsPassed, n.source.path, "the cursor passes over the records that were not selected; it started at %s", *start)
	}
}
