package alert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"
	"unicode"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// A measurement reads one step of each changed file or partition, and more while its budget lasts.
var stepBytes, readBudget = 2 << 20, time.Second

// progress is how far an alert rule has read one log, and what it has counted there. It is stored in the state
// file. Changing a copy does not affect the original.
type progress struct {
	Seen    time.Time  `json:"seen,omitzero"`    // when the log was last measured completely
	Arrived time.Time  `json:"arrived,omitzero"` // when the last record arrived
	Version logVersion `json:"version"`
	Behind  bool       `json:"behind,omitempty"` // new records remain to be read
	Cursor  string     `json:"cursor,omitempty"` // where reading continues in each partition, as the text of a position.Set
	// Offsets is what release 0.3.0 stored instead of Cursor, by partition. The next read replaces it by Cursor.
	Offsets map[int]uint64    `json:"offsets,omitempty"`
	File    rotation.Position `json:"file,omitzero"`
	Byte    int64             `json:"position,omitempty"` // the position in File at which reading continues
	Counts  []bucket          `json:"counts,omitempty"`
	// unjudged is the cause for which a record that the filter cannot judge was last counted, and unjudgedAt is when that
	// record arrived. Like sample, they do not outlast the server.
	unjudged   notice.Code
	unjudgedAt time.Time
	sample     sample // a recent match; zero if there was none since the server started
}

// These are arrays because the stored state has that form.
type (
	logVersion [2]int64 // the sum of the next offsets, and the time of the last append
	bucket     [2]int64 // Unix milliseconds, and the matches of a sixtieth of the window
)

func (b bucket) began() time.Time { return time.UnixMilli(b[0]) }
func (b bucket) matches() uint64  { return uint64(b[1]) }

// advance notes when the last record of l arrived, and counts its new matches.
func (w *watch) advance(ctx context.Context, now, deadline time.Time, e *entry, l Log) error {
	p, arrived := &e.Progress, now
	var offsets int64
	for _, part := range l.Partitions {
		offsets += int64(part.Next)
	}
	version := logVersion{offsets, l.LastAppend.UnixMicro()}
	changed := version != p.Version
	if !l.LastAppend.IsZero() && l.LastAppend.Before(now) {
		arrived = l.LastAppend
	}
	if p.Arrived.IsZero() || changed && l.Bytes > 0 && arrived.After(p.Arrived) { // rotation leaves a recent, empty file
		p.Arrived = arrived
	}
	// The arrival times of records from a long pause are unknown. They can only keep an alert firing.
	live := w.live && p.Seen.Equal(w.measured)
	skip := p.Seen.IsZero() || !live && now.Sub(p.Seen) > max(w.window, time.Minute) && e.State != stateFiring
	p.Version = version
	// Another log can have the same version.
	at := p.positions()
	otherID := slices.ContainsFunc(l.Partitions, func(part inspect.Extent) bool { return part.Log != "" && part.Log != at[part.Partition].Log })
	p.Behind = w.window > 0 && (p.Behind || changed || otherID || p.Seen.IsZero())
	if !p.Behind {
		return nil
	}
	if live && e.State != "" { // or a window shorter than the interval would miss matches
		arrived = now
	}
	add := func(matches uint64) {
		if n := len(p.Counts); n == 0 || arrived.Sub(p.Counts[n-1].began()) > w.window/60+time.Millisecond {
			p.Counts = append(p.Counts, bucket{arrived.UnixMilli(), 0})
		}
		p.Counts[len(p.Counts)-1][1] += int64(matches)
	}
	sampled := false
	count := func(r *query.Record) error {
		if !sampled {
			p.sample, sampled = newSample(l, r), true
		}
		add(1)
		return nil
	}
	var bad uint64 // the lines of a step that the query has skipped; notify can run at the same time as count
	notify := func(event query.Event) {
		switch event.Kind {
		case query.Invalid, query.Damaged, query.TooLarge, query.Missing:
			if !w.skipsBad {
				bad += event.Records
				p.unjudged, p.unjudgedAt = event.Notice().Code, arrived
				if event.Kind == query.Invalid { // The notice would differ for each line, and can quote it.
					event.Err = notice.Newf(notice.RecordInvalid, l.Name, `the alert rule %s counts the lines that are not JSON as matches; to leave them out, add "on_bad": "skip" to it`, w.Name)
				}
			} else if event.Kind == query.Invalid {
				return
			}
		}
		n := event.Notice()
		if n != nil && (n.Code == notice.ValuesOmitted || n.Code == notice.LevelUnusable) {
			p.unjudged, p.unjudgedAt = n.Code, arrived
			// The notice quotes a record, which an erasure could not reach in the server's log.
			event.Err = notice.Newf(n.Code, l.Name, "the alert rule %s counts the records that its filter cannot judge as matches; run 'jlq count --where' with that filter for an example", w.Name)
		}
		w.notify(event)
	}
	return l.Use(l.Name, func(path string, s *query.Source) (err error) {
		q := query.Query{OnBad: query.Skip, Notify: notify}
		private.Of(&q).SetOnMismatch(reader.MismatchWarn)                   // one changed record must not hide the matches in its block
		q.Filter, err = grammar.CompileFilter(cmp.Or(w.Where, "true"), now) // relative times move on
		if err != nil {
			return err
		}
		f := private.Of(q.Filter)
		f.SetCompiled(f.Compiled().MatchingUnusable()) // a missed match is worse than a false one
		for first := true; err == nil && p.Behind && (first || time.Now().Before(deadline)); first = false {
			was := *p
			p.Counts, bad = slices.Clone(p.Counts), 0
			if l.Kind == inspect.KindFile {
				err = p.readFile(ctx, l.Name, path, s.Streamed(), &q, skip, count)
			} else {
				err = p.readPartitions(ctx, l, s, q, skip, count)
			}
			if err != nil {
				*p = was // the next measurement repeats the step
			} else if bad > 0 {
				add(bad)
			}
		}
		return err
	})
}

// logNotice logs the damage and the gaps that the read of a rule meets. A rule reads a few new
// records at a time, so other notices, such as that they lack a field, would be constant noise.
func (m *Manager) logNotice(e query.Event) {
	if n := e.Notice(); n != nil && (notice.IsDamage(n.Code) || n.Code == notice.RecordInvalid || n.Code == notice.RecordTooLarge || notice.IsGap(n.Code) || n.Code == notice.RecordsMissed) {
		m.notices.Warn(m.logger, n)
	}
}

// measureLog returns the next state of e. l has no partitions if it is missing or unreadable.
func (w *watch) measureLog(ctx context.Context, now, deadline time.Time, e entry, l Log) entry {
	p := &e.Progress
	blind := l.Err != nil && len(l.Partitions) == 0
	var err error
	if len(l.Partitions) > 0 {
		err = w.advance(ctx, now, deadline, &e, l)
		blind = err != nil
	} else if !blind {
		p.Offsets = nil // without a cursor, nothing could tell the next log of this name from this one
	}
	if !blind {
		p.Seen, p.Arrived = now, cmp.Or(p.Arrived, now)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, rotation.ErrMoved) || errors.As(err, new(*partition.RangeError)) {
		err = nil // the log was rotated, deleted or trimmed during the read
	}
	p.Counts = slices.DeleteFunc(slices.Clone(p.Counts), func(b bucket) bool { return now.Sub(b.began()) > w.window })
	e.Matches, e.Error, e.over, e.named = 0, "", nil, sample{}
	e.hold = blind || p.Behind && len(l.Partitions) > 0
	for _, c := range p.Counts {
		e.Matches += c.matches()
	}
	if err = cmp.Or(err, l.Err); err != nil && w.Unreadable {
		e.over = append(e.over, "a read error, "+excerpt([]byte(err.Error())))
	}
	if silence := now.Sub(p.Arrived); w.maxSilence > 0 && silence > w.maxSilence && !blind {
		e.over = append(e.over, fmt.Sprintf("had no new record for %s (limit %s)", roundAge(silence), human.Age(w.maxSilence)))
	}
	if w.window > 0 && w.above(e.Matches, w.MaxMatches, e.State == stateFiring) {
		text := fmt.Sprintf("%s in the last %s (limit %d)", human.Count(e.Matches, "matching record"), human.Age(w.window), w.MaxMatches)
		if p.unjudged != "" && now.Sub(p.unjudgedAt) <= w.window {
			text += fmt.Sprintf(", counting those that the filter cannot judge (%s)", p.unjudged)
		}
		if p.sample.name != "" {
			text += suchAs + p.sample.name
			e.named = p.sample
		}
		e.over = append(e.over, text)
	}
	if err != nil || e.hold {
		e.Error = cmp.Or(err, errors.New("some new records have not been read yet")).Error()
	}
	return e
}

// excerpt returns the start of text as one line in backticks, where chat services find no markup.
func excerpt(text []byte) string {
	short := strings.ToValidUTF8(fmt.Sprintf("%.200s", text), "?")
	return "`" + strings.Join(strings.FieldsFunc(short, func(r rune) bool { return r == '`' || !unicode.IsPrint(r) }), " ") + "`"
}
