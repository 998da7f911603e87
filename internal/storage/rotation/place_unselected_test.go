package rotation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestExcludedFileKeepsItsPlace(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("app.log", "a\n")
		c.add("debug.log", "b\n")
		require.Equal(t, "a b", c.run())
		c.excluded = "debug*"
		c.add("debug.log", "c\n")
		require.Empty(t, c.quiet())
		require.Empty(t, c.opened)
		c.move("debug.log", "debug.log.1")
		c.deliver("debug.log", "d\n")
		time.Sleep(2 * keepGone)
		require.Empty(t, c.quiet())
		c.excluded = ""
		require.Equal(t, "c d", c.quiet())
	})
}

func TestLossIsReportedOnceFileIsSelectedAgain(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.add("debug.log", "a\n")
		c.run()
		c.excluded = "debug*"
		c.delete("debug.log")
		require.Empty(t, c.quiet())
		c.excluded = ""
		c.run()
		require.Len(t, c.warnings, 1)
	})
}

func TestExcludedArchiveIsFinishedAfterEarlyStop(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.excluded = "*.gz"
		c.deliver("app.log", "a\n")
		c.run()
		c.deliver("app.log.1.gz", "a\nb\n")
		c.deliver("app.log", "c\n")
		_, err := c.places.Update(Update{FS: c.fsys, Excludes: c.excludes, List: func() ([]Entry, error) { return c.list("") }})
		require.NoError(t, err)
		c.stored = c.places.String()
		require.Equal(t, "b c", c.quiet())
		time.Sleep(keepGone)
		require.Empty(t, c.quiet())
		require.NotContains(t, c.stored, ".gz", "each rotation would leave a place for good")
	})
}

func TestFileThatIsRotatedToExcludedNameIsFinished(t *testing.T) {
	for excluded, rotated := range map[string]string{"*.gz": "app.log.1.gz", "*.1": "app.log.1", "old": "old/app.log.1.gz", "*.1.gz": "old/app.log.1.gz"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.excluded = excluded
			c.deliver("app.log", linesFrom(0, 0))
			c.run()
			for n := 0; n < 6; n += 2 {
				c.deliver(rotated, linesFrom(n, n+1))
				c.deliver("app.log", linesFrom(n+2, n+2))
				require.ElementsMatch(t, strings.Fields(linesFrom(n+1, n+2)), strings.Fields(c.quiet()), excluded)
				require.Empty(t, c.quiet())
			}
		})
	}
}

func TestTwoRotationsToExcludedNamesLoseNoFile(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.excluded = "*.gz"
		c.deliver("app.log.1.gz", "old\n")
		c.deliver("app.log", "a\n")
		require.Equal(t, "a", c.quiet())
		c.move("app.log.1.gz", "app.log.3.gz")
		c.deliver("app.log.2.gz", "a\nb\n")
		c.deliver("app.log.1.gz", "c\n")
		c.deliver("other.log.1.gz", "other\n")
		c.deliver("app.log", "d\n")
		require.Equal(t, "b c d", c.quiet())
		require.Empty(t, c.quiet())
	})
}

// Each run directly follows a rotation, and so finds the current file empty.
func TestEmptyFileThatIsRotatedToExcludedNameIsRead(t *testing.T) {
	for excluded, rotated := range map[string]string{"*.gz": "app.log.%d.gz", "*.[0-9]": "app.log.%d", "old": "old/app.log.%d", "*z": "old/app.log.%d.gz"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.excluded = excluded
			c.deliver(fmt.Sprintf(rotated, 1), "old\n")
			c.deliver("app.log", "")
			require.Empty(t, c.quiet())
			for day := 1; day < 4; day++ {
				for n := day; n > 0; n-- {
					c.move(fmt.Sprintf(rotated, n), fmt.Sprintf(rotated, n+1))
				}
				lines := "header\n" + linesFrom(day, day)
				c.deliver(fmt.Sprintf(rotated, 1), lines)
				c.deliver("app.log", "")
				require.Equal(t, wordsOf(lines), c.quiet(), excluded)
				require.Empty(t, c.quiet())
			}
		})
	}
}

// The archive is made after the rotation, and has a later time than the new current file.
func TestExcludedArchiveWithNewTimeIsReadOnce(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.excluded = "*.gz"
		c.deliver("app.log", "a\n")
		c.run()
		c.deliver("app.log", "")
		c.deliver("app.log.1.gz", "a\nb\n")
		require.Equal(t, "b", c.quiet())
		c.add("app.log", "c\n")
		require.Equal(t, "c", c.quiet())
	})
}

func TestUnfinishedExcludedArchiveIsNotRead(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.excluded = "*.gz"
		c.deliver("app.log", "a\n")
		c.run()
		c.add("app.log", "b\n")
		c.move("app.log", "app.log.1")
		c.deliver("app.log", "c\n")
		c.deliver("app.log.1.gz", "a\nb\n")
		require.Equal(t, "b c", c.quiet())
		c.delete("app.log.1")
		require.Empty(t, c.quiet())
	})
}

func TestLateWriteToExcludedFileRepeatsNothing(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.excluded = "*.[0-9]"
		c.deliver("app.log", "")
		time.Sleep(time.Second)
		c.deliver("app.log.1", "old\n")
		require.Empty(t, c.quiet())
		c.add("app.log", "a\n")
		require.Equal(t, "a", c.quiet())

		c.move("app.log", "app.log.1")
		c.deliver("app.log", "")
		require.Empty(t, c.quiet())
		c.add("app.log.1", "late\n")
		c.add("app.log", "b\n")
		require.Equal(t, "late b", c.quiet())
	})
}

// The log has no current file at one of the two runs, because it is new or its rotation creates none.
func TestExcludedFileOfMissingLogIsRead(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.excluded = "*.gz"
		longAgo := time.Now().Add(-time.Hour)
		c.deliver("other.log", "other\n")
		c.run()
		c.put("app.log.2.gz", []byte("old\n"), longAgo)
		c.deliver("app.log.1.gz", "a\n")
		c.deliver("app.log", "b\n")
		require.Equal(t, "a b", c.quiet())

		c.delete("app.log")
		c.deliver("app.log.2.gz", "b\n")
		c.deliver("app.log.1.gz", "c\n")
		require.Equal(t, "c", c.quiet())
	})
}

func TestExcludedDirectoryWithItsOwnLogIsNotRead(t *testing.T) {
	placeTest(t, func(t *testing.T, c *placeClient) {
		c.excluded = "debug"
		c.deliver("app.log", "")
		c.run()
		c.deliver("debug/app.log.1", "noise\n")
		c.deliver("debug/app.log", "noise\n")
		c.add("app.log", "a\n")
		require.Equal(t, "a", c.quiet())
	})
}

// The first worker's file counts as finished, because that of the second is newer.
func TestExcludedArchiveOfNumberedWorkerIsFinished(t *testing.T) {
	for log, archive := range map[string]string{"worker-%d.log": ".1.gz", "app-out-%d.log": "-20260301.gz", "worker-%d-2026-03-01.log": ".gz"} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.excluded = "*.gz"
			first, second := fmt.Sprintf(log, 1), fmt.Sprintf(log, 2)
			c.deliver(first, "a\n")
			c.deliver(second, "b\n")
			require.Equal(t, "a b", c.quiet())
			c.deliver(first+archive, "a\nc\n")
			c.delete(first)
			require.Equal(t, "c", c.quiet(), log)
			require.Empty(t, c.quiet())
		})
	}
}
