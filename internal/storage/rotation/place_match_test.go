package rotation

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// linesFrom returns a line for each number from the first to the last.
func linesFrom(first, last int) string {
	var lines strings.Builder
	for n := first; n <= last; n++ {
		fmt.Fprintf(&lines, "line-%012d\n", n)
	}
	return lines.String()
}

// wordsOf returns what a placeClient reports of text.
func wordsOf(text string) string { return strings.Join(strings.Fields(text), " ") }

// longStart is more than the first bytes that identify a file.
var longStart = strings.Repeat("x", 2*MaxHeadBytes)

// A file vanishes, and one with another inode and time holds its lines and one more.
func TestNamesTellFilesApart(t *testing.T) {
	for _, test := range []struct {
		old, new string
		beside   string // a file that exists throughout
		refilled bool   // another file takes the old name
		same     bool
	}{
		{old: "app.log", new: "elsewhere/anything", same: true},
		{old: "disk1/app.log", new: "disk2/app.log", same: true},
		{old: "app.log", new: "app.log.1.gz", same: true},
		{old: "app.log", new: "app.log-20260301", same: true},
		{old: "app.log", new: "app.log-01-03-2026", same: true},
		{old: "app.log", new: "app-2026-03-01T10-00-00.000.log.gz", same: true},
		{old: "app.log", new: "app-Mon.log", same: true},
		{old: "app.log", new: "app1.log", refilled: true, same: true},
		{old: "app-0.log", new: "app-1.log.gz", refilled: true, same: true},
		{old: "app.log.1", new: "app.log.2.gz", beside: "app.log", same: true},
		{old: "app-2026-03-01.log", new: "app-2026-03-01.log.gz", same: true},
		{old: "app-2026-03-01.log", new: "app-2026-03-01-1.log.gz", same: true},
		{old: "app-2026-03-01.log", new: "done/app-2026-03-01.log", same: true},

		{old: "app-2026-03-01.log", new: "app-2026-03-02.log"},
		{old: "app-2026-03-01.log", new: "app-2026-03-02.log", refilled: true},
		{old: "app-2026-03-01T01.log", new: "app-2026-03-01T02.log.gz"},
		{old: "app-2026-03-01.1.log", new: "app-2026-03-01.10.log"},
		{old: "app-01-03-2026.log", new: "app-02-03-2026.log"},
		{old: "app-Mon.log", new: "app-Tue.log", refilled: true},
		{old: "2026-03-01/export.jsonl", new: "2026-03-02/export.jsonl"},
		{old: "app-3.log", new: "app-5.log"},
		{old: "app.log", new: "app3.log"},
		{old: "app.log-20260301", new: "app.log-20260302", beside: "app.log"},
		{old: "app.log.1772323200", new: "app.log.1772409600", beside: "app.log"},
		{old: "app.log.3", new: "app.log.1", beside: "app.log", refilled: true},
		{old: "app.log-20260301", new: "app.log"},
		{old: "app.log.3", new: "app.log", refilled: true},
	} {
		t.Run(fmt.Sprint(test.old, " ", test.new, " ", test.refilled), func(t *testing.T) {
			placeTest(t, func(t *testing.T, c *placeClient) {
				c.deliver(test.old, "a\nb\n")
				if test.beside != "" {
					c.deliver(test.beside, "beside\n")
				}
				c.run()
				c.delete(test.old)
				c.deliver(test.new, "a\nb\nc\n")
				if test.refilled {
					c.deliver(test.old, "other\n")
				}
				got := strings.TrimSpace(strings.Replace(c.run(), "other", "", 1))
				require.Equal(t, map[bool]string{true: "c", false: "a b c"}[test.same], got)
			})
		})
	}
}

func TestTimeShowsThatRedatedFileIsTheSame(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("app-2026-03-01.log", "a\n")
		require.Equal(t, "a", c.run())
		text, modified := c.get("app-2026-03-01.log")
		c.delete("app-2026-03-01.log")
		c.put("app-2026-03-02.log", text, modified)
		require.Empty(t, c.quiet())
	})
}

func TestCreationTimeShowsThatRedatedFileIsTheSame(t *testing.T) {
	old := Place{Path: "app-2026-03-01.log", Position: Position{Fingerprint: Fingerprint{Inode: 7, Modified: 200}}}
	for _, test := range []struct {
		stored, now int64 // the creation times
		same        bool
	}{
		{stored: 100, now: 100, same: true},
		{stored: 250, now: 250, same: true}, // A transfer has kept an earlier modification time.
		{stored: 0, now: 100, same: true},   // Release 0.9.0 has saved the place.
		{stored: 100, now: 300},
		{stored: 0, now: 300},
		{stored: 0, now: 0}, // The number of the inode alone is not enough.
	} {
		old.Created = test.stored
		s := &Sibling{Path: "app-2026-03-02.log", created: test.now}
		s.Info.Ino, s.Info.ModTime = 7, time.Unix(0, 400)
		require.Equal(t, test.same, !new(survey).differsByName(&old, s), "%+v", test)
	}
}

// The file system gives the temporary file of a transfer the inode that it has just freed.
func TestArrivingFileIsJudgedByItsFinalName(t *testing.T) {
	for _, test := range []struct{ old, arriving, want string }{
		{"app.log", ".app.log.1.Xy12Zw", "b"},
		{"app-2026-03-01.log", ".app-2026-03-02.log.Xy12Zw", ""},
	} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.add(test.old, "a\n")
			c.run()
			c.move(test.old, test.arriving)
			c.add(test.arriving, "b\n")
			require.Equal(t, test.want, c.run())
		})
	}
}

// Log4j moves all its archives down by one, and a transfer gives them new times.
func TestNumbersMayShiftDownward(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		for day := range 3 {
			for n := range 3 {
				c.deliver(fmt.Sprintf("app.log.%d.gz", n+1), linesFrom(day+n, day+n))
			}
			c.deliver("app.log", linesFrom(day+3, day+3))
			if got := c.quiet(); day > 0 {
				require.Equal(t, wordsOf(linesFrom(day+3, day+3)), got)
			}
		}
	})
}

// withoutNewKeys returns a stored cursor as release 0.9.0 would have saved it.
func withoutNewKeys(stored string) string {
	return regexp.MustCompile(`"(stored|created)":[^,]*,`).ReplaceAllString(stored, "")
}

// A run has seen an export beside its archive. The next export begins with the same rows.
func TestOwnArchiveIsNoSignOfShiftedNumbers(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app-1.log", "a\n")
		c.run()
		c.deliver("app-1.log.gz", "a\n")
		require.Empty(t, c.quiet())
		c.delete("app-1.log")
		c.deliver("app-2.log", "a\nb\n")
		require.Equal(t, "a b", c.quiet())
	})
}

func TestSkippedArchiveClaimsNoOtherFile(t *testing.T) {
	for _, start := range []string{"header\n", longStart + "\n"} {
		for _, name := range []string{"app.log", "app.log.1.gz", "app.log.2", "app.log.2.gz", "other.gz"} {
			for _, save := range []func(string) string{strings.Clone, withoutNewKeys} {
				placeTest(t, func(t *testing.T, c *placeClient) {
					c.deliver("app.log.1.gz", start)
					c.skips = true
					c.run()
					c.stored = save(c.stored)
					c.delete("app.log.1.gz")
					c.deliver(name, start+"b\nc\n")
					require.Equal(t, wordsOf(start+"b c"), c.run(), name)
				})
			}
		}
	}
}

func TestSkippedArchiveIsRecognizedAfterTransfer(t *testing.T) {
	for _, save := range []func(string) string{strings.Clone, withoutNewKeys} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver("app.log.1.gz", "a\n")
			c.deliver("app.log", "b\n")
			c.skips = true
			c.run()
			c.stored = save(c.stored)
			c.delete("app.log.1.gz")
			c.deliver("app.log.2.gz", "a\n")
			require.Empty(t, c.quiet())
			require.Contains(t, c.stored, `"stored"`)
		})
	}
}

func TestSkippedArchiveOfReleaseGetsItsCheck(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log.1.gz", longStart+"a\n")
		c.skips = true
		c.run()
		c.stored = withoutNewKeys(c.stored)
		require.Empty(t, c.quiet())
		c.deliver("app.log.1.gz", longStart+"b\n") // It has the same stored size.
		require.Equal(t, longStart+"b", c.run())
	})
}

func TestLongerArchiveTakesPlace(t *testing.T) {
	for _, lines := range []int{3, 5000} { // The second is more than compareBytes.
		for _, name := range []string{"app.log.gz", "app.log-20260301", "old/app.log.1.gz"} {
			for _, readFirst := range []bool{false, true} {
				placeTest(t, func(t *testing.T, c *placeClient) {
					c.deliver("app.log", linesFrom(1, lines))
					from := 1
					if readFirst {
						c.run()
						from = lines + 1
					}
					c.deliver(name, linesFrom(1, lines+2))
					require.Equal(t, wordsOf(linesFrom(from, lines+2)), c.quiet())
					require.Empty(t, c.quiet())
					c.deliver("app.log", "next\n")
					require.Equal(t, "next", c.quiet())
				})
			}
		}
	}
}

// A run comes between the copy and the truncation, and leaves the file before its records. The truncated file then begins
// with all that was read.
// A run stops before it reads the original. That is then truncated, and gets fewer or more lines than it had.
func TestCopyIsReadIfOriginalHasLostItsLines(t *testing.T) {
	old := longStart + "a\n" + longStart + "b\n"
	for _, name := range []string{"app.log.1", "app.log.1.gz"} {
		for _, lines := range []int{1, 3} {
			placeTest(t, func(t *testing.T, c *placeClient) {
				c.add("app.log", old)
				c.deliver(name, old)
				var places Places
				_, err := places.Update(Update{FS: c.fsys, List: func() ([]Entry, error) { return c.list("") }})
				require.NoError(t, err)
				c.stored = places.String()
				later := strings.Repeat(longStart+"c\n", lines)
				c.put("app.log", []byte(later), time.Now())
				require.Equal(t, wordsOf(old+later), c.quiet())
			})
		}
	}
}

// All files begin alike, and no line of one log has been read when a transfer delivers them again.
func TestLateWriteRepeatsNothingBesideUnreadFile(t *testing.T) {
	for _, rotated := range []string{"app.log.1", "app.log-20260301"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver(rotated, longStart+"a\n")
			c.deliver("app.log", "")
			c.run()
			c.deliver("other/app.log", longStart+"b\n")
			_, err := c.places.Update(Update{FS: c.fsys, List: func() ([]Entry, error) { return c.list("") }})
			require.NoError(t, err)
			c.stored = c.places.String()
			c.deliver(rotated, longStart+"a\nlate\n")
			c.deliver("other/app.log-20260302", longStart+"b\n")
			c.deliver("other/app.log", "")
			require.Equal(t, "late "+longStart+"b", c.quiet())
		})
	}
}

// The files begin alike, and a transfer shifts one that was read to the name of one that was not.
func TestUnreadFileClaimsNoFileThatWasRead(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log", longStart+"b\n")
		c.run()
		c.deliver("app.log.1", longStart+"a\n")
		_, err := c.places.Update(Update{FS: c.fsys, List: func() ([]Entry, error) { return c.list("") }})
		require.NoError(t, err)
		c.stored = c.places.String()
		c.deliver("app.log.2", longStart+"a\n")
		c.deliver("app.log.1", longStart+"b\n")
		c.deliver("app.log", "")
		require.Equal(t, longStart+"a", c.quiet())
	})
}

func TestLaterFileIsNoEarlierState(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log.1", "header\na\n")
		c.deliver("app.log", "header\n")
		require.Equal(t, "header a header", c.quiet())
	})
}

func TestArchiveThatDivergesLateIsRead(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log", linesFrom(1, 5000)+"a\n")
		c.run()
		c.deliver("app.log.gz", linesFrom(1, 5000)+"b\n")
		require.Equal(t, wordsOf(linesFrom(1, 5000)+"b"), c.run())
	})
}

func TestFollowerComparesArchiveOnceItIsQuiet(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log", linesFrom(1, 5000))
		c.run()
		c.deliver("app.log.gz", linesFrom(1, 5001))
		u := Update{FS: c.fsys, Follow: true, List: func() ([]Entry, error) { return c.list("") }}
		for _, unread := range []int{0, 1} {
			_, err := c.places.Update(u)
			require.NoError(t, err)
			require.Len(t, c.places.Unread(u), unread)
			time.Sleep(QuietFor)
		}
	})
}

func TestEqualFileOfAnotherLogIsNoCopy(t *testing.T) {
	for _, paths := range [][]string{{"2026-03-01/app.log", "2026-03-02/app.log.gz"}, {"a/app.log", "b/app.log.1"}} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver(paths[0], "failed\n")
			c.deliver("b/app.log", "")
			require.Equal(t, "failed", c.run())
			c.deliver(paths[1], "failed\n")
			require.Equal(t, "failed", c.run())
		})
	}
}

// Two rotations within a minute delete the file that was being read.
func TestLaterFileIsNoEarlyCopy(t *testing.T) {
	for _, start := range []string{longStart, "header\n"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver("app.log", start+"a\n"+start+"b\n")
			_, written := c.get("app.log")
			c.run()
			c.put("app.log.1", []byte(start+"c\n"), written.Add(time.Second))
			c.deliver("app.log", start+"d\n")
			require.Equal(t, wordsOf(start+"c "+start+"d"), c.run())
			require.Len(t, c.warnings, 1)
		})
	}
}

// The file that was being read is gone, and the new one is still empty. Only its time tells the shorter file from a copy.
func TestLoneLaterFileIsNoEarlyCopy(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.restarts = true
		c.deliver("app.log", longStart+"a\n"+longStart+"b\n")
		_, written := c.get("app.log")
		c.run()
		c.put("app.log.1", []byte(longStart+"c\n"), written.Add(time.Second))
		c.deliver("app.log", "")
		require.Equal(t, wordsOf(longStart+"c"), c.run())
	})
}

func TestReplacedFileIsRemembered(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.restarts = true
		c.deliver("app.log", "a\n")
		require.Equal(t, "a", c.run())
		c.deliver("app.log", "c\n")
		require.Equal(t, "c", c.run())
		c.deliver("app.log.1", "a\nb\n")
		require.Equal(t, "b", c.quiet())

		c.put("app.log", nil, time.Now())
		require.Empty(t, c.run())
		c.add("app.log", "c\n")
		require.Equal(t, "c", c.run(), "the same line was written again")
		for n := range 10 {
			c.deliver("app.log", linesFrom(n, n))
			c.run()
		}
		require.Len(t, c.places.All, 3, "one replaced file is remembered")
	})
}

// The busy worker's file counts as finished, because that of the idle one is newer. Its copy begins with both.
func TestIdleWorkerClaimsNoFileOfBusyOne(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("worker-1.log", "start\na\n")
		c.deliver("worker-2.log", "start\n")
		c.run()
		c.deliver("worker-1.log.1", "start\na\nb\n")
		c.put("worker-1.log", nil, time.Now())
		c.deliver("worker-2.log.1", "start\n")
		c.put("worker-2.log", nil, time.Now())
		require.Equal(t, "b", c.quiet())
	})
}

// A transfer gives the shifted archive a new time, and a search of the directory leaves out the empty one.
func TestEmptyArchiveShowsThatNumbersHaveShifted(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.searches = true
		c.deliver("app-1.log.gz", "a\n")
		c.deliver("app-0.log", "")
		require.Equal(t, "a", c.quiet())
		c.deliver("app-2.log.gz", "a\n")
		c.deliver("app-1.log.gz", "")
		require.Empty(t, c.quiet())
	})
}

// The transfer runs between the two steps of copytruncate, so the file has a new inode, and the same lines as its copy.
func TestWorkerKeepsItsPlaceBesideItsCopy(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("worker-1.log", "a\n")
		c.deliver("worker-2.log", "x\n")
		require.Equal(t, "a x", c.quiet())
		c.deliver("worker-1.log", "a\nb\n")
		c.deliver("worker-1.log.1", "a\nb\n")
		require.Equal(t, "b", c.quiet())
		c.deliver("worker-1.log", "c\n")
		require.Equal(t, "c", c.quiet())
	})
}

// A run sees app-1.log with only a header, and the next transfer shifts app-0.log to that name.
func TestHeaderClaimsNoShiftedFile(t *testing.T) {
	for _, header := range []string{"header\n", linesFrom(1, 60)} { // The second is more than MaxHeadBytes.
		for _, next := range []string{"", "d\n", "d\ne\nf\n"} {
			placeTest(t, func(t *testing.T, c *placeClient) {
				c.deliver("app-0.log", header+"a\nb\n")
				c.run()
				earlier := time.Now().Add(-time.Hour)
				c.put("app-1.log", []byte(header), earlier)
				require.Equal(t, wordsOf(header), c.quiet())

				c.deliver("app-0.log", header+next)
				c.deliver("app-1.log", header+"a\nb\nc\n")
				c.put("app-2.log", []byte(header), earlier)
				require.ElementsMatch(t, strings.Fields("c\n"+header+next), strings.Fields(c.quiet()))
			})
		}
	}
}

// The file of the new worker had only a header when it was read. Its next lines equal those that the other one has lost.
func TestWorkerKeepsItsPlaceBesideReplacedFile(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"repeated lines": {"worker-1.log": "start\nping\n"},
		"no header":      {"worker-1.log": "other\n"},
		"rotated file":   {"worker-1.log": "start\nother\n", "worker-1.log.1": "start\nping\nping\n"},
	} {
		t.Run(name, func(t *testing.T) {
			placeTest(t, func(t *testing.T, c *placeClient) {
				c.deliver("worker-1.log", "start\nping\nping\n")
				c.deliver("worker-2.log", "start\n")
				c.run()
				for path, text := range files {
					c.deliver(path, text)
				}
				c.deliver("worker-2.log", "start\nping\nping\nlast\n")
				require.Contains(t, c.run(), "ping ping last")
			})
		})
	}
}

// An archive with only a header passes for a copy of the current file. A transfer delivers the next current file first.
func TestHeaderIsNoEarlyCopy(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log-20260302.gz", "header\n")
		c.deliver("app.log", "header\na\n")
		require.Equal(t, "header a", c.quiet())

		c.deliver("app.log", "header\nc\n")
		require.Empty(t, c.run())
		require.ErrorIs(t, errors.Join(c.failures...), ErrReplaced)

		c.deliver("app.log-20260303.gz", "header\na\nb\n")
		require.Equal(t, "b header c", c.quiet())
	})
}

// The only record is written between the two steps of copytruncate.
func TestHeaderIsEarlyCopyOfTruncatedFile(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("app.log", "header\n")
		c.add("app.log.1", "header\n")
		c.add("app.log", "a\n")
		require.Equal(t, "header a", c.quiet())
		c.put("app.log", []byte("header\nb\n"), time.Now())
		require.Equal(t, "header b", c.quiet())
	})
}

// A run has listed the file of one log, but stopped before it. That file is then lost while another log is being rotated.
func TestCopyOfOtherLogIsNoUnreadFile(t *testing.T) {
	for _, name := range []string{"a/app.log.1", "a/app.log-20260302.gz"} {
		t.Run(name, func(t *testing.T) {
			placeTest(t, func(t *testing.T, c *placeClient) {
				c.deliver("a/app.log", "header\na\n")
				require.Equal(t, "header a", c.quiet())
				c.deliver("b/app.log", "header\n")
				c.listOnly()

				c.deliver(name, "header\na\n")
				c.delete("b/app.log")
				require.Empty(t, c.run())
				require.Len(t, c.warnings, 1)
				require.Contains(t, c.warnings[0], "the file is gone, with records")
			})
		})
	}
}

// A run has listed the file of one log, but stopped before it. That file is then lost while another log begins a new one.
func TestNewFileOfOtherLogIsNoUnreadFile(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("api.log", "header\na\n")
		require.Equal(t, "header a", c.quiet())
		c.deliver("web.log", "header\n")
		_, err := c.places.Update(Update{FS: c.fsys, List: func() ([]Entry, error) { return c.list("") }})
		c.must(err)
		c.stored = c.places.String()

		c.move("api.log", "api.log.1")
		c.deliver("api.log", "header\n")
		c.delete("web.log")
		require.Equal(t, "header", c.run())
		require.Len(t, c.warnings, 1)
		require.Contains(t, c.warnings[0], "web.log: the file is gone, with records")
	})
}

// Retention has deleted the file of a quiet day, which had only the header. A run then falls into a rotation, while the
// current file and its copy both exist. The copy must not pass for the deleted file.
func TestCopyDoesNotContinueDeletedHeader(t *testing.T) {
	for name, text := range map[string]string{"records": "header\nb\n", "header": "header\n"} {
		t.Run("archive of "+name, func(t *testing.T) {
			placeTest(t, func(t *testing.T, c *placeClient) {
				expireHeader(c)
				c.add("app.log", strings.TrimPrefix(text, "header\n"))
				c.quiet()
				c.move("app.log.1.gz", "app.log.2.gz")
				c.move("app.log", "app.log.1")
				c.add("app.log", "")
				require.Empty(t, c.quiet())

				c.deliver("app.log.1.gz", text)
				archive, _ := c.get("app.log.1.gz")
				_, modified := c.get("app.log.1")
				c.put("app.log.1.gz", archive, modified) // logrotate keeps the time.
				require.Empty(t, c.quiet())
				c.delete("app.log.1")
				c.add("app.log", "header\nc\n")
				require.Equal(t, "header c", c.quiet())
			})
		})
	}
	t.Run("copytruncate", func(t *testing.T) {
		placeTest(t, func(t *testing.T, c *placeClient) {
			expireHeader(c)
			c.add("app.log", "b\n")
			require.Equal(t, "b", c.quiet())
			c.move("app.log.1.gz", "app.log.2.gz")
			c.deliver("app.log.1", "header\nb\n")
			require.Empty(t, c.quiet())
		})
	})
}

// expireHeader leaves app.log with a header, one archive, and the place of a deleted app.log.1 that had only the header.
func expireHeader(c *placeClient) {
	c.deliver("app.log", "header\n")
	require.Equal(c.t, "header", c.quiet())
	c.move("app.log", "app.log.1")
	c.deliver("app.log", "header\na\n")
	require.Equal(c.t, "header a", c.quiet())
	c.delete("app.log.1")
	require.Empty(c.t, c.quiet())
	c.deliver("app.log.1.gz", "header\na\n")
	c.deliver("app.log", "header\n")
	require.Equal(c.t, "header", c.quiet())
}

// A run meets the copy that copytruncate has made. At the next run, the archive of a later file has its name and length.
func TestLaterArchiveIsNotTakenForCopy(t *testing.T) {
	banner := strings.Repeat("banner\n", MaxHeadBytes)
	for _, shifted := range []string{"app.log.2", "app.log.2.gz"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver("app.log", banner+"a\n")
			c.deliver("app.log.1", banner+"a\n")
			require.Equal(t, wordsOf(banner+"a\n"), c.quiet())

			c.delete("app.log.1")
			c.deliver(shifted, banner+"a\n")
			c.deliver("app.log.1.gz", banner+"b\n")
			c.deliver("app.log", banner+"c\n")
			require.ElementsMatch(t, []string{"b", "c"}, strings.Fields(strings.ReplaceAll(c.quiet(), "banner", "")), shifted)
		})
	}
}

// listOnly is a run that stops before it reads anything, as one with -n can.
func (c *placeClient) listOnly() {
	_, err := c.places.Update(Update{FS: c.fsys, List: func() ([]Entry, error) { return c.list("") }})
	c.must(err)
	c.stored = c.places.String()
}

// A run has listed a file and the copy that copytruncate has made. The place of that file then passes to a later one.
func TestCopyOfUnreadFileIsRead(t *testing.T) {
	banner := strings.Repeat("banner\n", MaxHeadBytes)
	for _, later := range []string{"app.log-20260302", "app.log-20260302.gz"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			require.Empty(t, c.quiet())
			c.deliver("app.log", banner+"a\n")
			c.deliver("app.log-20260301", banner+"a\n")
			c.listOnly()

			c.deliver(later, banner+"b\n")
			c.deliver("app.log", "")
			require.ElementsMatch(t, []string{"a", "b"}, strings.Fields(strings.ReplaceAll(c.quiet(), "banner", "")), later)
		})
	}
}

// The name that the unread file gets has had a place, but that is no other log's.
func TestUnreadFileIsFoundInOldDir(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("old/app.log.1", "a\n")
		require.Equal(t, "a", c.quiet())
		c.deliver("live/app.log", "b\n")
		c.listOnly()

		c.move("old/app.log.1", "old/app.log.2")
		c.deliver("old/app.log.1", "b\n")
		c.deliver("live/app.log", "c\n")
		require.ElementsMatch(t, []string{"b", "c"}, strings.Fields(c.quiet()))
	})
}

// Two workers have files that begin alike, and a run has stopped before the second one. Both rotate, and all files are
// then copied without their times. The unread place must not take the first worker's file, which was read in part.
func TestUnreadFileIsNotFoundAmongThoseOfOtherWorker(t *testing.T) {
	padding := strings.Repeat("x", MaxHeadBytes)
	for _, suffix := range []string{"-1.log", "-2.log", ".2.log", "2.log", "_002.log", ".log.1", "-2026-03-01.log", "-2026-03-01-1.log"} {
		t.Run(suffix, func(t *testing.T) {
			placeTest(t, func(t *testing.T, c *placeClient) {
				c.deliver("worker1-app.log", padding+"a\n")
				c.run()
				c.deliver("worker2-app.log", padding+"b\n")
				c.stops = true
				c.run()

				c.deliver("worker1-app"+suffix, padding+"a\n"+padding+"c\n")
				c.deliver("worker1-app.log", "")
				c.deliver("worker2-app"+suffix, padding+"b\n")
				c.deliver("worker2-app.log", "")
				require.ElementsMatch(t, []string{"b", "c"}, strings.Fields(strings.ReplaceAll(c.quiet(), padding, "")))
			})
		})
	}
}
