//go:build unix

package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// Before the event, the log has the records a00 to a09, and the holder has read them all. The records
// of another history start with b. All have the same size, so that only their content tells them apart.
const (
	positionRecord      = `{"id":"%s"}`
	positionRecordBytes = len(`{"id":"a00"}` + "\n")

	secondSegment = 6 // the backup and the holder's position both end in this segment
	backupRecords = 8
	savedOffset   = 10
	finalRecords  = 14
)

// eventEffect is what an event means for a holder.
type eventEffect int

const (
	harmless eventEffect = iota // each record arrives once, without an alarm
	doubtful                    // each record arrives once, perhaps with a warning
	lossy                       // unread records are missing only if an alarm says so
	harmful                     // the new history arrives from its start, or an alarm says why not
)

type positionEvent struct {
	name   string
	effect eventEffect
	except string // the shapes and modes to which it does not apply
	breaks bool   // the log is missing or damaged for a moment, which a running holder may report
	apply  func(*positionCell)
}

var positionEvents = []positionEvent{
	{name: "recreate", effect: harmful, breaks: true, apply: func(c *positionCell) {
		c.betweenCommits(c.remove)
		c.create()
		c.append("b", 0, finalRecords)
	}},
	{name: "recreate-same", effect: harmful, except: "file", breaks: true, apply: func(c *positionCell) {
		c.betweenCommits(c.remove)
		c.create()
		c.append("a", 0, finalRecords)
	}},
	{name: "restore", effect: harmful, breaks: true, apply: func(c *positionCell) {
		c.betweenCommits(c.remove)
		c.rename(c.backup(), c.log)
		c.append("b", backupRecords, finalRecords)
	}},
	{name: "restore-in-place", effect: harmful, breaks: true, apply: func(c *positionCell) {
		c.betweenCommits(func() { c.copy(c.backup(), c.log) })
		c.append("b", backupRecords, finalRecords)
	}},
	// The offsets of groups are not restored with a single partition.
	{name: "restore-partition", effect: harmful, except: "partition file", breaks: true, apply: func(c *positionCell) {
		require.NoError(c.t, os.RemoveAll(c.partitionOf(c.log)))
		c.rename(c.partitionOf(c.backup()), c.partitionOf(c.log))
		c.append("b", backupRecords, finalRecords)
	}},
	{name: "truncate", effect: harmful, breaks: true, apply: func(c *positionCell) {
		if c.shape == "file" {
			require.NoError(c.t, os.Truncate(c.log, int64(backupRecords*positionRecordBytes)))
		} else {
			require.NoError(c.t, os.Truncate(c.segment(secondSegment, ".jsonl"), int64((backupRecords-secondSegment)*positionRecordBytes)))
			c.repair()
		}
		c.append("b", backupRecords, finalRecords)
	}},
	{name: "repair-index", except: "file", breaks: true, apply: func(c *positionCell) {
		require.NoError(c.t, os.Remove(c.segment(secondSegment, ".index")))
		c.repair()
		c.append("a", savedOffset, finalRecords)
	}},
	{name: "repair-record", effect: doubtful, except: "file", breaks: true, apply: func(c *positionCell) {
		c.append("a", savedOffset, savedOffset+1) // repair would cut off a damaged end
		f, err := os.OpenFile(c.segment(secondSegment, ".jsonl"), os.O_WRONLY, 0)
		require.NoError(c.t, err)
		_, err = f.WriteAt(make([]byte, 4), int64((savedOffset-1-secondSegment)*positionRecordBytes))
		require.NoError(c.t, errors.Join(err, f.Close()))
		c.repair()
		c.append("a", savedOffset+1, finalRecords)
	}},
	{name: "trim-read", except: "file", apply: func(c *positionCell) {
		c.trim(savedOffset)
		c.append("a", savedOffset, finalRecords)
	}},
	{name: "trim-unread", effect: lossy, except: "file", apply: func(c *positionCell) {
		c.append("a", savedOffset, finalRecords)
		c.trim(finalRecords)
		c.append("a", finalRecords, finalRecords+2)
	}},
	{name: "compress", except: "file", apply: func(c *positionCell) {
		c.append("a", savedOffset, finalRecords-1)
		c.jlq("compress LOG")
		require.FileExists(c.t, c.segment(secondSegment, ".jsonl.zst"))
		c.append("a", finalRecords-1, finalRecords)
	}},
	{name: "move", except: "running suspended", apply: func(c *positionCell) { // only a restart gives a holder the new path
		c.rename(filepath.Dir(c.log), filepath.Join(c.dir, "moved"))
		c.log = filepath.Join(c.dir, "moved", filepath.Base(c.log))
		c.append("a", savedOffset, finalRecords)
	}},
	{name: "move-back", except: "stopped", breaks: true, apply: func(c *positionCell) {
		c.rename(c.log, filepath.Join(c.dir, "moved"))
		c.rename(filepath.Join(c.dir, "moved"), c.log)
		c.append("a", savedOffset, finalRecords)
	}},
	{name: "copy", breaks: true, apply: func(c *positionCell) {
		c.betweenCommits(func() {
			c.copy(c.log, filepath.Join(c.dir, "copy"))
			c.remove()
			c.rename(filepath.Join(c.dir, "copy"), c.log)
		})
		c.append("a", savedOffset, finalRecords)
	}},
	// The new file outgrows the old one, so the old offset exists in it.
	{name: "rotate", except: "partition topic", apply: func(c *positionCell) {
		c.append("a", savedOffset, finalRecords)
		c.rename(c.log, c.log+".1")
		c.append("b", 0, 2*finalRecords)
	}},
	{name: "rotate-copytruncate", effect: doubtful, except: "partition topic", apply: func(c *positionCell) {
		c.append("a", savedOffset, finalRecords)
		c.copy(c.log, c.log+".1")
		require.NoError(c.t, os.Truncate(c.log, 0))
		c.append("b", 0, 2*finalRecords)
	}},
	{name: "rotate-compress", except: "partition topic", apply: func(c *positionCell) {
		c.append("a", savedOffset, finalRecords)
		c.rename(c.log, c.log+".1")
		c.append("b", 0, 2*finalRecords)
		data, err := os.ReadFile(c.log + ".1")
		require.NoError(c.t, err)
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err = w.Write(data)
		require.NoError(c.t, errors.Join(err, w.Close()))
		require.NoError(c.t, os.WriteFile(c.log+".1.gz", packed.Bytes(), 0o600))
		require.NoError(c.t, os.Remove(c.log+".1"))
	}},
}

func (c *positionCell) backup() string { return filepath.Join(c.dir, "backup") }

// partitionOf returns the part of a log that has the records.
func (c *positionCell) partitionOf(log string) string {
	if c.shape == "topic" {
		return topic.PartitionPath(log, 1)
	}
	return log
}

func (c *positionCell) segment(base int, ext string) string {
	return segmentFile(c.partitionOf(c.log), base, ext)
}

// create makes a topic. The first append makes any other log.
func (c *positionCell) create() {
	if c.shape == "topic" {
		require.NoError(c.t, topic.Create(c.log, 2, nil))
	}
}

// append adds the records [from, to) of a history.
func (c *positionCell) append(history string, from, to int) {
	var records [][]byte
	for n := from; n < to; n++ {
		id := fmt.Sprintf("%s%02d", history, n)
		c.written = append(c.written, id)
		records = append(records, fmt.Appendf(nil, positionRecord, id))
	}
	if c.shape == "file" {
		f, err := os.OpenFile(c.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		require.NoError(c.t, err)
		_, err = fmt.Fprintf(f, "%s\n", bytes.Join(records, []byte("\n")))
		require.NoError(c.t, errors.Join(err, f.Close()))
		return
	}
	p, err := partition.Open(c.partitionOf(c.log), &partition.Options{Sync: partition.SyncOS, SegmentBytes: int64(secondSegment * positionRecordBytes)})
	require.NoError(c.t, err)
	for _, record := range records {
		_, err := p.Append(record)
		require.NoError(c.t, err)
	}
	require.NoError(c.t, p.Close())
}

// trim drops all records, so that the log starts at next.
func (c *positionCell) trim(next int) {
	c.jlq("trim --keep-records 0 --force --execute LOG")
	require.FileExists(c.t, c.segment(next, ".jsonl"))
	require.NoFileExists(c.t, c.segment(secondSegment, ".jsonl"))
}

func (c *positionCell) rename(from, to string) { require.NoError(c.t, os.Rename(from, to)) }

// remove deletes the log. It renames it first, because a running holder may add files meanwhile.
// Call it between commits: one that has begun would write the old offsets to the log's successor.
func (c *positionCell) remove() {
	c.rename(c.log, filepath.Join(c.dir, "deleted"))
	require.NoError(c.t, os.RemoveAll(filepath.Join(c.dir, "deleted")))
}

// copy is like cp -a. It overwrites an existing file in place, and keeps the times that a group's journal needs.
func (c *positionCell) copy(from, to string) {
	require.NoError(c.t, filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := to + strings.TrimPrefix(path, from)
		if entry.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		info, statErr := entry.Info()
		data, err := os.ReadFile(path)
		if err = errors.Join(statErr, err); errors.Is(err, fs.ErrNotExist) { // a temporary file of the holder
			return nil
		} else if err != nil {
			return err
		}
		if err := os.WriteFile(target, data, 0o600); err != nil {
			return err
		}
		if err := os.Chtimes(target, info.ModTime(), info.ModTime()); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil // a running consumer has released its claim
	}))
}
