package main

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"
)

// tally holds the statistics of a soak test, in which the writer process is killed and restarted.
type tally struct {
	took      time.Duration // the time from the start until all processes had exited
	read      time.Duration // the time from the start until every follower had read the last record
	busy      time.Duration // the time that earlier writer processes spent in appends
	life      time.Duration // the time that the current writer process has spent in appends
	kills     int
	recovered int             // how many times opening the log required recovery
	opens     []time.Duration // how long each restarted writer took to open the log
	create    time.Duration
	reads     uint64 // the number of reads at random offsets
	gone      uint64 // how many of those found that retention had dropped the record
	start     uint64 // the first offset of the log at the end of the test

	seen    map[string]bool // every segment that has existed, by file name; true if it still does
	maxDisk int64
	disk    int64
}

// opened: a life has its log open.
func (t *tally) opened(life int, took time.Duration) {
	t.busy, t.life = t.busy+t.life, 0
	if life == 1 {
		t.create = took
		return
	}
	t.opens = append(t.opens, took)
}

// appending: the present life has spent this long in appends.
func (t *tally) appending(busy time.Duration) { t.life = busy }

// look looks at the files, as anybody can from outside.
func (t *tally) look(dir string) error {
	names, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it is not made yet
	}
	if err != nil {
		return err
	}
	if t.seen == nil {
		t.seen = map[string]bool{}
	}
	for name := range t.seen {
		t.seen[name] = false
	}
	t.disk = 0
	for _, name := range names {
		if strings.HasSuffix(name.Name(), ".jsonl") {
			t.seen[name.Name()] = true
		}
		if info, err := name.Info(); err == nil { // else it is gone by now
			t.disk += info.Size()
		}
	}
	t.maxDisk = max(t.maxDisk, t.disk)
	return nil
}

// segments returns how many there were, and how many of them were dropped.
func (t *tally) segments() (made, dropped int) {
	for _, there := range t.seen {
		if !there {
			dropped++
		}
	}
	return len(t.seen), dropped
}
