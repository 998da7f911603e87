package reader

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/dev/testplan"
)

// steps runs a follower of app.jsonl step by step, so that it reads nothing between the test's calls.
type steps struct {
	t      *testing.T
	f      *fileFollower
	missed []string
}

func followSteps(t *testing.T, d disk) *steps {
	s := &steps{t: t}
	log := d.open(t, "app.jsonl", Options{Notify: func(n *Notice) {
		// Every copy and truncation raises a notice, whether or not the follower has missed a record.
		routine := strings.Contains(n.Error(), "loses any lines written between the two steps")
		if !routine && (n.Code == notice.RecordsMissed || n.Code == notice.RecordsLost) {
			s.missed = append(s.missed, n.Error())
		}
	}})
	r := log.source.newReader(forFollow).cursor.(*plainCursor)
	r.startFollowing(t.Context())
	s.f = &fileFollower{log: r.files, current: &generation{r: r}}
	t.Cleanup(s.f.close)
	return s
}

// take returns up to n records that are available now.
func (s *steps) take(n int) (got []string) {
	for len(got) != n {
		rec, err := s.f.read()
		if err == io.EOF {
			break
		} else if err != errAgain {
			require.NoError(s.t, err)
			got = append(got, string(rec.Data))
		}
	}
	return got
}

func gzipOf(t *testing.T, data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(data)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

// A follower that is still in the first file after three rotations loses no record, with any naming scheme, copying or
// compression.
func TestFollowRotations(t *testing.T) {
	testplan.Concurrent(t)
	names := map[string]func(int) string{
		"numbered": func(i int) string { return fmt.Sprint("app.jsonl.", 3-i) },
		"upward":   func(i int) string { return fmt.Sprint("app.", i+1, ".jsonl") },
		"dated":    func(i int) string { return fmt.Sprint("app-2026-03-0", i+1, ".jsonl") },
	}
	for naming, name := range names {
		for variant := range 8 {
			copies, compresses, indexed := variant&1 != 0, variant&2 != 0, variant&4 != 0
			t.Run(fmt.Sprint(naming, " copy=", copies, " compress=", compresses, " index=", indexed), func(t *testing.T) {
				simulated(t, func(t *testing.T, d disk) {
					all := numbered(0, 8000)
					d.write(t, "app.jsonl", text(all[:2000]...))
					if indexed {
						d.write(t, "app.jsonl.index", entries(text(all[:2000]...)))
					}
					s := followSteps(t, d)
					got := s.take(5)
					for i := range 3 {
						time.Sleep(time.Hour)
						old := text(all[2000*i : 2000*(i+1)]...)
						switch {
						case compresses:
							d.write(t, name(i)+".gz", gzipOf(t, old))
							if !copies {
								require.NoError(t, d.fs.Remove(d.path("app.jsonl")))
							}
						case copies:
							d.write(t, name(i), old)
						default:
							require.NoError(t, d.fs.Rename(d.path("app.jsonl"), d.path(name(i))))
						}
						time.Sleep(time.Second)
						d.write(t, "app.jsonl", text(all[2000*(i+1):2000*(i+2)]...))
					}
					require.Equal(t, all, append(got, s.take(-1)...))
					require.Empty(t, s.missed)
				})
			})
		}
	}
}

func TestFollowLateWriters(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		d.write(t, "app.jsonl", text("file 0"))
		s := followSteps(t, d)
		for i := range 3 * maxRotated {
			require.Equal(t, []string{fmt.Sprint("file ", i)}, s.take(-1))
			old := fmt.Sprint("app.jsonl-202603", 10+i)
			require.NoError(t, d.fs.Rename(d.path("app.jsonl"), d.path(old)))
			d.write(t, "app.jsonl", text("new"))
			require.Equal(t, []string{"new"}, s.take(-1))
			time.Sleep(time.Hour)
			d.append(t, old, text("late"))
			require.Equal(t, []string{"late"}, s.take(-1))
			require.LessOrEqual(t, len(s.f.rotated), maxRotated)
			d.append(t, "app.jsonl", text(fmt.Sprint("file ", i+1)))
		}
		require.Empty(t, s.missed)
	})
}

// A follower keeps only a few rotated files open. When it closes one, it warns only if a program has written to that
// file after its rotation.
func TestFollowFrequentRotations(t *testing.T) {
	for _, late := range []bool{false, true} {
		simulated(t, func(t *testing.T, d disk) {
			d.write(t, "app.jsonl", text("first"))
			s := followSteps(t, d)
			s.take(-1)
			for i := range maxRotated + 1 {
				time.Sleep(time.Second)
				require.NoError(t, d.fs.Rename(d.path("app.jsonl"), d.path(fmt.Sprint("app.jsonl-202603", 10+i))))
				d.write(t, "app.jsonl", text(fmt.Sprint(i)))
				require.Equal(t, []string{fmt.Sprint(i)}, s.take(-1))
				if late && i == 0 {
					d.append(t, "app.jsonl-20260310", text("late"))
					require.Equal(t, []string{"late"}, s.take(-1))
				}
			}
			require.Equal(t, late, len(s.missed) > 0, "%v", s.missed)
		})
	}
}

func TestFollowCopyWithTheSameHeader(t *testing.T) {
	for _, header := range []string{"started", strings.Repeat("x", 2000)} {
		simulated(t, func(t *testing.T, d disk) {
			d.write(t, "app.jsonl", text(header))
			s := followSteps(t, d)
			require.Equal(t, []string{header}, s.take(-1))
			time.Sleep(time.Minute)
			d.write(t, "app.jsonl.1", text(header, "a"))
			d.write(t, "app.jsonl", text(header, "b", "c"))
			require.Equal(t, []string{"a", header, "b", "c"}, s.take(-1))
			require.Empty(t, s.missed)
		})
	}
}

// A program that does not write in append mode leaves a hole of NUL bytes after each truncation. A follower skips that
// hole.
func TestFollowSkipsHoles(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		first := append(make([]byte, 5000), text("a", "b")...)
		d.write(t, "app.jsonl", first)
		s := followSteps(t, d)
		require.Equal(t, []string{"a", "b"}, s.take(-1))
		later := follow(t, d, "app.jsonl", 1)
		later.wants(1, "b")
		tail := startFollowing(t, d, "app.jsonl", func(ctx context.Context, log *Log) iter.Seq2[Record, error] { return log.FollowTail(ctx, 2) })
		tail.wants(0, "a", "b")
		tail.quiet()
		d.write(t, "app.jsonl.1", first)
		d.write(t, "app.jsonl", nil)
		require.Empty(t, s.take(-1))
		d.append(t, "app.jsonl", append(make([]byte, len(first)), text("c")...))
		require.Equal(t, []string{"c"}, s.take(-1))
		later.wants(0, "c")
		require.Empty(t, s.missed)
	})
}

func TestFollowIgnoresOtherLogs(t *testing.T) {
	for _, other := range []string{"app-1234567.jsonl", "app.jsonl.8080", "app-20260301.jsonl"} {
		simulated(t, func(t *testing.T, d disk) {
			d.write(t, "app.jsonl", text("a"))
			s := followSteps(t, d)
			require.Equal(t, []string{"a"}, s.take(-1))
			time.Sleep(time.Second)
			d.write(t, other, text("foreign"))
			d.rename(t, "app.jsonl", text("a", "b"))
			require.Equal(t, []string{"a", "b"}, s.take(-1))
			require.Empty(t, s.missed)
		})
	}
}

func TestFollowDeletedFile(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		d.write(t, "app.jsonl", text("a"))
		w, err := d.fs.Open(d.path("app.jsonl"), os.O_WRONLY|os.O_APPEND, 0)
		require.NoError(t, err)
		s := followSteps(t, d)
		require.Equal(t, []string{"a"}, s.take(-1))
		require.NoError(t, d.fs.Remove(d.path("app.jsonl")))
		d.write(t, "app.jsonl", text("b"))
		require.Equal(t, []string{"b"}, s.take(-1))
		time.Sleep(deletedFor / 2)
		_, err = w.Write(text("late"))
		require.NoError(t, err)
		require.NoError(t, w.Close())
		require.Equal(t, []string{"late"}, s.take(-1))
		time.Sleep(2 * deletedFor)
		require.Empty(t, s.take(-1))
		require.Empty(t, s.f.rotated, "its disk space is freed")
		require.Empty(t, s.missed)
	})
}

func TestFollowOutlivesDirectory(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		d.write(t, "app.jsonl", text("a"))
		s := followSteps(t, d)
		require.Equal(t, []string{"a"}, s.take(-1))
		require.NoError(t, d.fs.Remove(d.path("app.jsonl")))
		require.NoError(t, d.fs.Remove(d.dir))
		require.Empty(t, s.take(-1))
		require.NoError(t, d.fs.Mkdir(d.dir, 0o700))
		d.write(t, "app.jsonl", text("b"))
		require.Equal(t, []string{"b"}, s.take(-1))
	})
}

func TestFollowReportsMissed(t *testing.T) {
	for want, rotate := range map[string]func(*testing.T, disk){
		"no rotated copy": func(t *testing.T, d disk) { d.write(t, "app.jsonl", text("c")) },
		"rotated more than once": func(t *testing.T, d disk) {
			d.rename(t, "app.jsonl", text("b"))
			d.rename(t, "app.jsonl", text("c"))
		},
		"missing after app.jsonl.2": func(t *testing.T, d disk) {
			require.NoError(t, d.fs.Rename(d.path("app.jsonl"), d.path("app.jsonl.2")))
			d.write(t, "app.jsonl", text("c"))
		},
	} {
		simulated(t, func(t *testing.T, d disk) {
			d.write(t, "app.jsonl", text("a"))
			s := followSteps(t, d)
			require.Equal(t, []string{"a"}, s.take(-1))
			time.Sleep(time.Hour)
			rotate(t, d)
			require.Equal(t, []string{"c"}, s.take(-1))
			require.Len(t, s.missed, 1)
			require.Contains(t, s.missed[0], want)
		})
	}
}

func TestFollowSwitchedLink(t *testing.T) {
	d := osDisk(t)
	link := func(name string) {
		testplan.Symlink(t, name, d.path("link"))
		require.NoError(t, os.Rename(d.path("link"), d.path("app.jsonl")))
	}
	d.write(t, "app-20260301.jsonl", text("a"))
	link("app-20260301.jsonl")
	s := followSteps(t, d)
	require.Equal(t, []string{"a"}, s.take(-1))
	d.write(t, "app-20260302.jsonl", text("b"))
	d.write(t, "app-20260303.jsonl", text("c"))
	link("app-20260303.jsonl")
	require.Equal(t, []string{"b", "c"}, s.take(-1))
	d.append(t, "app-20260301.jsonl", text("late"))
	require.Equal(t, []string{"late"}, s.take(-1))
	require.Empty(t, s.missed)
}
