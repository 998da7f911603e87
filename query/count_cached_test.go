package query

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// changingLog is a "file", "partition" or "topic" that is changed in every way between counts.
type changingLog struct {
	t          *testing.T
	rng        *rand.Rand
	kind, path string
	parts      []string // the file, or the partitions
	now        time.Time
	pace       time.Duration // the mean time between records
	workers    int
	odd        int // the records in 1000 that cause a warning
}

func (l *changingLog) create() {
	require.NoError(l.t, os.RemoveAll(l.path))
	l.now, l.parts = noon, []string{l.path}
	if l.kind == "topic" {
		require.NoError(l.t, topic.Create(l.path, 2, nil))
		l.parts = []string{topic.PartitionPath(l.path, 0), topic.PartitionPath(l.path, 1)}
	}
	l.append(120)
	l.index()
}

func (l *changingLog) append(n int) {
	for _, part := range l.parts {
		var lines [][]byte
		for range n {
			l.now = l.now.Add(time.Duration(l.rng.Int64N(2 * int64(l.pace))))
			ts := l.now.Format(time.RFC3339Nano)
			line := fmt.Sprintf(`{"ts":%q,"level":%q,"n":%d}`, ts, pick(l.rng, "info", "info", "warn", "error"), l.rng.IntN(10))
			if l.rng.IntN(1000) < l.odd {
				line = pick(l.rng, `{"level":"info"}`, `{"ts":"`+ts+`"}`, `{"ts":"`+ts+`","level":"loud","n":"7","rare":1}`,
					`{"a":1,"b":2,"ts":"`+ts+`","time":"2020-01-01T00:00:00Z","level":"info","severity":"error"}`,
					`{"ts":"`+noon.Format(time.RFC3339)+`","level":"warn"}`)
				if l.workers == 1 && l.rng.IntN(6) == 0 { // several workers race to find an envelope
					line = `{"log":"{\"level\":\"warn\"}\n","stream":"stdout","time":"` + ts + `"}`
				}
				if l.kind == "file" && l.rng.IntN(4) == 0 {
					line = pick(l.rng, "", "text", line[1:])
				}
			}
			lines = append(lines, []byte(line))
		}
		if l.kind != "file" {
			appendTo(l.t, part, uint64(max(50, n/2)), lines...)
			continue
		}
		f := must(os.OpenFile(part, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))
		must(f.Write(append(bytes.Join(lines, newline), '\n')))
		require.NoError(l.t, f.Close())
	}
}

func (l *changingLog) index() {
	for _, part := range l.parts {
		log := must(reader.Open(part, nil))
		must(skipindex.Update(l.t.Context(), log, &skipindex.Options{BlockBytes: 700}))
		require.NoError(l.t, log.Close())
	}
}

// edit replaces a level in place by text of the same size, and may hide that.
func (l *changingLog) edit(text string) {
	path := pick(l.rng, l.parts...)
	if l.kind != "file" {
		path = pick(l.rng, must(filepath.Glob(filepath.Join(path, "*.jsonl")))...)
	}
	data, info := must(os.ReadFile(path)), must(os.Stat(path))
	from := l.rng.IntN(len(data) + 1)
	if i := bytes.Index(data[from:], []byte(`"info"`)); i >= 0 {
		f := must(os.OpenFile(path, os.O_WRONLY, 0))
		must(f.WriteAt([]byte(text), int64(from+i)))
		require.NoError(l.t, f.Close())
	}
	if l.rng.IntN(2) == 0 && runtime.GOOS != "windows" {
		require.NoError(l.t, os.Chtimes(path, info.ModTime(), info.ModTime()))
	}
}

// change makes a random change, and returns its name.
func (l *changingLog) change() string {
	ctx, opts := l.t.Context(), &partition.Options{Sync: partition.SyncOS}
	name := pick(l.rng, "append", "append and index", "edit", "edit and append", "edit and index", "create", "trim", "compress", "damage")
	switch {
	case name == "create":
		l.create()
	case l.kind == "file" && (name == "trim" || name == "compress"):
		require.NoError(l.t, os.Rename(l.path, l.path+".1"))
		l.append(150)
		return "rotate"
	case name == "trim":
		p := must(partition.Open(l.parts[0], opts))
		start, next := p.Bounds()
		require.NoError(l.t, errors.Join(p.Trim(start+(next-start)/2), p.Close()))
	case name == "compress":
		must(partition.Compress(ctx, l.parts[0], nil, partition.CompressOptions{}))
	case name == "damage":
		l.edit(pick(l.rng, `{info"`, "\"in\x00o\""))
	case strings.HasPrefix(name, "edit"):
		l.edit(`"warn"`)
	}
	if strings.Contains(name, "append") {
		l.append(30)
	}
	if strings.HasSuffix(name, "index") {
		l.index()
	}
	return name
}

// histogram returns a request such as the console makes, and its description.
func (l *changingLog) histogram() (Query, *Grouping, string) {
	rng := l.rng
	q := Query{OnBad: pick(rng, Skip, Skip, Report, Fail), Workers: l.workers}
	moment := func() time.Time { return noon.Add(time.Duration(rng.Int64N(int64(l.now.Sub(noon)) + 1))) }
	if rng.IntN(2) == 0 {
		q.Times.Since, q.Times.Scan = moment(), rng.IntN(2) == 0
		if until := moment(); until.After(q.Times.Since) {
			q.Times.Until = until
		}
	}
	where := pick(rng, "", "", "", `level() >= "warn"`, ".n > 3", ".rare == 1", ".levle != 1", ".ts > @-1h", "grep")
	if where == "grep" {
		where = pick(rng, "warn", "error")
		q.Grep = must(CompileGrep([]string{where}, &GrepOptions{Word: rng.IntN(2) == 0}))
	} else if where != "" {
		q.Filter = must(CompileFilter(where, moment().Add(time.Hour)))
	}
	g := &Grouping{
		By:    []string{"level()"},
		Every: pick(rng, 200*time.Millisecond, time.Second, 30*time.Second, 10*time.Minute, time.Hour, time.Hour, 24*time.Hour),
		Zone:  pick(rng, time.UTC, time.FixedZone("", 5*3600+45*60), time.FixedZone("", 7)),
	}
	return q, g, fmt.Sprintf("%+v, %q, policy %d, every %v in %v", q.Times, where, q.OnBad, g.Every, noon.In(g.Zone))
}

// countWith returns all that a count reports, and the number of bytes that it read.
func countWith(t *testing.T, s *Source, q Query, g *Grouping, cache *tally.Cache) (report []string, scanned int64) {
	q.frontEnd.cache, q.Notify = cache, func(e Event) {
		scanned += e.Bytes
		if e.Kind != Scanned {
			report = append(report, fmt.Sprint(e.Kind, e.ID, e.Records, e.Err))
		}
	}
	counts, err := s.CountBy(t.Context(), &q, g)
	if counts == nil {
		return []string{err.Error()}, scanned // the events before an error depend on the workers
	}
	slices.Sort(report) // the reader reports damage ahead of the results
	for i := range counts.Groups {
		report = append(report, string(counts.AppendJSON(nil, i)))
	}
	return append(report, fmt.Sprint(counts.Records, err)), scanned
}

// settleQuickly shortens the time after which the cache trusts a file's modification time. That time
// stays longer than a tick of the kernel's clock.
func settleQuickly(t *testing.T) {
	usual := vfs.TimestampTick
	vfs.TimestampTick = 20 * time.Millisecond
	t.Cleanup(func() { vfs.TimestampTick = usual })
}

func TestCachedCountsAreThoseOfAScan(t *testing.T) {
	testplan.From(t, testplan.CI)
	settleQuickly(t)
	for _, kind := range []string{"file", "partition", "topic"} {
		t.Run(kind, func(t *testing.T) {
			rng, cache := testplan.Rand(t), new(tally.Cache)
			for range testplan.Count(1, 1, 10) {
				t.Run("", func(t *testing.T) {
					l := &changingLog{t: t, rng: rng, kind: kind, path: filepath.Join(t.TempDir(), "log"), workers: pick(rng, 1, 3)}
					l.pace, l.odd = pick(rng, time.Second/10, 20*time.Second, time.Hour), pick(rng, 0, 15, 100)
					l.create()
					var history []string
					check := func() {
						time.Sleep(vfs.TimestampTick) // so that the cache trusts the files
						s := open(t, l.path)
						for range 12 {
							q, g, text := l.histogram()
							want, _ := countWith(t, s, q, g, nil)
							for range 2 {
								got, _ := countWith(t, s, q, g, cache)
								require.Equal(t, want, got, "%s, after %q", text, history)
							}
						}
					}
					for check(); len(history) < 5; check() {
						name := l.change()
						if history = append(history, name); name == "damage" && kind != "file" {
							check()
							for _, part := range l.parts {
								must(partition.Repair(t.Context(), part, nil, partition.RepairOptions{Execute: true, AcceptEdits: true}))
							}
							l.index()
						}
					}
				})
			}
		})
	}
}

func TestCachedCountsSpareTheRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	settleQuickly(t)
	for _, kind := range []string{"file", "partition", "topic"} {
		l := &changingLog{t: t, rng: rand.New(rand.NewPCG(1, 1)), kind: kind, path: filepath.Join(t.TempDir(), "log"), pace: time.Second}
		l.create()
		l.append(900)
		l.index()
		time.Sleep(vfs.TimestampTick)
		s, cache := open(t, l.path), new(tally.Cache)
		warnings := must(CompileFilter(`level() >= "warn"`, noon))
		for _, first := range []Query{{}, {Filter: warnings}, {Grep: must(CompileGrep([]string{"warn"}, nil))}} {
			_, all := countWith(t, s, first, &Grouping{By: []string{"level()"}, Every: time.Minute}, cache)
			for _, times := range []reader.TimeRange{{}, {Since: at(100)}, {Since: at(50), Until: at(900), Scan: true}} {
				first.Times = times
				_, scanned := countWith(t, s, first, &Grouping{By: []string{"level()"}, Every: 5 * time.Second}, cache)
				require.Less(t, scanned, all/5, "%s, %+v", kind, times)
			}
		}
	}
}

// The search index does not notice an edit that is followed by an append.
func TestCachedCountsNoticeAnEdit(t *testing.T) {
	settleQuickly(t)
	for _, kind := range []string{"file", "partition"} {
		l := &changingLog{t: t, rng: rand.New(rand.NewPCG(1, 1)), kind: kind, path: filepath.Join(t.TempDir(), "log"), pace: time.Second}
		l.create()
		l.append(400)
		l.index()
		time.Sleep(vfs.TimestampTick)
		cache, g := new(tally.Cache), &Grouping{By: []string{"level()"}, Every: time.Hour}
		countWith(t, open(t, l.path), Query{}, g, cache)

		path := l.path
		if kind == "partition" {
			path = slices.Max(must(filepath.Glob(filepath.Join(path, "*.jsonl"))))
		}
		data := must(os.ReadFile(path))
		copy(data[len(data)/2+bytes.Index(data[len(data)/2:], []byte("info")):], "warn")
		require.NoError(t, os.WriteFile(path, data, 0o600))
		l.append(1)
		time.Sleep(vfs.TimestampTick)

		s := open(t, l.path)
		want, _ := countWith(t, s, Query{}, g, nil)
		for range 2 {
			got, _ := countWith(t, s, Query{}, g, cache)
			require.Equal(t, want, got)
			require.Equal(t, kind == "partition", strings.Contains(fmt.Sprint(got), "checksum mismatch"))
		}
	}
}
