package partition

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
)

// PlanTrim changes nothing, and also works on a log that is open only for reading.
func TestTrimPlan(t *testing.T) {
	mem := trimFiles(t)
	for _, open := range []func(string, *Options) (*Partition, error){Open, OpenReader} {
		p, err := open("p", &Options{FS: mem})
		require.NoError(t, err)
		plan, err := p.PlanTrim(TrimPolicy{Retention: Retention{MaxRecords: 6}})
		require.NoError(t, err)
		require.Equal(t, "x--", shape(plan))
		require.Equal(t, "0 10 25 false", fmt.Sprint(plan.Start, plan.NewStart, plan.Next, plan.Done))
		require.EqualValues(t, 100, plan.Segments[0].Bytes)
		require.False(t, plan.Segments[0].LastAppend.IsZero())
		requireHolds(t, p, 0, 25)
		_, err = p.PlanTrim(TrimPolicy{Before: 26})
		_, out := errors.AsType[*RangeError](err)
		require.True(t, out, "%v", err)
		require.NoError(t, p.Close())
	}
	p, err := OpenReader("p", &Options{FS: mem})
	require.NoError(t, err)
	require.ErrorIs(t, p.Trim(10), ErrReadOnly)
	require.NoError(t, p.Close())
}

// planNow is the current time for the plans in these tests.
var planNow = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// tens describes a log whose segments have ten records and 100 bytes each. ages has the time since the last append to
// each. The last segment is active.
func tens(start uint64, ages ...time.Duration) trimLog {
	log := trimLog{start: start}
	for i, age := range ages {
		base := start + uint64(i)*10
		log.segs = append(log.segs, trimSeg{base: base, from: base, end: base + 10, bytes: 100, last: planNow.Add(-age), active: i == len(ages)-1})
		log.next = base + 10
	}
	return log
}

func decide(log trimLog, policy TrimPolicy, holds []Hold, seal bool) TrimPlan {
	d := trimPlanner{policy: &policy, log: log, holds: holds, now: planNow, seal: seal}
	return d.plan()
}

// shape summarizes a plan with one character for each segment: x if it is dropped, and - if it is kept.
func shape(p TrimPlan) string {
	var b strings.Builder
	for _, s := range p.Segments {
		b.WriteString(map[string]string{TrimDrop: "x", TrimKeep: "-"}[s.Action])
	}
	return b.String()
}

func TestDecide(t *testing.T) {
	const h = time.Hour
	same := tens(0, 4*h, 3*h, 2*h, 1*h)
	empty := tens(0, 4*h, 3*h, 2*h)
	empty.segs[2].active = false
	empty.segs = append(empty.segs, trimSeg{base: 30, from: 30, end: 30, last: planNow, active: true})
	for _, c := range []struct {
		name   string
		log    trimLog
		policy TrimPolicy
		holds  []Hold
		want   string // sealing is allowed
		reason string // of the first that is kept, or of the last that goes
	}{
		{"nothing asked for", same, TrimPolicy{}, nil, "----", "is kept because no limit is set"},
		{"before a segment", same, TrimPolicy{Before: 20}, nil, "xx--", "extends past offset 19"},
		{"before the middle of one", same, TrimPolicy{Before: 29}, nil, "xx--", "extends past offset 28"},
		{"before the end", same, TrimPolicy{Before: 40}, nil, "xxxx", "is below offset 40"},
		{"everything", same, TrimPolicy{Before: math.MaxUint64}, nil, "xxxx", "all records are dropped"},
		{"everything, the last segment is empty", empty, TrimPolicy{Before: math.MaxUint64}, nil, "xxx-", "is the empty active segment"},
		{"records", same, TrimPolicy{Retention: Retention{MaxRecords: 20}}, nil, "xx--", "is needed for the last 20 records"},
		{"one record more", same, TrimPolicy{Retention: Retention{MaxRecords: 21}}, nil, "x---", "is needed for the last 21 records"},
		{"one record", same, TrimPolicy{Retention: Retention{MaxRecords: 1}}, nil, "xxx-", "is needed for the last 1 record"},
		{"more records than there are", same, TrimPolicy{Retention: Retention{MaxRecords: 1000}}, nil, "----", "is needed for the last 1000 records"},
		{"bytes", same, TrimPolicy{Retention: Retention{MaxBytes: 300}}, nil, "x---", "is needed for the last 300 bytes"},
		{"one byte more", same, TrimPolicy{Retention: Retention{MaxBytes: 301}}, nil, "----", "is needed for the last 301 bytes"},
		{"segments", same, TrimPolicy{Retention: Retention{MaxSegments: 3}}, nil, "x---", "is among the last 3 segments"},
		{"segments, the last is empty", empty, TrimPolicy{Retention: Retention{MaxSegments: 1}}, nil, "xx--", "is among the last 1 segment"},
		{"records, the last is empty", empty, TrimPolicy{Retention: Retention{MaxRecords: 1}}, nil, "xx--", "is needed for the last 1 record"},
		{"age", same, TrimPolicy{Retention: Retention{MaxAge: 150 * time.Minute}}, nil, "xx--", "was last appended to 2h0m0s ago"},
		{"age, to the moment", same, TrimPolicy{Retention: Retention{MaxAge: 3 * h}}, nil, "x---", "was last appended to 3h0m0s ago"},
		{"all too old", same, TrimPolicy{Retention: Retention{MaxAge: time.Minute}}, nil, "xxxx", "was last appended to 1h0m0s ago, more than 1min"},
		{"the strictest decides", same, TrimPolicy{Before: 10, Retention: Retention{MaxRecords: 20, MaxAge: 1000 * h}}, nil, "xx--", "extends past offset 9, is needed for the last 20 records, was last appended to 2h0m0s ago"},
		{"one time in the future", tens(0, 4*h, -1000*h, 2*h, 0), TrimPolicy{Retention: Retention{MaxAge: h}}, nil, "xxx-", "was last appended to 0s ago"},
		{"it goes with the next one only", tens(0, 4*h, -1000*h, 0, 0), TrimPolicy{Retention: Retention{MaxAge: h}}, nil, "x---", "has a modification time in the future; a later segment was last appended to 0s ago"},
		{"the last in the future", tens(0, 4*h, 3*h, -h), TrimPolicy{Retention: Retention{MaxAge: h}}, nil, "xx-", "has a modification time in the future, so its age is unknown"},
		{"all in the future", tens(0, -h, -h, -h), TrimPolicy{Retention: Retention{MaxAge: time.Nanosecond}}, nil, "---", "has a modification time in the future, so its age is unknown"},
		{"a young one before an old one", tens(0, 0, 5*h, 0), TrimPolicy{Retention: Retention{MaxAge: h}}, nil, "---", "was last appended to 0s ago, but a later segment has expired; if this one was copied or repaired, drop it with 'jlq trim --before 10'"},
		{"held", same, TrimPolicy{Before: 30}, []Hold{{"slow", 12}, {"slower", 11}, {"fast", 40}}, "x---", "held by slower, which needs offset 11"},
		{"held for the last record", same, TrimPolicy{Before: 30}, []Hold{{"slow", 19}}, "x---", "held by slow, which needs offset 19"},
		{"held at a joint", same, TrimPolicy{Before: 30}, []Hold{{"slow", 10}}, "x---", "held by slow, which needs offset 10"},
		{"held beyond what goes", same, TrimPolicy{Before: 10}, []Hold{{"slow", 10}}, "x---", "extends past offset 9"},
		{"held from the beginning", same, TrimPolicy{Before: math.MaxUint64}, []Hold{{"new", 0}}, "----", "held by new, which needs offset 0"},
		{"held and forced", same, TrimPolicy{Before: math.MaxUint64, Force: true}, []Hold{{"new", 0}}, "xxxx", "all records are dropped"},
		{"nobody holds what all have read", same, TrimPolicy{Before: math.MaxUint64}, []Hold{{"done", 40}}, "xxxx", "all records are dropped"},
	} {
		t.Run(c.name, func(t *testing.T) {
			plan := decide(c.log, c.policy, c.holds, true)
			require.Equal(t, c.want, shape(plan))
			at := strings.LastIndexByte(c.want, 'x')
			if kept := strings.IndexByte(c.want, '-'); kept >= 0 {
				at = kept
			}
			require.Equal(t, c.reason, plan.Segments[at].Reason)
			require.Equal(t, strings.HasSuffix(c.want, "x") || c.name == "one record", plan.Seals)
			require.Equal(t, c.log.start+uint64(10*strings.Count(c.want, "x")), plan.NewStart)
			require.Equal(t, strings.Contains(c.reason, "held"), len(plan.Held) > 0)
			n, records, bytes := plan.Dropped()
			require.Equal(t, fmt.Sprint(strings.Count(c.want, "x"), " ", 10*n, " ", 100*n), fmt.Sprint(n, " ", records, " ", bytes))
		})
	}
}

// A plan that may not seal, as in background retention, never drops the active segment.
func TestDecideKeepsActive(t *testing.T) {
	plan := decide(tens(0, 3*time.Hour, 2*time.Hour), TrimPolicy{Before: math.MaxUint64}, nil, false)
	require.Equal(t, "x-", shape(plan))
	require.Equal(t, "is the active segment", plan.Segments[1].Reason)
	require.False(t, plan.Seals)
}

// For any log and limits, a plan drops a prefix of the segments. It drops a segment only if some limit allows that, and
// keeps no more than the limits and holds need.
func TestDecideAnything(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log := trimLog{start: rapid.Uint64Range(0, 50).Draw(t, "start")}
		log.next = log.start
		for n := rapid.IntRange(1, 8).Draw(t, "segments"); n > 0; n-- {
			s := trimSeg{base: log.next, from: log.next, active: n == 1, bytes: rapid.Int64Range(1, 50).Draw(t, "bytes")}
			s.end = s.base + rapid.Uint64Range(1, 9).Draw(t, "records")
			s.last = planNow.Add(-time.Duration(rapid.Int64Range(-50, 50).Draw(t, "age")))
			log.segs, log.next = append(log.segs, s), s.end
		}
		policy := TrimPolicy{
			Before: rapid.Uint64Range(0, log.next).Draw(t, "before"),
			Retention: Retention{
				MaxRecords: rapid.Uint64Range(0, 40).Draw(t, "max records"), MaxBytes: rapid.Int64Range(0, 200).Draw(t, "max bytes"),
				MaxSegments: rapid.IntRange(0, 9).Draw(t, "max segments"), MaxAge: time.Duration(rapid.Int64Range(0, 40).Draw(t, "max age")),
			},
		}
		holds := []Hold{{"h", rapid.Uint64Range(0, log.next).Draw(t, "hold")}}
		plan := decide(log, policy, holds, true)

		n, _, _ := plan.Dropped()
		require.Equal(t, strings.Repeat("x", n)+strings.Repeat("-", len(log.segs)-n), shape(plan))
		if n == 0 {
			require.Equal(t, log.start, plan.NewStart)
		} else {
			require.Equal(t, log.segs[n-1].end, plan.NewStart)
		}
		require.LessOrEqual(t, plan.NewStart, max(holds[0].Offset, log.start))
		bytes := int64(0)
		for _, s := range log.segs[n:] {
			bytes += s.bytes
		}
		if n < len(log.segs) && holds[0].Offset >= log.segs[n].end {
			// The next one is kept by every limit that there is.
			next := log.segs[n]
			require.False(t, policy.Before >= next.end)
			require.True(t, policy.MaxRecords == 0 || log.next-next.end < policy.MaxRecords)
			require.True(t, policy.MaxBytes == 0 || bytes-next.bytes < policy.MaxBytes)
			require.True(t, policy.MaxSegments == 0 || len(log.segs)-n-1 < policy.MaxSegments)
		}
		if n > 0 {
			last := log.segs[n-1]
			old := policy.MaxAge > 0 && anyOlder(log.segs[n-1:], policy.MaxAge)
			require.True(t, old || last.end <= policy.Before ||
				policy.MaxRecords > 0 && log.next-plan.NewStart >= policy.MaxRecords ||
				policy.MaxBytes > 0 && bytes >= policy.MaxBytes ||
				policy.MaxSegments > 0 && len(log.segs)-n >= policy.MaxSegments)
		}
	})
}

func anyOlder(segs []trimSeg, age time.Duration) bool {
	for _, s := range segs {
		if !s.last.After(planNow) {
			return planNow.Sub(s.last) > age
		}
	}
	return false
}

// The planner ignores segments before the start of the log. If the first segment begins after that start, the gap is a
// missing segment.
func TestSegmentsFrom(t *testing.T) {
	pairs := func(bases ...uint64) (out []segment.Pair) {
		for _, base := range bases {
			out = append(out, segment.PairAt("p", base))
		}
		return out
	}
	show := func(log trimLog) string {
		var b strings.Builder
		for _, s := range log.segs {
			fmt.Fprintf(&b, "%d:%d-%d", s.base, s.from, s.end)
			if s.missing {
				b.WriteString(" away")
			}
			if s.active {
				b.WriteString(" active")
			}
			b.WriteString("; ")
		}
		return b.String()
	}
	require.Equal(t, "0:0-10; 10:10-20 active; ", show(segmentsFrom(0, 20, pairs(0, 10)).withMissing(nil)))
	require.Equal(t, "10:10-20; 20:20-20 active; ", show(segmentsFrom(10, 20, pairs(0, 10, 20)).withMissing(nil)))
	require.Equal(t, "0:0-10 away; 10:10-20 active; ", show(segmentsFrom(0, 20, pairs(10)).withMissing(nil)))
	require.Equal(t, "0:5-10; 10:10-20 active; ", show(segmentsFrom(5, 20, pairs(0, 10)).withMissing(nil)))
	require.Equal(t, "", show(segmentsFrom(0, 0, nil).withMissing(nil)))
}

// FilesBelow returns only the segments that certainly end at or before the start offset.
func TestFilesBelow(t *testing.T) {
	const a, b, c = "00000000000000000000", "00000000000000000010", "00000000000000000020"
	show := func(start uint64, names ...string) (bases []uint64) {
		mem := vfstest.NewMem()
		require.NoError(t, mem.Mkdir("p", 0o700))
		for _, name := range names {
			require.NoError(t, vfs.ReplaceFile(mem, "p/"+name, nil, 0o600))
		}
		found, err := segment.LocalLog{Path: "p"}.Segments(mem).List()
		require.NoError(t, err)
		for _, f := range segment.FilesBelow(found, start) {
			bases = append(bases, f.Base)
		}
		return bases
	}
	require.Nil(t, show(0, a+".index", a+".jsonl", b+".index", b+".jsonl"))
	require.Equal(t, []uint64{0}, show(10, a+".index", a+".jsonl", b+".index", b+".jsonl"))
	require.Equal(t, []uint64{0, 10}, show(20, a+".index", b+".jsonl", c+".index", c+".jsonl", c+".torn-5"))
	require.Nil(t, show(10, a+".index", a+".jsonl", c+".jsonl"), "the segment that holds start is away")
	require.Nil(t, show(5, a+".index", a+".jsonl", b+".jsonl"), "start lies within the segment")
	require.Equal(t, []uint64{0}, show(15, a+".index", a+".torn-0", b+".jsonl", "x.jsonl"))
}

// A segment's age survives an edit or a rebuilt index, because several file times are consulted. If those times are
// implausible, the plan keeps the segment and says so. Each case changes some file times, and trims at an age of one
// day.
func TestSegmentAge(t *testing.T) {
	now := time.Now().Add(-time.Minute).Truncate(time.Second)
	old, wrong := now.Add(-48*time.Hour), time.Unix(86400, 0)
	const first, second = "00000000000000000000", "00000000000000000001"
	for name, c := range map[string]struct {
		appended time.Time
		files    string // the pattern of the files whose time is set to changed
		changed  time.Time
		prepare  func(*Partition, segment.Pair) error // runs after that, on the first segment
		dropped  int
		misdated bool
	}{
		"saved":                    {appended: old, files: first + ".jsonl", changed: now, dropped: 3},
		"all saved":                {appended: old, files: "*.jsonl", changed: now, dropped: 3},
		"saved in the future":      {appended: old, files: "*.jsonl", changed: now.Add(time.Hour), dropped: 3},
		"index rebuilt":            {appended: old, files: "*.index", changed: now, dropped: 3},
		"all files copied":         {appended: old, files: first + ".*", changed: now, misdated: true},
		"clock set back later":     {appended: now, files: second + ".*", changed: wrong, misdated: true},
		"index with a wrong clock": {appended: now, files: "*.index", changed: wrong},
		"sums with a wrong clock":  {appended: now, files: "*.crc", changed: wrong},
		"saved and compressed": {appended: old, files: first + ".jsonl", changed: now, dropped: 3,
			prepare: func(p *Partition, _ segment.Pair) error {
				_, err := Compress(t.Context(), p.Path(), nil, CompressOptions{})
				return err
			}},
		"only an index, with a wrong clock": {appended: now, files: first + ".index", changed: wrong,
			prepare: func(_ *Partition, s segment.Pair) error { return os.Remove(s.Checksums()) }},
		"records after the index": {appended: old, misdated: true,
			prepare: func(_ *Partition, s segment.Pair) error {
				if err := os.WriteFile(s.Records, []byte("{}\n{}\n"), 0o600); err != nil {
					return err
				}
				return os.Chtimes(s.Records, now, now)
			}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			p := mustOpen(t, dir, &Options{Sync: SyncOS})
			defer p.Close()
			for range 3 {
				_, err := p.Append([]byte("{}"))
				require.NoError(t, err)
				require.NoError(t, p.Roll())
			}
			touch := func(pattern string, at time.Time) {
				paths, err := filepath.Glob(filepath.Join(dir, pattern))
				require.NoError(t, err)
				require.NotEmpty(t, paths)
				for _, path := range paths {
					require.NoError(t, os.Chtimes(path, at, at))
				}
			}
			touch("0*", c.appended)
			if c.files != "" {
				touch(c.files, c.changed)
			}
			if c.prepare != nil {
				require.NoError(t, c.prepare(p, segment.PairAt(dir, 0)))
			}
			described := p.Log().Info().Segments[0].LastAppend

			plan, err := p.ApplyTrim(TrimPolicy{Retention: Retention{MaxAge: 24 * time.Hour}})
			require.NoError(t, err)
			require.Equal(t, c.dropped, plan.dropped())
			require.Equal(t, c.misdated, plan.misdated)
			if c.misdated {
				require.Contains(t, plan.Segments[0].Reason, "jlq trim --before 1")
			}
			require.Equal(t, plan.Segments[0].LastAppend, described)
		})
	}
}

// A plan can drop segments whose files are missing. Adjacent missing segments appear as one.
func TestTrimAway(t *testing.T) {
	mem := trimFiles(t)
	for _, base := range []uint64{0, 10} {
		pair := segment.PairAt("p", base)
		require.NoError(t, mem.Rename(pair.Records, pair.Records+".cold"))
		require.NoError(t, mem.Rename(pair.Index, pair.Index+".cold"))
	}
	p, err := OpenReader("p", &Options{FS: mem})
	require.NoError(t, err)
	plan, err := p.PlanTrim(TrimPolicy{Before: 20})
	require.NoError(t, err)
	require.Equal(t, "x-", shape(plan))
	require.True(t, plan.Segments[0].Away)
	require.EqualValues(t, 20, plan.Segments[0].Records)
	require.NoError(t, p.Close())
}

// takeAway renames a segment's records file, and optionally its index, as a move to cold storage would.
func takeAway(t testing.TB, fsys vfs.FS, base uint64, index bool) {
	t.Helper()
	pair := segment.PairAt("p", base)
	require.NoError(t, fsys.Rename(pair.Records, pair.Records+".cold"))
	if index {
		require.NoError(t, fsys.Rename(pair.Index, pair.Index+".cold"))
	}
}

// rows shows the segments of a plan.
func rows(plan TrimPlan) (shown []string) {
	for _, s := range plan.Segments {
		text := fmt.Sprintf("%d: %d records, %d bytes", s.Base, s.Records, s.Bytes)
		if s.Away {
			text += ", away"
		}
		shown = append(shown, text+", "+s.Action)
	}
	return shown
}

// A missing segment between two others has its own row in a plan, so the previous segment can be dropped without it.
func TestTrimMiddleAway(t *testing.T) {
	for _, index := range []bool{true, false} {
		t.Run(fmt.Sprint("index too: ", index), func(t *testing.T) {
			mem := trimFiles(t)
			takeAway(t, mem, 10, index)
			p := mustOpen(t, "p", &Options{FS: mem})
			plan, err := p.PlanTrim(TrimPolicy{Before: 10})
			require.NoError(t, err)
			require.Equal(t, []string{"0: 10 records, 100 bytes, drop", "10: 10 records, 0 bytes, away, keep", "20: 5 records, 50 bytes, keep"}, rows(plan))
			require.NoError(t, p.Trim(10))
			start, _ := p.Bounds()
			require.EqualValues(t, 10, start)

			// An explicit offset drops the missing segment too, and the plan says that it is missing.
			plan, err = p.ApplyTrim(TrimPolicy{Before: 20})
			require.NoError(t, err)
			require.Equal(t, []string{"10: 10 records, 0 bytes, away, drop", "20: 5 records, 50 bytes, keep"}, rows(plan))
			require.Equal(t, "is below offset 20; its files are missing", plan.Segments[0].Reason)
			requireHolds(t, p, 20, 25)
			require.NoError(t, p.Close())
		})
	}
}

// If a segment's index is too short, the plan takes its number of records from the name of the next segment, and
// reports no missing one.
func TestTrimAwayBehindShortIndex(t *testing.T) {
	mem := trimFiles(t)
	name := segment.PairAt("p", 0).Index
	f, err := mem.Open(name, os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(5*8))
	require.NoError(t, f.Close())
	p := mustOpen(t, "p", &Options{FS: mem})
	plan, err := p.PlanTrim(TrimPolicy{Before: 10})
	require.NoError(t, err)
	require.Equal(t, "0: 10 records, 100 bytes, drop", rows(plan)[0])
	require.NoError(t, p.Close())
}

// A missing segment has no known age, so MaxAge drops neither it nor any later one. Limits by count or size drop it if
// enough follows it.
func TestDecideAway(t *testing.T) {
	const h = time.Hour
	middle := func() trimLog {
		log := tens(0, 40*h, 30*h, 20*h, 10*h, 0)
		s := &log.segs[1]
		s.missing, s.bytes, s.last = true, 0, time.Time{}
		return log
	}
	for _, c := range []struct {
		name   string
		policy TrimPolicy
		want   string
		reason string // the reason for the missing segment
	}{
		{"age", TrimPolicy{Retention: Retention{MaxAge: h}}, "x----", "is missing, so its age is unknown"},
		{"records, not enough behind it", TrimPolicy{Retention: Retention{MaxRecords: 31}}, "x----", "is needed for the last 31 records"},
		{"records behind it", TrimPolicy{Retention: Retention{MaxRecords: 30}}, "xx---", "is followed by at least 30 records; its files are missing"},
		{"bytes behind it", TrimPolicy{Retention: Retention{MaxBytes: 300}}, "xx---", "is followed by at least 300 bytes; its files are missing"},
		{"its bytes are not known", TrimPolicy{Retention: Retention{MaxBytes: 301}}, "-----", "is needed for the last 301 bytes"},
		{"segments behind it", TrimPolicy{Retention: Retention{MaxSegments: 3}}, "xx---", "is followed by at least 3 segments; its files are missing"},
		{"below an offset", TrimPolicy{Before: 35}, "xxx--", "is below offset 35; its files are missing"},
		{"everything", TrimPolicy{Before: math.MaxUint64}, "xxxxx", "all records are dropped; its files are missing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			plan := decide(middle(), c.policy, nil, true)
			require.Equal(t, c.want, shape(plan))
			require.Equal(t, c.reason, plan.Segments[1].Reason)
		})
	}

	// A segment with a time in the future takes the age of the next one that exists.
	// A missing first segment keeps all later ones.
	log := middle()
	log.segs[0].last = planNow.Add(h)
	require.Equal(t, "x----", shape(decide(log, TrimPolicy{Retention: Retention{MaxAge: h}}, nil, false)))
	log.segs[0].missing = true
	require.Equal(t, "-----", shape(decide(log, TrimPolicy{Retention: Retention{MaxAge: h}}, nil, false)))
}

// MaxAge does not drop a segment in cold storage, however old its neighbors are. It is readable again once it is back.
func TestRetentionKeepsWhatIsAway(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	p := mustOpen(t, dir, &Options{SegmentRecords: 10})
	appendLines(t, p, 0, 35)
	require.NoError(t, p.Close())
	long := time.Now().Add(-240 * time.Hour)
	require.NoError(t, os.Chtimes(segment.PairAt(dir, 0).Records, long, long))
	require.NoError(t, os.Chtimes(segment.PairAt(dir, 20).Records, long, long))
	cold := segment.PairAt(dir, 10)
	for _, name := range []string{cold.Records, cold.Index} {
		require.NoError(t, os.Rename(name, name+".cold"))
	}

	p = mustOpen(t, dir, &Options{SegmentRecords: 10, Retention: Retention{MaxAge: 24 * time.Hour}})
	require.Eventually(t, func() bool { return p.Stats().Retention.Rounds > 0 }, 10*time.Second, time.Millisecond)
	start, _ := p.Bounds()
	require.EqualValues(t, 10, start)
	for _, name := range []string{cold.Records, cold.Index} {
		require.NoError(t, os.Rename(name+".cold", name))
	}
	got, err := p.Get(15)
	require.NoError(t, err)
	require.Equal(t, string(line(15)), string(got))
	require.NoError(t, p.Close())
	require.Equal(t, 0, strings.Count(p.Stats().Retention.Error, "away"))
}

// If eight of ten segments are missing, a plan marks them all as missing, and does not count their records with the
// first segment.
func TestTrimMostAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := mustOpen(t, "p", &Options{FS: mem, SegmentRecords: 1})
		appendLines(t, p, 0, 10)
		for base := range uint64(8) {
			takeAway(t, mem, base+1, base%2 == 0)
		}
		plan, err := p.PlanTrim(TrimPolicy{Retention: Retention{MaxSegments: 2}})
		require.NoError(t, err)
		require.EqualValues(t, 1, plan.Segments[0].Records)
		for i := range plan.Segments[1 : len(plan.Segments)-1] {
			require.True(t, plan.Segments[i+1].Away, "%v", rows(plan))
		}
		require.NoError(t, p.Close())
	})
}

// A segment can be listed but unreachable, as a link to an unmounted disk is. Its cached size must not make the planner
// retry forever.
func TestTrimUnreachableSegment(t *testing.T) {
	unreachable, stats := false, 0
	fsys := vfstest.NewFault(trimFiles(t), func(op vfstest.Op) error {
		if !unreachable || op.Kind != vfstest.OpStat || op.Path != segment.PairAt("p", 0).Records {
			return nil
		}
		stats++
		if stats > 100 {
			return errors.New("the planner does not terminate")
		}
		return os.ErrNotExist
	})
	p := mustOpen(t, "p", &Options{FS: fsys})
	for _, unreachable = range []bool{false, true} {
		plan, err := p.PlanTrim(TrimPolicy{Before: 10})
		require.NoError(t, err)
		require.Equal(t, unreachable, plan.Segments[0].Away)
	}
	require.NoError(t, p.Close())
}

// coldLog writes a log with segments of ten records, whose last appends have the given ages. It also creates a
// directory for cold storage.
func coldLog(t testing.TB, ages ...time.Duration) *shelf {
	t.Helper()
	base := t.TempDir()
	s := &shelf{filepath.Join(base, "p"), filepath.Join(base, "cold")}
	require.NoError(t, os.Mkdir(s.cold, 0o700))
	p := mustOpen(t, s.dir, &Options{SegmentRecords: 10})
	for i := range 10*len(ages) + 5 {
		appendOne(t, p, i)
	}
	require.NoError(t, p.Close())
	for i, age := range ages {
		at := time.Now().Add(-age)
		require.NoError(t, os.Chtimes(filepath.Join(s.dir, fmt.Sprintf("%020d.jsonl", 10*i)), at, at))
	}
	return s
}

// requireLeft checks that the log holds exactly line(start) to line(next-1).
func requireLeft(t testing.TB, p *Partition, start, next int) {
	t.Helper()
	from, to := p.Bounds()
	require.Equal(t, fmt.Sprint(start, next), fmt.Sprint(from, to))
	at := start
	for rec, err := range p.Records(from) {
		require.NoError(t, err)
		require.Equal(t, string(line(at)), string(rec.Data))
		at++
	}
	require.Equal(t, next, at)
}

// By the file names alone, the records of a missing segment seem to belong to the previous one. They must not be
// dropped by that segment's age.
func TestTrimAgeOfAway(t *testing.T) {
	s := coldLog(t, 9*time.Hour, time.Hour, time.Minute)
	policy := TrimPolicy{Retention: Retention{MaxAge: 5 * time.Hour}}
	start := func() uint64 {
		p := mustOpen(t, s.dir, nil)
		plan, err := p.ApplyTrim(policy)
		require.NoError(t, err)
		require.NoError(t, p.Close())
		return plan.NewStart
	}
	require.NoError(t, s.move(s.dir, s.cold, 10, ".jsonl", ".index"))
	require.EqualValues(t, 10, start(), "what is away was appended to an hour ago, for all that is known")
	require.NoError(t, s.move(s.cold, s.dir, 10, ".jsonl", ".index"))
	require.EqualValues(t, 10, start())
	p := mustOpen(t, s.dir, nil)
	requireLeft(t, p, 10, 35)
	require.NoError(t, p.Close())
}

// A segment that is trimmed while it is in cold storage is no longer part of the log. If its files come back, they are
// ignored but not removed.
func TestTrimWhileAway(t *testing.T) {
	s := coldLog(t, time.Hour, time.Hour, time.Minute)
	require.NoError(t, s.move(s.dir, s.cold, 0, ".jsonl", ".index"))
	p := mustOpen(t, s.dir, nil)
	_, err := p.Get(3)
	require.True(t, missing(err), "%v", err)
	plan, err := p.ApplyTrim(TrimPolicy{Before: 20})
	require.NoError(t, err)
	require.True(t, plan.Segments[0].Away)
	require.EqualValues(t, 20, plan.NewStart)
	require.NoError(t, s.move(s.cold, s.dir, 0, ".jsonl", ".index"))
	for _, at := range []uint64{3, 13} {
		_, err = p.Get(at)
		requireGone(t, err, at, 20, 35)
	}
	requireLeft(t, p, 20, 35)
	require.NoError(t, p.Close())
	for _, problem := range problems(t, s.dir) {
		require.True(t, problem.Note, "%+v", problem) // The note says that the segment is before the start.
	}
	p = mustOpen(t, s.dir, nil)
	requireLeft(t, p, 20, 35)
	require.NoError(t, p.Close())
	require.FileExists(t, filepath.Join(s.dir, "00000000000000000000.jsonl"), "it is nobody's to remove")
}

// MaxRecords also counts the records of missing segments, so moving segments to cold storage does not change what the
// log keeps.
func TestRetentionGoesOnBesideAway(t *testing.T) {
	for _, base := range []uint64{0, 10, 20} {
		s := coldLog(t, time.Hour, time.Hour, time.Hour)
		require.NoError(t, s.move(s.dir, s.cold, base, ".jsonl", ".index"))
		p := mustOpen(t, s.dir, nil)
		plan, err := p.PlanTrim(TrimPolicy{Retention: Retention{MaxRecords: 5}})
		require.NoError(t, err)
		require.EqualValues(t, 30, plan.NewStart, "without %d", base)
		plan, err = p.PlanTrim(TrimPolicy{Retention: Retention{MaxRecords: 30}})
		require.NoError(t, err)
		require.Zero(t, plan.NewStart, "without %d", base)
		require.NoError(t, p.Close())
	}
}
