//go:build unix

package main

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

var (
	positionShapes = []string{"partition", "topic", "file"}
	positionModes  = []string{"running", "suspended", "stopped"}
)

// positionCell is one holder of a position, which meets one event in one mode.
type positionCell struct {
	shape  string
	event  positionEvent
	holder positionHolder
	mode   string

	t       *testing.T
	ctx     context.Context
	dir     string   // has the holder's own files
	log     string   // its parent directory has nothing else but rotated files
	written []string // the ID of each record that was ever appended
	holderState
}

func (c *positionCell) name() string { return path.Join(c.shape, c.event.name, c.holder.name, c.mode) }

// TestPositions runs every holder of a position against every event in the life of a log.
// A cell is named SHAPE/EVENT/HOLDER/MODE.
func TestPositions(t *testing.T) {
	t.Parallel()
	var cells []*positionCell
	for _, shape := range positionShapes {
		for _, event := range positionEvents {
			for _, holder := range positionHolders {
				for _, mode := range positionModes {
					except := strings.Fields(event.except + " " + holder.except)
					if !slices.Contains(except, shape) && !slices.Contains(except, mode) {
						cells = append(cells, &positionCell{shape: shape, event: event, holder: holder, mode: mode})
					}
				}
			}
		}
	}
	// Cells mostly wait, so more of them run at once than t.Parallel allows.
	var running sync.WaitGroup
	slots := make(chan struct{}, 32)
	for _, c := range testplan.Sample(t, cells, 8, 150) {
		slots <- struct{}{}
		running.Go(func() {
			t.Run(c.name(), c.run)
			<-slots
		})
	}
	running.Wait()
}

func (c *positionCell) run(t *testing.T) {
	if c.shape == "file" && c.event.name == "copy" && (c.holder.name == "tail" || c.holder.name == "live-tail") {
		t.Skip("a follower without a cursor starts a replaced file again, as released")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute) // only a failing cell waits for this
	defer cancel()
	c.t, c.ctx, c.dir = t, ctx, t.TempDir()
	c.log = filepath.Join(c.dir, "logs", "app")
	if c.shape == "file" {
		c.log += ".jsonl"
	}
	require.NoError(t, os.Mkdir(filepath.Dir(c.log), 0o700))
	defer c.stop()

	c.create()
	c.append("a", 0, backupRecords)
	c.start()
	c.catchUp(harmless)
	c.betweenCommits(func() { c.copy(c.log, c.backup()) })
	c.append("a", backupRecords, savedOffset)
	c.catchUp(harmless)
	require.Equal(t, c.written, c.delivered(), "before the event: %s", c.alarms())
	require.Empty(t, c.alarms(), "before the event")

	switch c.mode {
	case "running":
		c.event.apply(c)
	case "suspended":
		c.whileSuspended(c.event.apply)
	case "stopped":
		c.stop()
		c.event.apply(c)
		c.start()
	}
	effect := c.event.effect
	for prefix, limited := range c.holder.limits {
		if strings.HasPrefix(c.event.name, prefix) {
			effect = limited
		}
	}
	c.catchUp(effect)
	c.stop()
	if problem := c.judge(effect); problem != "" {
		t.Errorf("%s\nwritten:   %v\ndelivered: %v\nalarms: %s", problem, c.written, c.delivered(), c.alarms())
	}
}

// catchUp waits until the holder has delivered the last record, has ended, or has reported a loss.
func (c *positionCell) catchUp(effect eventEffect) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		ended := c.ended.Load()
		if c.holder.poll != nil {
			c.holder.poll(c)
		}
		if ended || c.hasLast() || (effect == harmful || effect == lossy) && c.alarms() != "" {
			return
		}
		select {
		case <-tick.C:
		case <-c.ctx.Done():
			c.t.Fatalf("the holder is stuck\nwritten:   %v\ndelivered: %v\nalarms: %s", c.written, c.delivered(), c.alarms())
		}
	}
}

func (c *positionCell) hasLast() bool {
	return slices.Contains(c.delivered(), c.written[len(c.written)-1])
}

var (
	saysDiverged = regexp.MustCompile(`replaced|restored|truncated|rewritten|rotated|deleted|another (history|log)|diverged|differ|is gone|no such group`)
	saysLost     = regexp.MustCompile(`trimmed|retention|dropped|records_missed`)
)

// judge returns what is wrong with the holder's records and alarms since the event, or "".
func (c *positionCell) judge(effect eventEffect) string {
	got, want, alarms := c.delivered()[savedOffset:], c.written[savedOffset:], c.alarms()
	// While a callback blocks, other goroutines still follow the partitions of a topic.
	awake := c.mode == "running" || c.mode == "suspended" && c.process == nil && c.shape == "topic"
	interrupted := awake && (c.event.breaks || effect == harmful) && alarms != "" // it saw the log in the middle of the event
	distinct := slices.Compact(slices.Sorted(slices.Values(got)))
	distinct = slices.DeleteFunc(distinct, func(id string) bool { return !slices.Contains(want, id) })
	if effect == harmful || interrupted { // the holder may start again, and so repeat records
		got = distinct
	}
	switch {
	case effect == lossy && slices.Equal(got, distinct) && saysLost.MatchString(alarms):
		return ""
	case effect == harmful && saysDiverged.MatchString(alarms) && slices.Equal(c.delivered(), want):
		return "" // the holder has exactly the records of the new log
	case len(got) > len(want) || !slices.Equal(got, want[:len(got)]):
		return "records were skipped or repeated"
	case interrupted, effect == harmful && saysDiverged.MatchString(alarms):
		return ""
	case len(got) < len(want):
		return "the holder ended without a valid reason"
	case alarms != "" && effect != harmful && effect != doubtful:
		return "false alarm"
	}
	return ""
}
