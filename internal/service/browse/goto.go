package browse

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/service/paging"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// goal is a jump, search or edit that the user has asked for. It waits for the next snapshot of the logs, so
// that it covers the newest records.
type goal struct {
	start func() // begins the work; it must set Model.goal to nil, at once or when its task ends
	// needs says how much of the input must have been read before start is called, if the input is a stream such as a
	// pipe.
	needs need
	// relative says that the result depends on which row is selected, as in a search for the next match.
	relative  bool
	refreshed bool // a snapshot has been taken since the goal was set
}

// need is how much of the streams a goal must wait for.
type need uint8

const (
	anyPart    need = iota
	wholeFiles      // those that are being decoded
	wholePipes      // and the pipes, which may never end
)

// setGoal makes g the goal.
func (m *Model) setGoal(g *goal) {
	m.stop(jobSeek)
	m.goal = g
	m.busySince = time.Now()
	m.window.pending = 0
	m.markStale()
}

// startGoal starts the goal, if there is one and the snapshot suffices.
func (m *Model) startGoal() {
	switch g := m.goal; {
	case g == nil, !g.refreshed, m.snap.Snapshot == nil, m.tasks[jobSeek] != nil:
	case g.needs >= wholeFiles && m.snap.decoding, g.needs == wholePipes && m.snap.copying:
	default:
		g.start()
	}
}

// jump shows the first record after a place, with some lines above it. find may return a place
// together with an error, which then says why that is only the nearest one.
func (m *Model) jump(needs need, above int, find func(*task) (paging.Place, error)) {
	work := func(t *task) (Update, error) {
		at, err := find(t)
		return func() {
			first := m.window.edges[after] == nil
			if err != nil && (t.snap.decoding || first && t.snap.copying) { // the record may still arrive
				if m.snap != t.snap {
					m.startGoal()
				}
				return
			}
			m.goal = nil
			if err != nil {
				m.complain(err)
			}
			if at != nil {
				m.moveTo(at, above)
			} else if first {
				m.moveTo(m.snap.End, m.height)
			}
		}, nil
	}
	m.setGoal(&goal{needs: needs, start: func() { m.start(jobSeek, "seeking", work) }})
}

// needOf returns what a jump to a position waits for. at is nil for a percentage.
func (m *Model) needOf(at *query.Range) need {
	switch {
	case at != nil && at.From.Kind != query.BeforeEnd && len(m.snap.members) == 1:
		return anyPart
	case m.snap.Snapshot == nil: // no pipe has delivered anything yet
		return wholePipes
	}
	return wholeFiles
}

// cancelGoal gives up the goal.
func (m *Model) cancelGoal() {
	m.stop(jobSeek)
	m.goal = nil
	switch w := &m.window; {
	case w.edges[after] != nil:
	case w.previous != nil:
		m.moveTo(w.previous, m.height/3)
		m.haltLoading()
	default:
		m.goToEnd()
	}
}

func (m *Model) goToStart() {
	m.pause()
	m.jump(m.needOf(&query.Range{}), 0, func(t *task) (paging.Place, error) { return t.snap.Start, nil })
}

func (m *Model) goToEnd() {
	m.follower.atEnd = true
	m.jump(anyPart, m.height, func(t *task) (paging.Place, error) { return t.snap.End, nil })
}

// CheckPosition returns an error unless text is an offset, a record ID, @TIME or a percentage.
func CheckPosition(text string) error {
	_, _, err := parsePosition(text, time.Now())
	return err
}

// parsePosition returns a range that starts at the position, or else a fraction.
func parsePosition(text string, now time.Time) (_ *query.Range, fraction float64, _ error) {
	if number, ok := strings.CutSuffix(text, "%"); ok {
		percent, err := strconv.ParseFloat(number, 64)
		if err != nil || !(percent >= 0 && percent <= 100) {
			return nil, 0, errors.New("expected a percentage from 0% to 100%")
		}
		return nil, percent / 100, nil
	}
	at, err := query.ParseRange(text, now)
	if !at.Single && (err == nil || !strings.HasPrefix(text, "@")) {
		err = errors.New("expected an offset, a record ID, @TIME or a percentage, such as 42, -10, orders-0@42, @08:30 or 50%")
	}
	return &at, 0, err
}

// withDate puts the date of day before a position that is only a time of day, such as @08:30.
func withDate(text string, day time.Time) string {
	for _, layout := range []string{"15:04", time.TimeOnly} {
		if clock, err := time.Parse(layout, strings.TrimPrefix(text, "@")); err == nil {
			return day.Format("@2006-01-02T") + clock.Format("15:04:05.999999999")
		}
	}
	return text
}

// goTo shows the record at a position. A bare offset or time of day refers to the log or the
// date of the selected record.
func (m *Model) goTo(text string) error {
	var own *paging.Log
	if r, _ := m.window.selected(); r != nil {
		own = new(r.log())
	}
	if day := m.selectedTime(); !day.IsZero() {
		text = withDate(text, day.In(m.config.Zone))
	}
	at, fraction, err := parsePosition(text, time.Now().In(m.config.Zone))
	switch {
	case err != nil:
		return err
	case text == "start":
		m.goToStart()
		return nil
	case text == "end":
		m.goToEnd()
		return nil
	}
	m.pause()
	m.jump(m.needOf(at), m.height/3, func(t *task) (paging.Place, error) {
		switch {
		case at == nil:
			all, err := t.snap.count(t.ctx, t.query)
			if err != nil {
				return nil, err
			}
			return all.AtFraction(t.ctx, &t.query, fraction)
		case at.From.Kind == query.AtTime && at.Partition == nil:
			place, err := t.snap.Since(t.ctx, &t.query, at.From.Time)
			if maps.Equal(place, t.snap.End) {
				err = fmt.Errorf("no record is at or after %s", text)
			}
			return place, err
		}
		return t.findOffset(*at, own)
	})
	return nil
}

// goToOrComplain is goTo for a position that was not typed in a prompt.
func (m *Model) goToOrComplain(text string) {
	if err := m.goTo(text); err != nil {
		m.complain(err)
	}
}

// findOffset returns the place of a position within one log. own is the log that a bare offset refers to, or nil.
func (t *task) findOffset(at query.Range, own *paging.Log) (paging.Place, error) {
	if at.Partition != nil {
		own = nil
	}
	for log, in := range t.snap.inputs {
		if id := at.Partition; id == nil && len(t.snap.inputs) == 1 || id != nil && id.Topic == in.ID.Topic && id.Partition == log.Partition {
			own = &log
		}
	}
	if own == nil && at.Partition != nil {
		return nil, fmt.Errorf("partition %d of the topic %q is not shown", at.Partition.Partition, at.Partition.Topic)
	}
	if own == nil || t.snap.inputs[*own].Log == nil {
		return nil, errors.New("an offset is ambiguous in several logs or partitions; use a record ID or @TIME")
	}
	in := t.snap.inputs[*own]
	log, offset := in.Log.View(t.ctx, reader.ViewOptions{}), at.From.N
	// Locate counts only the lines before the record. If it fails, Resolve finds the nearest one.
	if _, _, _, err := log.Locate(offset); err != nil || at.From.Kind != query.AtOffset {
		span, err := at.Resolve(t.ctx, log, t.query.Times)
		if err != nil {
			return nil, err
		}
		offset = span.From
	}
	item := &paging.Item{Record: query.Record{ID: in.ID, Source: own.Source}, From: paging.Point{Offset: offset}}
	item.ID.Offset = offset
	place, err := t.snap.Before(t.ctx, &t.query, item)
	if found := place[*own]; err == nil && at.From.Kind == query.AtOffset && (found.Offset != at.From.N || found == t.snap.End[*own]) {
		err = fmt.Errorf("there is no record at offset %d in the shown range of %s", at.From.N, in.Path)
	}
	if filtered := t.query.Filter != nil || t.query.Grep != nil || t.wholeLog; err == nil && filtered && at.From.Kind == query.AtOffset {
		err = t.tellIfHidden(place, *own)
	}
	return place, err
}

// tellIfHidden tells the user if the filter leaves out the record of a log that follows a place. The jump then selects
// another record.
func (t *task) tellIfHidden(at paging.Place, log paging.Log) error {
	offset, hidden := at[log].Offset, true
	one := *t.snap.Snapshot
	one.End = maps.Clone(at)
	one.End[log] = paging.Point{Offset: offset + 1}
	_, err := one.Read(t.ctx, paging.Request{Query: t.query, At: at, Limit: 1}, func(*paging.Item) bool {
		hidden = false
		return false
	})
	if err != nil || !hidden {
		return err
	}
	t.post(func() {
		switch m := t.model; {
		case m.selection.text() != "":
			m.say("The filter hides record %d. Press & and Enter to clear it, and go there again.", offset)
		case m.config.Query.Grep != nil:
			m.say("--grep hides record %d. To see it, browse without that flag.", offset)
		default:
			m.say("--latest hides record %d. To see it, browse without that flag.", offset)
		}
	})
	return nil
}
