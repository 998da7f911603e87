package browse

import (
	"errors"
	"maps"
	"time"

	"example.com/jlq/internal/service/paging"
	"example.com/jlq/reader"
)

// follower is the state of following a log, in which new records appear as they are appended.
type follower struct {
	on      bool // the user has turned following on
	atEnd   bool // the selection stays on the newest record; false while following is paused
	watched int  // the number of logs that are being watched for changes in the background

	pausedAt  paging.Place // the end of the logs when following was paused
	countedTo paging.Place // how far the records after pausedAt have been counted
	arrived   uint64       // the number of records between pausedAt and countedTo that match the filter
}

// live reports whether new records appear without a key.
func (m *Model) live() bool { return m.follower.on || m.snap.copying }

// following reports whether the selection moves to each new record of a log or pipe.
func (m *Model) following() bool {
	return m.follower.atEnd && (m.follower.on || m.snap.copying && !m.snap.decoding)
}

// toggleFollow starts, resumes or ends following.
func (m *Model) toggleFollow() {
	if m.selection.rereads() {
		m.say("A log cannot be followed with --latest or --related.")
		return
	}
	if m.following() {
		m.follower.on = false
		m.pause()
		return
	}
	m.follower.on = true
	m.goToEnd()
}

// pause lets the selection leave the last record.
func (m *Model) pause() { m.follower.atEnd = false }

// recountNew forgets the count of new records, which depends on the selection.
func (m *Model) recountNew() {
	m.reset(jobNew)
	m.follower.countedTo, m.follower.arrived = m.follower.pausedAt, 0
}

func (m *Model) planFollowing() {
	f := &m.follower
	if !f.on || f.watched != len(m.snap.inputs) {
		m.reset(jobWatch)
	}
	if f.on && m.may(jobWatch) {
		f.watched = len(m.snap.inputs)
		m.start(jobWatch, "", m.watch)
	}
	if !m.live() && !m.Busy() {
		m.pause() // a later refresh must not move the selection
	}
	if f.atEnd || !m.live() || f.pausedAt == nil {
		f.pausedAt = m.snap.End
		m.recountNew()
	} else if from := f.countedTo; !maps.Equal(from, m.snap.End) && m.may(jobNew) {
		m.start(jobNew, "", func(t *task) (Update, error) {
			if _, err := t.snap.Restrict(t.ctx, &t.query, from); err != nil {
				return nil, err
			}
			n, err := t.snap.Source.Count(t.ctx, &t.query)
			return func() { f.countedTo, f.arrived = t.snap.End, f.arrived+n }, err
		})
	}
}

// watch is the work of jobWatch. It ends only with an error.
func (m *Model) watch(t *task) (Update, error) {
	var places []reader.Place
	for log, in := range t.snap.inputs {
		if !t.snap.members[log.Source].copied { // a copy reports its own growth
			places = append(places, reader.Place{Log: in.Log})
		}
	}
	var waiter reader.Waiter
	for {
		if err := waiter.Wait(t.ctx, nil, time.Hour, places...); err != nil {
			return nil, errors.Join(err, waiter.Close())
		}
		m.markStale()
		t.sleep(refreshInterval)
	}
}
