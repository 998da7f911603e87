package query_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/erase"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// timedLine is what the model knows of a record.
type timedLine struct {
	// wall is the time as it is written, taken as UTC. It is zero if the record has no readable time.
	wall       time.Time
	zoneless   bool
	unreadable bool
	erased     bool
}

// in returns the time of l for a reader in zone. The model stays clear of clock changes.
func (l timedLine) in(zone *time.Location) time.Time {
	if !l.zoneless {
		return l.wall
	}
	_, offset := l.wall.In(zone).Zone()
	return l.wall.Add(-time.Duration(offset) * time.Second)
}

// timeModel is a partition with a history, and the records that it must have.
type timeModel struct {
	t     *testing.T
	rng   *rand.Rand
	dir   string
	lines []timedLine // by offset, including the trimmed ones
	start uint64

	field string // the time field of all searches
	zone  *time.Location
	pad   string
	// These are the shares of the records, in percent, that are late, have no time, and have no zone.
	late, untimed, zoneless int
	unreadable              bool // a few records have a time that cannot be read
}

var modelEpoch = time.Date(2026, 1, 10, 0, 0, 0, 0, time.UTC)

func minute(n int) time.Time { return modelEpoch.Add(time.Duration(n) * time.Minute) }

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func newTimeModel(t *testing.T, rng *rand.Rand, padBytes int) *timeModel {
	m := &timeModel{t: t, rng: rng, dir: filepath.Join(t.TempDir(), "log"), pad: strings.Repeat("x", padBytes), zone: time.UTC}
	m.late, m.untimed, m.unreadable = oneOf(rng, 0, 1, 100), oneOf(rng, 0, 5, 80), rng.IntN(4) == 0
	if name := oneOf(rng, "", "", "UTC", "Asia/Kolkata", "America/Los_Angeles"); name != "" {
		var err error
		m.zone, err = time.LoadLocation(name)
		require.NoError(t, err)
		m.field, m.zoneless = "ts@"+name, oneOf(rng, 50, 100)
	}
	return m
}

// nextRecord adds a record to the model, and returns its text.
func (m *timeModel) nextRecord() []byte {
	n := len(m.lines)
	line, value := timedLine{wall: minute(n)}, ""
	if m.rng.IntN(100) < m.late {
		line.wall = minute(m.rng.IntN(n + 100))
	}
	switch {
	case m.unreadable && m.rng.IntN(150) == 0:
		line, value = timedLine{unreadable: true}, "99:99 on some day"
	case m.rng.IntN(100) < m.untimed:
		m.lines = append(m.lines, timedLine{})
		return fmt.Appendf(nil, oneOf(m.rng, `{"n":%d,"pad":"%s"}`, `"at frame %d %s"`), n, m.pad)
	case m.rng.IntN(100) < m.zoneless:
		line.zoneless, value = true, line.wall.Format(time.DateTime)
	default:
		value = line.wall.In(time.FixedZone("", 1800*m.rng.IntN(9))).Format(time.RFC3339)
	}
	m.lines = append(m.lines, line)
	return fmt.Appendf(nil, `{"ts":%q,"n":%d,"pad":"%s"}`, value, n, m.pad)
}

// write calls change with a writer of the log.
func (m *timeModel) write(change func(*partition.Partition) error) {
	p, err := partition.Open(m.dir, &partition.Options{Sync: partition.SyncOS})
	require.NoError(m.t, err)
	require.NoError(m.t, errors.Join(change(p), p.Close()))
}

func (m *timeModel) appendTo(p *partition.Partition, n int) error {
	for range n {
		if _, err := p.Append(m.nextRecord()); err != nil {
			return err
		}
	}
	return nil
}

func (m *timeModel) anyOffset() uint64 {
	return m.start + m.rng.Uint64N(uint64(len(m.lines))-m.start)
}

// change applies one random operation to the log and the model, and returns its name. blockBytes is the size of the blocks
// of a search index that it builds.
func (m *timeModel) change(blockBytes int) string {
	t, ctx := m.t, m.t.Context()
	name := oneOf(m.rng, "append", "append", "roll", "compress", "trim", "erase", "crash", "index", "index", "spoil the index")
	switch name {
	case "append":
		m.write(func(p *partition.Partition) error { return m.appendTo(p, 1+m.rng.IntN(150)) })
	case "roll":
		m.write(func(p *partition.Partition) error {
			return errors.Join(m.appendTo(p, 1), p.Roll(), m.appendTo(p, m.rng.IntN(50)))
		})
	case "compress":
		_, err := partition.Compress(ctx, m.dir, nil, partition.CompressOptions{})
		require.NoError(t, err)
	case "trim":
		m.write(func(p *partition.Partition) error {
			err := p.Trim(m.start + (m.anyOffset()-m.start)/3)
			m.start, _ = p.Bounds()
			return err
		})
	case "erase":
		from := m.anyOffset()
		to := min(from+1+m.rng.Uint64N(10), uint64(len(m.lines)))
		span := query.Range{From: query.Bound{Kind: query.AtOffset, N: from}, To: query.Bound{Kind: query.AtOffset, N: to}}
		_, err := erase.Run(ctx, m.dir, erase.Selection{Ranges: []query.Range{span}}, &erase.Options{Execute: true})
		require.NoError(t, err)
		for i := from; i < to; i++ {
			m.lines[i] = timedLine{erased: true}
		}
	case "crash":
		m.crash()
	case "index":
		log, err := reader.Open(m.dir, nil)
		require.NoError(t, err)
		_, err = skipindex.Update(ctx, log, &skipindex.Options{BlockBytes: blockBytes, TimeField: jsonl.TimeField{Name: m.field}})
		require.NoError(t, errors.Join(err, log.Close()))
	default:
		files, err := filepath.Glob(filepath.Join(m.dir, "*.search"))
		require.NoError(t, err)
		if len(files) > 0 && m.rng.IntN(2) == 0 {
			require.NoError(t, os.Remove(oneOf(m.rng, files...)))
		} else if len(files) > 0 {
			require.NoError(t, os.Truncate(oneOf(m.rng, files...), m.rng.Int64N(600)))
		}
	}
	return name
}

// crash recovers from a state in which an append has reached only the records file, and ends in a torn record. It continues
// in a copy, so no file has its old identity.
func (m *timeModel) crash() {
	copied := filepath.Join(m.t.TempDir(), "log")
	require.NoError(m.t, os.CopyFS(copied, os.DirFS(m.dir)))
	m.write(func(p *partition.Partition) error { return m.appendTo(p, 1+m.rng.IntN(50)) })
	files, err := filepath.Glob(filepath.Join(m.dir, "*.jsonl"))
	require.NoError(m.t, err)
	active := slices.Max(files)
	records, err := os.ReadFile(active)
	require.NoError(m.t, err)
	require.NoError(m.t, os.WriteFile(filepath.Join(copied, filepath.Base(active)), append(records, `{"ts":"2026-01-1`...), 0o600))
	m.dir = copied
	m.write(func(p *partition.Partition) error {
		_, next := p.Bounds()
		m.lines = m.lines[:next] // Recovery may drop the records that the index lacks.
		return nil
	})
}

// scanned is the result of testing each retained record of the model in turn.
type scanned struct {
	offsets     []uint64
	first       uint64    // the first record with a time of Since or later, or the end of the log
	firstTime   time.Time // of the first record that has one; zero if none has
	unreadable  bool
	timeInRange bool
}

func (m *timeModel) scan(r reader.TimeRange) scanned {
	s := scanned{first: uint64(len(m.lines))}
	inRange := r.Since.IsZero()
	for i := m.start; i < uint64(len(m.lines)); i++ {
		line := m.lines[i]
		if !line.wall.IsZero() {
			at := line.in(m.zone)
			inRange = !at.Before(r.Since) && (r.Until.IsZero() || at.Before(r.Until))
			s.timeInRange = s.timeInRange || inRange
			if s.firstTime.IsZero() {
				s.firstTime = at
			}
			if !at.Before(r.Since) {
				s.first = min(s.first, i)
			}
		}
		s.unreadable = s.unreadable || line.unreadable
		if inRange && !line.erased {
			s.offsets = append(s.offsets, i)
		}
	}
	return s
}

// check compares the ways to search for a random range with a scan of the model.
func (m *timeModel) check(s *query.Source, history []string) {
	t, rng := m.t, m.rng
	since := rng.IntN(len(m.lines)+200) - 100
	times := reader.TimeRange{Since: minute(since), Until: minute(since + 1 + rng.IntN(300)), Field: m.field, Scan: rng.IntN(6) == 0}
	if rng.IntN(2) == 0 {
		shift := timedLine{wall: modelEpoch, zoneless: true}.in(m.zone).Sub(modelEpoch)
		times.Since, times.Until = times.Since.Add(shift), times.Until.Add(shift)
	}
	switch rng.IntN(4) {
	case 0:
		times.Since = time.Time{}
	case 1:
		times.Until = time.Time{}
	}
	want := m.scan(times)
	if want.firstTime.IsZero() {
		return
	}
	var wantGaps []notice.Code
	if m.start > 0 && !times.Until.IsZero() && !want.firstTime.Before(times.Until) && !want.timeInRange {
		wantGaps = append(wantGaps, notice.RecordsTrimmed)
	}
	if want.unreadable {
		wantGaps = append(wantGaps, notice.TimeUnreadable)
	}

	var gaps []notice.Code
	q := query.Query{Times: times, Workers: 1 + rng.IntN(4), NoSearchIndex: rng.IntN(6) == 0, Notify: func(e query.Event) {
		if n := e.Notice(); n != nil && n.AffectsResult {
			gaps = append(gaps, n.Code)
		}
	}}
	way := oneOf(rng, "forward", "backward", "last", "range", "count", "position")
	about := fmt.Sprintf("%s, %+v, after %v", way, times, history)
	switch way {
	case "backward":
		q.Reverse = true
		slices.Reverse(want.offsets)
	case "last":
		q.Take, want.offsets = query.Last(5), want.offsets[max(len(want.offsets)-5, 0):]
	case "range", "position":
		if !times.Since.IsZero() {
			q.Range.From, q.Times.Since = query.Bound{Kind: query.AtTime, Time: times.Since}, time.Time{}
		}
	}
	if way == "position" && !times.Since.IsZero() {
		spans, err := s.Spans(t.Context(), &q)
		require.NoError(t, err, about)
		require.Equal(t, want.first, spans[0].From, about)
		return
	}

	var err error
	if way == "count" {
		var n uint64
		n, err = s.Count(t.Context(), &q)
		require.EqualValues(t, len(want.offsets), n, about)
	} else {
		var got []uint64
		_, err = s.Run(t.Context(), &q, func(rec *query.Record) error {
			got = append(got, rec.ID.Offset)
			return nil
		})
		require.True(t, slices.Equal(want.offsets, got), "%s\nwant %v\ngot  %v", about, want.offsets, got)
	}
	require.ElementsMatch(t, wantGaps, gaps, about)
	if len(wantGaps) > 0 {
		require.ErrorIs(t, err, query.ErrSkipped, about)
	} else {
		require.NoError(t, err, about)
	}
}

// checkFollower appends records while a query follows the log from a random time.
func (m *timeModel) checkFollower(s *query.Source, history []string) {
	t := m.t
	times := reader.TimeRange{Since: minute(len(m.lines) - 10 + m.rng.IntN(20)), Field: m.field}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var got []uint64
	var end uint64
	q := query.Query{Times: times, Follow: true, Notify: func(e query.Event) {
		if e.Kind != query.Following {
			return
		}
		m.write(func(p *partition.Partition) error {
			err := m.appendTo(p, 20)
			// The last record is certainly in the range, so it shows that the follower has read all others.
			last := timedLine{wall: minute(len(m.lines) + 100)}
			m.lines = append(m.lines, last)
			var lastErr error
			end, lastErr = p.Append(fmt.Appendf(nil, `{"ts":%d}`, last.wall.Unix()))
			return errors.Join(err, lastErr)
		})
	}}
	_, err := s.Run(ctx, &q, func(rec *query.Record) error {
		got = append(got, rec.ID.Offset)
		if rec.ID.Offset == end {
			cancel()
		}
		return nil
	})
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, m.scan(times).offsets, got, "following from %s, after %v", times.Since, history)
}

// run changes the log a number of times, and searches it after each change.
func (m *timeModel) run(records, changes, blockBytes int) {
	m.write(func(p *partition.Partition) error { return m.appendTo(p, records) })
	var history []string
	for range changes {
		s, err := query.Open(m.dir, nil)
		require.NoError(m.t, err)
		for range 6 { // The later searches use the summary that the first has left.
			m.check(s, history)
		}
		if m.rng.IntN(3) == 0 {
			m.checkFollower(s, history)
			m.check(s, history)
		}
		require.NoError(m.t, s.Close())
		history = append(history, m.change(blockBytes))
	}
}

// A search by time gives the records and the gaps that a scan gives, whatever the order of the records, the history of the
// log and the state of its stored times.
func TestSearchByTimeModel(t *testing.T) {
	rng := testplan.Rand(t)
	for range testplan.Count(2, 12, 200) {
		newTimeModel(t, rng, 0).run(300+rng.IntN(600), 12, 300+rng.IntN(3000))
	}
}

// The same holds for a partition that is large enough for its writer to store the times of its blocks.
func TestSearchByTimeModelOfLargeLog(t *testing.T) {
	testplan.From(t, testplan.CI)
	rng := testplan.Rand(t)
	for range testplan.Count(0, 2, 12) {
		newTimeModel(t, rng, 30<<10).run(800, 8, skipindex.BlockBytes)
	}
}
