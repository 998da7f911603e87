package rotation

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
)

// orderSchemes lists the names of four files, oldest first. byNames says that the names show this order even in a copy
// without timestamps, and byAges that they do so together with the original modification times.
var orderSchemes = []struct {
	names           string
	byNames, byAges bool
}{
	{"app.log.3 app.log.2 app.log.1 app.log", false, true},
	{"app.log.4 app.log.3 app.log.2 app.log.1", false, true},
	{"app.log.1 app.log.2 app.log.3 app.log", false, true},
	{"app.log.9 app.log.10 app.log.11 app.log.12", false, true},
	{"app.3.log app.2.log app.1.log app.log", false, true},
	{"app.log-20261230 app.log-20261231 app.log.1 app.log", false, true},
	{"app.log-20261230 app.log-20261231 app.log-20270101 app.log", true, true},
	{"app-2026-12-30.log app-2026-12-31.log app-2026-12-31.log.1 app-2027-01-01.log", true, true},
	{"app.log app1.log app9.log app10.log", true, true},
	{"app.log app.log.1 app.log.2 app.log.3", false, false},
	{"app3.log app2.log app1.log app.log", false, false},
	{"app-1.log app-2.log app-3.log app.log", true, true},
	{"app-30-12-2026.log app-31-12-2026.log app-01-01-2027.log app-02-01-2027.log", false, false},
}

// orderClocks give the amount by which record i of n in a file is stamped too early.
var orderClocks = map[string]func(file, i, n int) time.Duration{
	"none":   nil,
	"exact":  func(int, int, int) time.Duration { return 0 },
	"jitter": func(_, i, _ int) time.Duration { return time.Duration(i*i%7) * 2 * time.Second / 4 },
	"stragglers": func(_, i, n int) time.Duration {
		return onlyIf(i%23 == n/2%23, 50*time.Hour)
	},
	"late first": func(file, i, _ int) time.Duration { return onlyIf(file == 2 && i == 0, 50*time.Hour) },
	"absurd past": func(file, i, n int) time.Duration {
		return onlyIf(file == 1 && i == n/2, 50*365*24*time.Hour)
	},
	"absurd future": func(file, i, n int) time.Duration {
		return onlyIf(file == 1 && i == n-1, -50*365*24*time.Hour)
	},
}

func onlyIf(condition bool, d time.Duration) time.Duration {
	if condition {
		return d
	}
	return 0
}

var orderEpoch = time.Date(2026, 12, 30, 0, 0, 0, 0, time.UTC)

// writeTimes writes a file with a record for each time, which may be zero. It compresses the file if its name says so.
func writeTimes(t *testing.T, path string, times []time.Time, modified time.Time) {
	var text []byte
	for i, at := range times {
		stamp := ""
		if !at.IsZero() {
			stamp = at.Format(time.RFC3339Nano)
		}
		text = fmt.Appendf(text, `{"time":%q,"file":%q,"i":%d,"msg":"GET /items"}`+"\n", stamp, filepath.Base(path), i)
	}
	if plainName(path) != path {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err := w.Write(text)
		require.NoError(t, err)
		require.NoError(t, w.Close())
		text = packed.Bytes()
	}
	require.NoError(t, os.WriteFile(path, text, 0o600))
	require.NoError(t, os.Chtimes(path, time.Time{}, modified))
}

func requireOrder(t *testing.T, want []string) {
	got := slices.Sorted(slices.Values(want))
	Order(vfs.OS, got)
	require.Equal(t, want, got)
}

// orderLayout is one way in which four files of a log can lie on a disk.
type orderLayout struct {
	names, clock       string
	compressed, copied bool
	records            int           // in each file
	step, distance     time.Duration // between two records, and between the starts of two files
}

func orderLayouts() (layouts []orderLayout) {
	for _, scheme := range orderSchemes {
		for clock := range orderClocks {
			for variant := range 4 {
				l := orderLayout{names: scheme.names, clock: clock, compressed: variant&1 != 0, copied: variant&2 != 0}
				if clock == "none" && !scheme.byNames && (l.copied || !scheme.byAges) {
					continue
				}
				for _, shape := range []orderLayout{
					{records: 5, step: time.Second, distance: 24 * time.Hour},
					{records: 40, step: 3 * time.Second, distance: 2 * time.Minute},
					{records: 2000, step: 5 * time.Millisecond, distance: 24 * time.Hour},
					{records: 2000, step: 30 * time.Millisecond, distance: time.Minute},
				} {
					l.records, l.step, l.distance = shape.records, shape.step, shape.distance
					layouts = append(layouts, l)
				}
			}
		}
	}
	slices.SortStableFunc(layouts, func(a, b orderLayout) int { return strings.Compare(a.clock, b.clock) })
	return layouts
}

// create writes the files, and returns their paths from oldest to newest.
func (l orderLayout) create(t *testing.T) []string {
	dir, paths := t.TempDir(), strings.Fields(l.names)
	for i := range paths {
		paths[i] = filepath.Join(dir, paths[i])
		if l.compressed && i < 2 {
			paths[i] += ".gz"
		}
	}
	for file, path := range paths {
		start := orderEpoch.Add(time.Duration(file) * l.distance)
		times := make([]time.Time, l.records)
		for i := range times {
			if early := orderClocks[l.clock]; early != nil {
				times[i] = start.Add(time.Duration(i)*l.step - early(file, i, l.records))
			}
		}
		modified := start.Add(l.distance)
		if l.copied {
			modified = orderEpoch.AddDate(0, 0, -30).Add(time.Duration(slices.Index(slices.Sorted(slices.Values(paths)), path)) * time.Minute)
		}
		writeTimes(t, path, times, modified)
	}
	return paths
}

func TestOrderOfRotatedFiles(t *testing.T) {
	for _, l := range testplan.Sample(t, orderLayouts(), 40, 300) {
		t.Run(fmt.Sprint(l), func(t *testing.T) { requireOrder(t, l.create(t)) })
	}
}

// The times of one file do not turn its neighbors around.
func TestOneOddFileReversesNoSet(t *testing.T) {
	const records = 300
	oddTimes := map[string]func(at time.Time, i int) time.Time{
		"clock was reset": func(at time.Time, i int) time.Time {
			return at.Add(-onlyIf(i >= 120, 20*365*24*time.Hour))
		},
		"newest first": func(at time.Time, i int) time.Time { return at.Add(-time.Duration(i) * 2 * time.Hour) },
	}
	for _, names := range []string{
		"app.log.3 app.log.2 app.log.1 app.log",
		"app.log.7.gz app.log.6.gz app.log.5.gz app.log.4.gz app.log.3.gz app.log.2.gz app.log.1 app.log",
		"app.log.1 app.log.2 app.log.3 app.log.4 app.log",
	} {
		for kind, oddTime := range oddTimes {
			t.Run(kind+" "+names, func(t *testing.T) {
				dir, paths := t.TempDir(), strings.Fields(names)
				for day, name := range paths {
					times := make([]time.Time, records)
					for i := range times {
						times[i] = orderEpoch.AddDate(0, 0, day).Add(time.Duration(i) * time.Minute)
						if day == len(paths)-2 {
							times[i] = oddTime(times[i], i)
						}
					}
					paths[day] = filepath.Join(dir, name)
					writeTimes(t, paths[day], times, orderEpoch.AddDate(0, 0, day+1))
				}
				requireOrder(t, paths)
			})
		}
	}
}

func TestUpwardSetIsReversed(t *testing.T) {
	for kind, hour := range map[string]func(file, i int) int{
		"each file is newest first": func(file, i int) int { return 100*file - i },
		"neighbors overlap":         func(file, i int) int { return 10*file + i },
	} {
		t.Run(kind, func(t *testing.T) {
			dir, paths := t.TempDir(), strings.Fields("app.log.1 app.log.2 app.log.3 app.log.4 app.log")
			for file, name := range paths {
				times := make([]time.Time, 50)
				for i := range times {
					times[i] = orderEpoch.Add(time.Duration(hour(file, i)) * time.Hour)
				}
				paths[file] = filepath.Join(dir, name)
				writeTimes(t, paths[file], times, orderEpoch)
			}
			requireOrder(t, paths)
		})
	}
}

// Without timestamps, only compression shows that the highest number of a copied set is the oldest.
func TestCompressedFileIsOlderInCopy(t *testing.T) {
	var paths []string
	dir := t.TempDir()
	for i, name := range []string{"app.log.2.gz", "app.log.1", "app.log"} {
		paths = append(paths, filepath.Join(dir, name))
		writeTimes(t, paths[i], make([]time.Time, 3), orderEpoch.Add(-time.Duration(i)*time.Minute))
	}
	requireOrder(t, paths)
}

func TestShardsAndPagesKeepTheirOrder(t *testing.T) {
	// The seeds are fixed, because a dozen random times can ascend by chance, in all three files about once in 500 sets.
	var r *rand.Rand
	for name, second := range map[string]func(file, i, n int) int{
		"pages":       func(file, i, n int) int { return -file*n - i },
		"sparse":      func(file, i, n int) int { return -file*n*20 - i*4 },
		"shuffled":    func(file, i, n int) int { return r.IntN(86400) },
		"partitioned": func(file, i, n int) int { return -file*86400 + r.IntN(86400) },
		"workers":     func(file, i, n int) int { return 3*i - file },
	} {
		for seed, n := range append(slices.Repeat([]int{12}, 30), 50, 2000) {
			for _, ext := range []string{"", ".gz"} {
				t.Run(fmt.Sprint(name, n, ext), func(t *testing.T) {
					r = rand.New(rand.NewPCG(uint64(seed), 0))
					var paths []string
					dir := t.TempDir()
					for file, number := range []int{1, 2, 10} {
						times := make([]time.Time, n)
						for i := range times {
							times[i] = orderEpoch.Add(time.Duration(second(file, i, n)) * time.Second)
						}
						paths = append(paths, filepath.Join(dir, fmt.Sprintf("part-%d.jsonl%s", number, ext)))
						writeTimes(t, paths[file], times, orderEpoch.Add(-time.Duration(file)*time.Hour))
					}
					requireOrder(t, paths)
				})
			}
		}
	}
}

// TestHeaderAndFooterDecideNoOrder: the first and last records of two exports follow each other, but their contents do not.
func TestHeaderAndFooterDecideNoOrder(t *testing.T) {
	dir := t.TempDir()
	paths := []string{filepath.Join(dir, "export-2.log"), filepath.Join(dir, "export-1.log")}
	for day, path := range paths {
		exported := orderEpoch.Add(-time.Duration(day) * time.Minute)
		times := []time.Time{exported}
		for i := range 200 {
			times = append(times, orderEpoch.AddDate(0, -1, day).Add(time.Duration(i)*time.Second))
		}
		writeTimes(t, path, append(times, exported.Add(time.Second)), orderEpoch)
	}
	requireOrder(t, paths)
}
