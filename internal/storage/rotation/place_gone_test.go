package rotation

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRetentionInOldDirIsNoLoss(t *testing.T) {
	for _, dirs := range [][2]string{{"", "old/"}, {"live/", "archive/"}} {
		for _, keep := range []int{1, 3} {
			for _, runsFirst := range []bool{false, true} { // The job runs before the new file gets a line.
				placeTest(t, func(t *testing.T, c *placeClient) {
					current := dirs[0] + "app.log"
					rotated := func(n int) string { return fmt.Sprint(dirs[1], "app.log.", n) }
					c.deliver(current, "")
					for day := range 6 {
						c.add(filepath.FromSlash(current), linesFrom(day, day))
						require.Equal(t, wordsOf(linesFrom(day, day)), c.quiet())
						for n := min(keep-1, day); n > 0; n-- {
							c.move(rotated(n), rotated(n+1))
						}
						c.move(current, rotated(1))
						c.deliver(current, "")
						if runsFirst {
							require.Empty(t, c.quiet())
						}
					}
				})
			}
		}
	}
}

// Logrotate also rotates a log that is empty. A job that runs every day misses nothing. One that pauses for longer than
// the retention must hear of it, although it then finds empty files too.
func TestExpiryBesideEmptyArchivesIsLossOnlyAfterPause(t *testing.T) {
	const keep = 3
	for _, layout := range []string{"app.log.%d.gz", "app.log.%d", "old/app.log.%d.gz", "app.log-202603%02d.gz"} {
		for _, searches := range []bool{false, true} {
			t.Run(fmt.Sprint(layout, " ", searches), func(t *testing.T) {
				placeTest(t, func(t *testing.T, c *placeClient) {
					c.searches = searches
					var rotated []string // oldest first
					day := 0
					rotate := func(text string) {
						day++
						if len(rotated) == keep {
							c.delete(rotated[0])
							rotated = rotated[1:]
						}
						next := fmt.Sprintf(layout, day)
						if !strings.Contains(layout, "2026") {
							next = fmt.Sprintf(layout, 1)
							for i, path := range rotated {
								rotated[i] = fmt.Sprintf(layout, len(rotated)+1-i)
								c.move(path, rotated[i])
							}
						}
						rotated = append(rotated, next)
						c.deliver(next, text)
						c.deliver("app.log", "")
					}
					for _, text := range []string{"a\n", "", "", "b\n", "", "", "", "c\n", ""} {
						rotate(text)
						require.Equal(t, wordsOf(text), c.quiet())
					}
					for _, text := range []string{"missed\n", "", "", "d\n"} {
						rotate(text)
					}
					require.Equal(t, "d", c.run())
					require.Len(t, c.warnings, 1)
					require.Contains(t, c.warnings[0], "the log is gone")
				})
			})
		}
	}
}

// The program keeps one old file, whose name does not look rotated, and the job runs before the new file gets a line.
func TestShiftBesideEmptyFileIsNoRewrite(t *testing.T) {
	for _, current := range []string{"app.log", "app0.log"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			for day := range 3 {
				c.deliver(current, linesFrom(day, day))
				c.move(current, "app1.log")
				c.deliver(current, "")
				require.Equal(t, wordsOf(linesFrom(day, day)), c.run())
				require.Empty(t, c.failures)
			}
		})
	}
}

func TestRewriteBesideIdleEmptyFileFails(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.put("worker0.log", nil, time.Now().Add(-time.Hour))
		c.deliver("worker1.log", "a\n")
		require.Equal(t, "a", c.quiet())
		c.deliver("worker1.log", "b\n")
		require.Empty(t, c.run())
		require.NotEmpty(t, c.failures)
	})
}

func TestWeekdaysAreUsedAgain(t *testing.T) {
	for _, week := range []string{"Mon Tue Wed Thu Fri Sat Sun", "Monday Tuesday Wednesday Thursday Friday Saturday Sunday"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			for n := range 16 {
				c.deliver("postgresql-"+strings.Fields(week)[n%7]+".json", "header\n"+linesFrom(n, n))
				require.Equal(t, wordsOf("header\n"+linesFrom(n, n)), c.quiet())
			}
		})
	}
}

func TestWeekdayIsUsedAgainAfterLateWrite(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		for _, day := range []string{"Mon", "Tue", "Mon", "Tue"} {
			c.add("app-"+day+".log", day+"\n")
			require.Equal(t, day, c.quiet())
		}
		c.put("app-Mon.log", []byte("next\n"), time.Now())
		require.Equal(t, "next", c.run())
		require.Empty(t, c.failures)
	})
}

// Two rotations have passed, and a transfer delivers the file between them last.
func TestLateRotatedFileIsNoEdit(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log.1", "a\n")
		between := time.Now().Add(time.Millisecond)
		c.deliver("app.log", "c\n")
		c.run()
		c.put("app.log.1", []byte("b\n"), between)
		require.Equal(t, "b", c.quiet())
	})
}

// The only rotated file is not the one that was being read, and no file was ever seen to move to its directory.
func TestTwoRotationsIntoOldDirStopNoJob(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("live/app.log", "a\n")
		c.run()
		c.deliver("archive/app.log.1", "b\n")
		c.deliver("live/app.log", "c\n")
		require.Equal(t, "b c", c.run())
		require.Len(t, c.warnings, 1)
		require.Empty(t, c.failures)
	})
}

// A file is first seen among the old files, and has expired by the next run. Its log has a namesake.
func TestOldDirOfOneOfTwoLogsStopsNoJob(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("other/app.log", "other\n")
		c.deliver("live/app.log", "a\n")
		c.run()
		c.move("live/app.log", "archive/app.log.2")
		c.deliver("archive/app.log.1", "b\n")
		c.deliver("live/app.log", "")
		require.Equal(t, "b", c.quiet())
		c.delete("archive/app.log.2")
		c.deliver("archive/app.log.1", "c\n")
		require.Equal(t, "c", c.run())
		require.Empty(t, c.failures)
	})
}

// One program goes on from app.log.3 to app.log.4, and another from app.log to app1.log. While only the second has an
// app.log, the names are those of an olddir, where a new app.log.4 is routine. Its lines must come in any case.
func TestOverwrittenFileIsReportedUnlessItSeemsRotated(t *testing.T) {
	for first, warns := range map[string]bool{"app.log": false, "app0.log": true} {
		t.Run(first, func(t *testing.T) {
			placeTest(t, func(t *testing.T, c *placeClient) {
				c.deliver("a/app.log.3", "a\n")
				c.deliver("b/"+first, "b\n")
				c.run()
				c.deliver("a/app.log.4", "c\n")
				c.deliver("b/app1.log", "d\n")
				require.ElementsMatch(t, []string{"c", "d"}, strings.Fields(c.quiet()))

				c.deliver("a/app.log.4", "e\n")
				c.add(filepath.FromSlash("b/app1.log"), "f\n")
				require.ElementsMatch(t, []string{"e", "f"}, strings.Fields(c.run()))
				require.Empty(t, c.failures)
				require.Equal(t, warns, len(c.warnings) > 0, c.warnings)
				require.Empty(t, c.quiet())
			})
		})
	}
}

func TestRotatedFilesGetNameOfMissingLog(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("app.log", "a\n")
		c.run()
		c.move("app.log", "app.log.2")
		c.deliver("app.log.1", "b\n")
		require.Equal(t, "b", c.quiet())
		for _, p := range c.places.All {
			require.Equal(t, "app.log", p.LogName(), p.Path)
		}
	})
}

func TestEditsAreReported(t *testing.T) {
	text := linesFrom(1, 20)
	edits := map[string]string{
		"first line":  strings.Replace(text, "line", "edit", 1),
		"middle line": linesFrom(1, 9) + linesFrom(11, 20),
	}
	for _, test := range []struct{ old, current, edited, backup string }{
		{old: "app.log.1", current: "app.log", edited: "app.log.1"},
		{old: "app.log-20260301", current: "app.log", edited: "app.log-20260301"},
		{old: "app-2026-03-01.log", current: "app-2026-03-02.log", edited: "app-2026-03-01.log"},
		{old: "app.log.1", current: "app.log", edited: "app.log.1", backup: ".bak"},
		{old: "app.log.1", current: "app.log", edited: "app.log", backup: ".bak"},
		{old: "app.log.1", current: "app.log", edited: "app.log", backup: ".20260301"},
	} {
		for name, edited := range edits {
			if name == "first line" && test.backup == ".20260301" {
				continue // That looks like a rotation of a log that repeats itself.
			}
			t.Run(fmt.Sprint(test, name), func(t *testing.T) {
				placeTest(t, func(t *testing.T, c *placeClient) {
					for _, path := range []string{test.old, test.current} {
						c.deliver(path, map[bool]string{true: text, false: "other\n"}[path == test.edited])
					}
					c.run()
					if test.backup != "" {
						c.move(test.edited, test.edited+test.backup)
					}
					c.deliver(test.edited, edited)
					require.Equal(t, wordsOf(edited), c.run())
					require.Len(t, c.warnings, 1)
					require.Contains(t, c.warnings[0], test.edited+": the file seems to be an edited")
					require.Empty(t, c.quiet())
				})
			})
		}
	}
}

func TestEditOfWeekdayIsReported(t *testing.T) {
	for name, test := range map[string]struct {
		day      string
		after    time.Duration
		warnings int
	}{
		"yesterday":                  {day: "Tue", warnings: 1},
		"the oldest name":            {day: "Mon"},
		"after a day without a file": {day: "Tue", after: 6 * 24 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			placeTest(t, func(t *testing.T, c *placeClient) {
				for _, day := range []string{"Mon", "Tue", "Wed"} {
					time.Sleep(24 * time.Hour)
					c.deliver("app-"+day+".log", day+"\nlast\n")
					c.run()
				}
				time.Sleep(test.after)
				c.deliver("app-"+test.day+".log", "last\n")
				require.Equal(t, "last", c.run())
				require.Len(t, c.warnings, test.warnings)
			})
		})
	}
}

// Two files in a row have only a header, and a transfer shifts the later one to the name of the earlier. No new file shows
// that there was a rotation.
func TestShiftOntoEqualFileIsNoLoss(t *testing.T) {
	for keepsTime, warnings := range map[bool]int{true: 0, false: 1} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver("app-0.log", "header\na\n")
			c.run()
			later := time.Now().Add(-time.Hour)
			c.put("app-2.log", []byte("header\n"), later.Add(-time.Hour))
			c.put("app-1.log", []byte("header\n"), later)
			require.Equal(t, "header header", c.quiet())

			c.move("app-0.log", "app-1.log")
			c.deliver("app-2.log", "header\n")
			if keepsTime {
				c.put("app-2.log", []byte("header\n"), later)
			}
			require.Empty(t, c.run())
			require.Len(t, c.warnings, warnings)
		})
	}
}

// The first transfer goes by the order of the names, and keeps no times, so Monday's file seems older than Sunday's.
func TestWeekdayIsUsedAgainAfterTransferWithoutTimes(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		for _, day := range []string{"Mon", "Sun", "Tue"} {
			c.deliver("app-"+day+".log", "header\n"+day+"\n")
		}
		c.run()
		for _, day := range []string{"Wed", "Thu", "Fri", "Sat", "Sun"} {
			time.Sleep(23 * time.Hour)
			c.deliver("app-"+day+".log", "header\nnext\n"+day+"\n")
			require.Equal(t, "header next "+day, c.quiet())
		}
	})
}

func TestDeletionOfOpenFileIsReportedUnlessItHasDayName(t *testing.T) {
	for names, warnings := range map[[2]string]int{{"app-1.log", "app-2.log"}: 1, {"app-Mon.log", "app-Tue.log"}: 0} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.restarts = true
			c.deliver(names[0], "a\n")
			c.run()
			held := c.places.All[0]
			_, err := held.Open(c.fsys)
			require.NoError(t, err)
			defer held.Close()
			c.delete(names[0])
			c.deliver(names[1], "b\n")
			require.Equal(t, "b", c.run())
			require.Len(t, c.warnings, warnings)
		})
	}
}

func TestFirstRotationByDateIsNoEdit(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log", "ping\na\n")
		c.run()
		c.move("app.log", "app.log-20260301")
		c.deliver("app.log", "b\nping\n")
		require.Equal(t, "b ping", c.quiet())
	})
}

func TestRotationOfFilesWithBannerIsNoEdit(t *testing.T) {
	banner := linesFrom(1, 45)
	for _, layout := range []string{"app.log.old", "app.log.1", "app.log-2026030%d"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			for day := 1; day < 4; day++ {
				c.deliver("app.log", banner+linesFrom(100+day, 100+day))
				require.Equal(t, wordsOf(banner+linesFrom(100+day, 100+day)), c.quiet())
				c.move("app.log", strings.Replace(layout, "%d", fmt.Sprint(day), 1))
			}
		})
	}
}

// A run has read the start of a file. The next one lists the file, but stops before it, as with -n.
func TestUnreadLineEndIsNoLostRecord(t *testing.T) {
	const missed, lost = "the log is gone", "the file is gone, with records"
	long := strings.Repeat("a", 2*MaxHeadBytes)
	for _, test := range []struct {
		read, rest string
		offset     uint64 // is 0 if the start was only skipped
		last       string // is set if the file is decoded
		warning    string
	}{
		{"first\na", "\n", 2, "", missed},
		{"first\na", "\r\n", 2, "", missed},
		{"first\na", "\r", 2, "", missed},
		{"first\na\r", "\n", 2, "", missed},
		{"first\n" + long, "\r\n", 2, "", missed},
		{"first\na", "\nb\n", 2, "", lost},
		{"first\na", "\n1", 2, "", lost},
		{"first\n", "1\n", 1, "", lost},
		{"first\n", "1", 1, "", lost},
		{"first\na", "\n", 0, "", lost},
		{"{}\n{}", "\r\n", 2, "check", missed},
		{"a=1\na=2", "\n", 1, "check", lost},
	} {
		for _, deleted := range []bool{false, true} {
			t.Run(fmt.Sprintf("%.10q %q %d %t", test.read, test.rest, test.offset, deleted), func(t *testing.T) {
				placeTest(t, func(t *testing.T, c *placeClient) {
					c.add("app.log", test.read)
					c.quiet()
					c.places.All[0].Offset, c.places.All[0].Last = test.offset, test.last
					c.add("app.log", test.rest)
					_, err := c.places.Update(Update{FS: c.fsys, List: func() ([]Entry, error) { return c.list("") }})
					c.must(err)
					c.stored = c.places.String()

					if !deleted {
						c.add("app.log", "\nnext\n")
						require.Equal(t, wordsOf(test.rest+"\nnext\n"), c.quiet())
						return
					}
					c.delete("app.log")
					c.run()
					require.Len(t, c.warnings, 1)
					require.Contains(t, c.warnings[0], test.warning)
				})
			})
		}
	}
}

// The names do not look rotated, and a transfer that keeps no times delivers the oldest file last.
func TestTimestampsShowNewestFileAfterTransferWithoutTimes(t *testing.T) {
	record := func(hour int) string { return fmt.Sprintf(`{"time":"2026-03-01T%02d:00:00Z"}`+"\n", hour) }
	transfer := func(c *placeClient, newest int) {
		for n := range 3 {
			c.deliver(fmt.Sprintf("app-%d.log", n), record(newest-n))
		}
	}
	t.Run("the oldest expires", func(t *testing.T) {
		placeTest(t, func(t *testing.T, c *placeClient) {
			transfer(c, 3)
			c.quiet()
			for hour := 4; hour < 8; hour++ {
				transfer(c, hour)
				require.Equal(t, wordsOf(record(hour)), c.quiet())
			}
		})
	})
	t.Run("the newest is deleted", func(t *testing.T) {
		placeTest(t, func(t *testing.T, c *placeClient) {
			transfer(c, 3)
			c.quiet()
			c.delete("app-0.log")
			c.run()
			require.Len(t, c.warnings, 1)
			require.Contains(t, c.warnings[0], "app-0.log: the log is gone")
		})
	})
}

// As the records have no timestamps, only the rotation shows which of the files was the oldest.
func TestShiftShowsOldestFileAfterTransferWithoutTimes(t *testing.T) {
	for rotations, warnings := range map[int]int{1: 0, 2: 0, 4: 1} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			for _, newest := range []int{3, 3 + rotations} {
				for n := range 3 {
					c.deliver(fmt.Sprintf("app-%d.log", n), linesFrom(newest-n, newest-n))
				}
				c.run()
			}
			require.Len(t, c.warnings, warnings, "after %d rotations", rotations)
			require.Empty(t, c.failures)
		})
	}
}

// The log is rotated twice while it has only a header, so the second archive passes for a copy of the current file. It
// still shows that the log has moved on from the first.
func TestArchiveOfHeaderFollowsEarlierArchive(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("app.log", "header\n")
		require.Equal(t, "header", c.quiet())
		c.deliver("app.log-20260307.gz", "header\na\n")
		c.deliver("app.log", "header\n")
		require.Equal(t, "header a", c.quiet())
		c.deliver("app.log-20260308.gz", "header\n")
		c.deliver("app.log", "header\nb\n")
		require.Equal(t, "b", c.quiet())

		c.deliver("app.log-20260309.gz", "header\nb\nc\n")
		c.deliver("app.log", "header\nd\n")
		c.delete("app.log-20260307.gz")
		require.Equal(t, "c header d", c.quiet())
	})
}

// The current file had only its header at the last run, so any later file seems to continue it.
func TestHeaderDoesNotHideExpiredFiles(t *testing.T) {
	rotate := func(c *placeClient, text string) {
		if c.exists("app.log.1.gz") {
			c.move("app.log.1.gz", "app.log.2.gz")
		}
		c.deliver("app.log.1.gz", text)
		c.deliver("app.log", "header\n")
	}
	begin := func(c *placeClient) {
		rotate(c, "header\na\n")
		require.Equal(c.t, "header a header", c.quiet())
	}
	t.Run("an older file remains", func(t *testing.T) {
		placeTest(t, func(t *testing.T, c *placeClient) {
			begin(c)
			rotate(c, "header\nb\n")
			require.Contains(t, c.quiet(), "b")
		})
	})
	t.Run("the older file is deleted by hand", func(t *testing.T) {
		placeTest(t, func(t *testing.T, c *placeClient) {
			begin(c)
			c.delete("app.log.1.gz")
			c.add("app.log", "b\n")
			require.Equal(t, "b", c.quiet())
		})
	})
	t.Run("retention overtakes the reader", func(t *testing.T) {
		placeTest(t, func(t *testing.T, c *placeClient) {
			begin(c)
			for _, word := range []string{"lost", "x", "y"} {
				rotate(c, "header\n"+word+"\n")
			}
			require.Equal(t, "x y", strings.Join(strings.Fields(strings.ReplaceAll(c.run(), "header", "")), " "))
			require.Len(t, c.warnings, 1)
			require.Contains(t, c.warnings[0], "app.log: the file that was last read begins like")
			require.Empty(t, c.quiet())
		})
	})
}

// The cursor knows only the first bytes of unread files. Once a copy of the tree has changed their times, the same listing
// results whether or not the oldest has expired. A false warning is better than a silent loss.
func TestUnreadFilesThatBeginAlikeMayHaveExpired(t *testing.T) {
	banner := strings.Repeat("-", MaxHeadBytes) + "\n"
	for _, kept := range [][]string{{"a", "b"}, {"b", "c"}} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver("app.log.0.gz", banner+"a\n")
			c.deliver("app.log", banner+"b\n")
			c.stops = true
			require.Empty(t, c.quiet())

			c.deliver("app.log.1.gz", banner+kept[0]+"\n")
			c.deliver("app.log.0.gz", banner+kept[1]+"\n")
			c.deliver("app.log", "")
			require.Equal(t, kept, strings.Fields(strings.ReplaceAll(c.run(), "-", "")))
			require.Len(t, c.warnings, 1)
			require.Contains(t, c.warnings[0], "app.log: the file that was last read begins like")
			require.Empty(t, c.quiet())
		})
	}
}

// The oldest file's name goes to one with only a header, which no place can claim. The other files show the shift.
func TestShiftOfLowerNumbersShowsOldestFile(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		files := []string{"header\n", "header\nc\n", "header\nb\n", "header\n", "header\n", "header\na\n"}
		for _, kept := range [][]string{files[1:], files[:5]} {
			for n, text := range kept {
				c.deliver(fmt.Sprintf("app-%d.log", n), text)
			}
			c.quiet()
		}
	})
}

// The second run takes app-0.log for the file that had only a header, so app-1.log seems to be the latest one. When that
// has expired, only the shift of app-0.log past its number shows that it was older.
func TestShiftPastNumberShowsOldestFile(t *testing.T) {
	for rotations, warnings := range map[int]int{2: 0, 4: 1} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver("app-0.log", "header\n")
			require.Equal(t, "header", c.quiet())
			for _, newest := range []int{3, 3 + rotations} {
				for n := 2; n >= 0; n-- {
					c.deliver(fmt.Sprintf("app-%d.log", n), "header\n"+linesFrom(newest-n, newest-n))
				}
				c.run()
			}
			require.Len(t, c.warnings, warnings, "after %d rotations", rotations)
			require.Empty(t, c.failures)
		})
	}
}

// The names of these files sort after the shifted ones, but they are in use, and may have had unread records.
func TestShiftDoesNotHideLossOfCurrentFile(t *testing.T) {
	for _, current := range []string{"web1.log", "web2-0.log", "web2-5.log"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver("web1-1.log", "a\n")
			c.deliver(current, "b\n")
			c.put(current, []byte("b\n"), time.Now().Add(time.Hour))
			require.Equal(t, "a b", c.quiet())

			c.move("web1-1.log", "web1-2.log")
			c.deliver("web1-1.log", "c\n")
			c.deliver(current, "d\n")
			c.run()
			require.Len(t, c.warnings, 1, current)
		})
	}
}

// The rotation of one worker's file raises no number that tells the workers apart.
func TestRotationOfWorkerDoesNotHideLossOfAnother(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.deliver("worker-1.log", "a\n")
		c.deliver("worker-2.log", "b\n")
		c.put("worker-2.log", []byte("b\n"), time.Now().Add(time.Hour))
		require.Equal(t, "a b", c.quiet())

		c.move("worker-1.log", "worker-1.log.1")
		c.deliver("worker-1.log", "c\n")
		c.deliver("worker-2.log", "d\n")
		c.run()
		require.Len(t, c.warnings, 1)
	})
}
