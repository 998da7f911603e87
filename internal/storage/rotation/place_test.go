package rotation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// placeClient reads all files of a file system without creation times, and keeps only its stored places in between.
type placeClient struct {
	*model
	stored    string
	opened    []string
	bytesRead int
	warnings  []string
	failures  []error
	onAccess  func()     // if not nil, it is called before each opening of a file, and before each read
	access    sync.Mutex // held during each opening and read, because several goroutines order the files

	skips    bool   // the next run skips all that is new, as -o end does
	stops    bool   // the next run reads nothing, as when -n stops it in another log
	restarts bool   // the client keeps its places in memory and goes on in a replaced file, as a follower without a cursor does
	searches bool   // empty archives are not listed, as with --recursive
	excluded string // a pattern for the names that are left out
	places   *Places
}

func newPlaceClient(t *testing.T) *placeClient {
	return &placeClient{model: &model{t: t, fsys: vfstest.NewMem()}, stored: new(Places).String()}
}

// openRecorder notes the files that a placeClient opens.
type openRecorder struct {
	vfs.FS
	client *placeClient
}

func (f openRecorder) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f.client.access.Lock()
	defer f.client.access.Unlock()
	if f.client.onAccess != nil {
		f.client.onAccess()
	}
	if !slices.Contains(f.client.opened, name) {
		f.client.opened = append(f.client.opened, name)
	}
	file, err := f.FS.Open(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return readCounter{file, f.client}, nil
}

// readCounter counts the bytes that a placeClient reads from a file.
type readCounter struct {
	vfs.File
	client *placeClient
}

func (f readCounter) ReadAt(p []byte, off int64) (int, error) {
	f.client.access.Lock()
	defer f.client.access.Unlock()
	if f.client.onAccess != nil {
		f.client.onAccess()
	}
	n, err := f.File.ReadAt(p, off)
	f.client.bytesRead += n
	return n, err
}

// run returns the words that are new.
func (c *placeClient) run() string {
	time.Sleep(time.Minute)
	c.opened, c.bytesRead, c.warnings = nil, 0, nil
	places, err := ParsePlaces([]byte(c.stored))
	c.must(err)
	if c.restarts && c.places != nil {
		places = c.places
	}
	c.places = places
	u := Update{
		FS:       openRecorder{c.fsys, c},
		Notify:   func(n *notice.Notice) { c.warnings = append(c.warnings, n.Error()) },
		List:     func() ([]Entry, error) { return c.list("") },
		Excludes: c.excludes,
		Restart:  c.restarts,
	}
	c.failures, err = places.Update(u)
	c.must(err)
	c.onAccess = nil
	places.ReportGaps(u)
	var words []string
	for _, p := range places.Unread(u) {
		if c.stops {
			break
		}
		if c.skips {
			p.Skip()
			continue
		}
		file, err := p.Open(u.FS)
		if errors.Is(err, ErrMoved) {
			continue
		}
		c.must(err)
		text, err := io.ReadAll(io.NewSectionReader(file, p.Byte, math.MaxInt32))
		c.must(err)
		c.must(p.Advance(p.Byte + int64(len(text))))
		p.Unread = false
		p.Close()
		words = append(words, strings.Fields(string(text))...)
	}
	c.stored, c.skips, c.stops = places.String(), false, false
	return strings.Join(words, " ")
}

// quiet is like run, but also requires that nothing is reported.
func (c *placeClient) quiet() string {
	c.t.Helper()
	words := c.run()
	require.Empty(c.t, c.warnings)
	require.Empty(c.t, c.failures)
	return words
}

// list returns the files beneath dir, which is empty or ends in a separator.
func (c *placeClient) list(dir string) (entries []Entry, err error) {
	names, err := c.fsys.List(cmp.Or(dir, "."))
	for _, name := range names {
		info, err := c.fsys.Stat(dir + name)
		switch {
		case c.excludes(dir + name), strings.HasPrefix(name, "."):
		case c.searches && plainName(name) != name && describeAll(c.fsys, []string{dir + name})[0].isEmpty():
		case err == nil && info.Mode.IsDir():
			beneath, err := c.list(dir + name + string(filepath.Separator))
			c.must(err)
			entries = append(entries, beneath...)
		default:
			entries = append(entries, Entry{Path: dir + name})
		}
	}
	return entries, err
}

func (c *placeClient) excludes(path string) bool {
	return slices.ContainsFunc(strings.Split(path, string(filepath.Separator)), func(name string) bool {
		matches, err := filepath.Match(c.excluded, name)
		c.must(err)
		return matches
	})
}

// deliver gives a path a new inode with the current time, as a transfer or an editor does. It compresses the text if the
// path ends in .gz.
func (c *placeClient) deliver(path, text string) {
	time.Sleep(time.Second)
	c.put("upload", []byte(text), time.Now())
	from := "upload"
	if plainName(path) != path {
		c.zip("upload")
		from = "upload.gz"
	}
	c.move(from, path)
}

// move renames a file, and creates the directory of its new path.
func (c *placeClient) move(from, to string) {
	if dir := filepath.Dir(to); !c.exists(dir) {
		c.must(c.fsys.Mkdir(dir, 0o700))
	}
	c.must(c.fsys.Rename(filepath.FromSlash(from), filepath.FromSlash(to)))
}

func (c *placeClient) delete(path string) { c.must(c.fsys.Remove(filepath.FromSlash(path))) }

func placeTest(t *testing.T, test func(*testing.T, *placeClient)) {
	synctest.Test(t, func(t *testing.T) { test(t, newPlaceClient(t)) })
}

func TestOnlyChangedFilesAreOpened(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		for i := range 30 {
			c.add(fmt.Sprintf("app-%d.log", i), fmt.Sprintln(i))
		}
		c.run()
		c.add("app-7.log", "more\n")
		require.Equal(t, "more", c.run())
		require.Equal(t, []string{"app-7.log"}, c.opened)
	})
}

// One reading finds the place in the archive, and the other yields its rest.
func TestArchiveOfRotationIsDecompressedTwice(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		var text strings.Builder
		for r := testplan.Rand(t); text.Len() < 4<<20; {
			fmt.Fprintln(&text, r.Uint64())
		}
		c.deliver("app.log", text.String())
		c.skips = true
		c.run()
		c.deliver("app.log.1.gz", text.String()+"rest\n")
		c.deliver("app.log", "next\n")
		require.Equal(t, "rest next", c.quiet())
		archive, _ := c.get("app.log.1.gz")
		require.Less(t, c.bytesRead, len(archive)*5/2)
	})
}

func TestFilesThatBeginAlikeAreSeparate(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("worker1.log", "start\n")
		c.add("worker2.log", "start\n")
		require.Equal(t, "start start", c.run())
		c.add("worker1.log", "a\n")
		c.add("worker2.log", "b\n")
		require.Equal(t, "a b", c.run())
	})
}

func TestCopyTakesPlaceOfTruncatedFile(t *testing.T) {
	for _, seesCopy := range []bool{false, true} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.add("app.log", "a\n")
			require.Equal(t, "a", c.run())
			c.add("app.log", "b\n")
			c.add("app.log.1", "a\nb\n")
			got := ""
			if seesCopy {
				c.add("app.log", "late\n") // The copy lacks this line.
				got = c.run()
			}
			c.put("app.log", []byte("c\n"), time.Now())
			got = strings.TrimSpace(got + " " + c.run())
			require.Equal(t, map[bool]string{false: "b c", true: "b late c"}[seesCopy], got)
			require.Empty(t, c.warnings)
			require.Empty(t, c.failures)
		})
	}
}

func TestRenamedCopyTakesPlaceOfOriginal(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("app.log", "a\n")
		c.add("app.log.1", "a\n")
		require.Equal(t, "a", c.run())
		c.put("app.log", []byte("c\n"), time.Now())
		c.must(c.fsys.Rename("app.log.1", "app.log.2"))
		c.add("app.log.1", "b\n")
		require.Equal(t, "b c", c.run())
		require.Empty(t, c.warnings)
		require.Empty(t, c.failures)
	})
}

// TestRotationDuringUpdate lets a rotation take its next step before each opening and each read of an update in turn.
func TestRotationDuringUpdate(t *testing.T) {
	for name, step := range map[string]func(*placeClient){
		"truncate": func(c *placeClient) { c.put("app.log", nil, time.Now()) },
		"refill":   func(c *placeClient) { c.put("app.log", []byte(" \n \n \n"), time.Now()) }, // It is longer, but has no word.
		"delete":   func(c *placeClient) { c.must(c.fsys.Remove("app.log")) },
		"shift": func(c *placeClient) {
			c.must(c.fsys.Rename("app.log.1", "app.log.2"))
			c.put("app.log", nil, time.Now())
		},
	} {
		for reads := range 40 {
			t.Run(fmt.Sprint(name, reads), func(t *testing.T) {
				placeTest(t, func(t *testing.T, c *placeClient) {
					c.add("app.log", "a\n")
					c.run()
					c.add("app.log", "b\n")
					c.add("app.log.1", "a\nb\n")
					left := reads
					c.onAccess = func() {
						if left == 0 {
							step(c)
						}
						left--
					}
					got := c.run()
					require.Empty(t, c.warnings)
					require.Empty(t, c.failures)
					require.Equal(t, "b", got+c.quiet())
				})
			})
		}
	}
}

func TestLogThatRepeatsItsContent(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		for day := range 3 {
			c.add("app.log", "failed\n")
			written := time.Now()
			require.Equal(t, "failed", c.run())
			archive := fmt.Sprintf("app.log-2026030%d", day+1)
			c.must(c.fsys.Rename("app.log", archive))
			c.zip(archive)
			packed, _ := c.get(archive + ".gz")
			c.put(archive+".gz", packed, written)
		}
	})
}

// A header is all that the new archive has in common with the longer file that once had its name.
func TestArchiveDoesNotTakePlaceOfEarlierFile(t *testing.T) {
	for _, runsBetween := range []int{0, 1} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.add("app.log.1", "header\na\nb\n")
			require.Equal(t, "header a b", c.run())
			c.must(c.fsys.Remove("app.log.1"))
			for range runsBetween {
				c.run()
			}
			time.Sleep(time.Minute)
			c.add("app.log.1", "header\nc\n")
			c.zip("app.log.1")
			require.Equal(t, "header c", c.run())
			places, err := ParsePlaces([]byte(c.stored))
			require.NoError(t, err)
			require.Len(t, places.All, 2, "the archive needs its own place")
		})
	}
}

// The only rotated file had nothing but a header when the next rotation replaced it. If that rotation leaves the current
// file empty, no other file shows that the header is common to the log.
func TestHeaderOfDeletedFileClaimsNoOther(t *testing.T) {
	for _, compress := range []bool{false, true} {
		for _, next := range []string{"header\n", ""} {
			placeTest(t, func(t *testing.T, c *placeClient) {
				rotate := func(text string) {
					_, modified := c.get("app.log")
					c.must(c.fsys.Rename("app.log", "app.log.1"))
					if compress {
						c.zip("app.log.1")
						packed, _ := c.get("app.log.1.gz")
						c.put("app.log.1.gz", packed, modified)
					}
					time.Sleep(time.Second)
					c.add("app.log", text)
				}
				c.add("app.log", "header\n")
				require.Equal(t, "header", c.run())
				rotate("header\na\n")
				require.Equal(t, "header a", c.run())
				c.add("app.log", "b\n")
				rotate(next)
				require.Equal(t, wordsOf("b\n"+next), c.quiet())
			})
		}
	}
}

// A job that runs directly after each rotation sees every file only under a rotated name.
func TestRetentionOfRotatedFilesIsNoLoss(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.put("app.log", nil, time.Now())
		for day := range 5 {
			if c.exists("app.log.1") {
				c.must(c.fsys.Rename("app.log.1", "app.log.2"))
			}
			c.add("app.log.1", fmt.Sprintln(day))
			require.Equal(t, fmt.Sprint(day), c.run())
			require.Empty(t, c.warnings)
		}
	})
}

func TestEmptyFileIsNoGap(t *testing.T) {
	for name, test := range map[string]struct {
		first   string   // the name that a rotation gives the file that was read
		empty   []string // the rotated files without records
		missing string   // the file after which one is missing
	}{
		"one":        {first: "app.log.2", empty: []string{"app.log.1"}},
		"compressed": {first: "app.log.3", empty: []string{"app.log.2.gz", "app.log.1"}},
		"gap before": {first: "app.log.3", empty: []string{"app.log.1"}, missing: "app.log.3"},
		"gap after":  {first: "app.log.3", empty: []string{"app.log.2"}, missing: "app.log.2"},
	} {
		t.Run(name, func(t *testing.T) {
			placeTest(t, func(t *testing.T, c *placeClient) {
				c.add("app.log", "a\n")
				require.Equal(t, "a", c.run())
				c.must(c.fsys.Rename("app.log", test.first))
				for _, name := range test.empty {
					c.put(plainName(name), nil, time.Now())
					if name != plainName(name) {
						c.zip(plainName(name))
					}
				}
				c.add("app.log", "b\n")
				require.Equal(t, "b", c.run())
				if test.missing == "" {
					require.Empty(t, c.warnings)
					return
				}
				require.Len(t, c.warnings, 1)
				require.Contains(t, c.warnings[0], "seems to be missing after "+test.missing+";")
			})
		})
	}
}

func TestOlderFileIsNoCopyOfTruncatedOne(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("app.log", "header\nb\nc\n")
		c.run()
		c.add("app.log-20260302", "header\nb\nc\n")
		require.Empty(t, c.run())
		c.put("app.log", nil, time.Now())
		c.put("app.log-20260301", []byte("header\na\n"), time.Now().Add(-24*time.Hour))
		require.Equal(t, "header a", c.run())
	})
}

func TestOnlyLineIsRecognizedOnceItHasItsNewline(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("app.log", "a")
		require.Equal(t, "a", c.run())
		c.add("app.log.2", "a\nb\n")
		c.must(c.fsys.Remove("app.log"))
		require.Equal(t, "b", c.run())
		require.Empty(t, c.warnings)
	})
}

// Two files have the same header, and their only records have the same length and end. The first of them was read before
// its newline came, so no whole line tells the files apart.
func TestUnfinishedLineIdentifiesFile(t *testing.T) {
	end := strings.Repeat("x", checkBytes)
	for _, touched := range []bool{false, true} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.add("app.log", "header\na"+end)
			require.Equal(t, "header a"+end, c.run())
			if touched {
				c.put("app.log", []byte("header\na"+end), time.Now())
				require.Empty(t, c.run())
			}
			c.add("app.log.1", "header\na"+end+"\n")
			c.put("app.log", []byte("header\nb"+end+"\n"), time.Now())
			require.Equal(t, "header b"+end, c.run())
		})
	}
}

func TestReplacedFileStopsNoOther(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("mail.log", "a\n")
		c.add("web.log", "b\n")
		c.run()
		c.put("mail.log", []byte("other\n"), time.Now())
		for range 2 {
			c.add("web.log", "c\n")
			require.Equal(t, "c", c.run())
			require.Len(t, c.failures, 1)
			require.ErrorIs(t, c.failures[0], ErrReplaced)
		}
		// The hint says to delete the line. It is the last, so a comma is left.
		lines := slices.DeleteFunc(strings.Split(c.stored, "\n"), func(line string) bool { return strings.Contains(line, "mail.log") })
		c.stored = strings.Join(lines, "\n")
		require.Equal(t, "other", c.run())
	})
}

func TestGoneFileIsRememberedForAMonth(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("app1.log", "a\n")
		c.add("app2.log", "b\n")
		c.run()
		c.must(c.fsys.Remove("app1.log"))
		require.Empty(t, c.run())
		require.Empty(t, c.warnings, "a later file had taken over")
		c.must(c.fsys.Remove("app2.log"))
		require.Empty(t, c.run())
		require.Len(t, c.warnings, 1)

		time.Sleep(30*24*time.Hour - time.Hour)
		require.Empty(t, c.run())
		c.add("app2.log", "b\nc\n")
		require.Equal(t, "c", c.run())
		require.Contains(t, c.stored, "app1.log")
		time.Sleep(time.Hour)
		require.Empty(t, c.run())
		require.NotContains(t, c.stored, "app1.log")
	})
}

func TestPlacesSurviveStoring(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := new(Places)
		for range rapid.IntRange(0, 3).Draw(t, "places") {
			p := &Place{Kind: Kind(rapid.IntRange(int(Lines), int(Partition)).Draw(t, "kind"))}
			for _, f := range p.stored(new(storedKind)) {
				switch v := f.value.(type) {
				case *string:
					*v = rapid.String().Draw(t, f.key)
				case *int:
					*v = rapid.IntMin(0).Draw(t, f.key)
				case *int64:
					*v = rapid.Int64Min(0).Draw(t, f.key)
				case *uint64:
					*v = rapid.Uint64().Draw(t, f.key)
				case *bool:
					*v = rapid.Bool().Draw(t, f.key)
				}
			}
			p.Head = "0123456789abcdef"
			if p.Kind == Partition {
				p.Head = ""
			}
			want.All = append(want.All, p)
		}
		indented, err := json.MarshalIndent(json.RawMessage(want.String()), "", "  ")
		require.NoError(t, err)
		for _, text := range []string{want.String(), string(indented), strings.ReplaceAll(want.String(), "\n", "\r\n")} {
			got, err := ParsePlaces([]byte(text))
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	})
}

func TestInvalidPlacesAreRefused(t *testing.T) {
	for text, message := range map[string]string{
		`{"n":1}`:                               "is not a cursor",
		`{"format":2,"files":[{"path":"a"}`:     "is not a cursor",
		`{"format":3,"files":[]}`:               "needs a later release",
		`{"format":2,"files":[{},null]}`:        "file 2",
		`{"format":2,"files":[{"byte":-1}]}`:    "file 1",
		`{"format":2,"files":[{"offset":"1"}]}`: `"offset" is invalid`,
	} {
		_, err := ParsePlaces([]byte(text))
		require.ErrorContains(t, err, message, text)
	}
}

func FuzzParsePlaces(f *testing.F) {
	golden, err := os.ReadFile("../../../testdata/cursor-v2/cursor")
	require.NoError(f, err)
	f.Add(golden)
	f.Fuzz(func(t *testing.T, text []byte) {
		if places, err := ParsePlaces(text); err == nil {
			again, err := ParsePlaces([]byte(places.String()))
			require.NoError(t, err)
			require.Len(t, again.All, len(places.All))
		}
	})
}
