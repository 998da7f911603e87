package server

import (
	"fmt"
	"hash/fnv"
	"io/fs"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/store"
)

// closeIdle closes the least recently used log that has no request or consumer, if that is needed
// to keep within Options.maxIdle. With copies, it closes one with a temporary copy in any case.
func (c *catalog) closeIdle(copies bool) bool {
	c.mu.Lock()
	var oldest *openLog
	idle := 0
	for _, l := range c.logs {
		inUse := l.users != 1 || l.consumers.Load() != 0
		if inUse || copies && l.copy == "" {
			continue
		}
		idle += l.weight
		if oldest == nil || l.used.Before(oldest.used) {
			oldest = l
		}
	}
	if oldest == nil || !copies && idle <= c.opts.maxIdle {
		c.mu.Unlock()
		return false
	}
	delete(c.logs, oldest.name)
	c.mu.Unlock()
	if err := oldest.destination.Suspend(); err != nil {
		c.opts.Logger.Warn("cannot close the log", "log", oldest.loc.String(), "error", err)
	}
	oldest.destination = nil // it stays in c.known, with its counters
	c.release(oldest)
	return true
}

// stampOf returns a checksum of the names and stamps of a log's files. It returns 0 if a change
// might not alter that.
func stampOf(path string) uint64 {
	sum, recent := fnv.New64a(), false
	offsets := path + "." + filename.Offsets
	for _, root := range []string{path, filename.IndexOf(path), offsets, offsets + filename.JournalExt} {
		_ = filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error { // a missing file changes the sum
			if stamp, err := store.StampOf(path); err == nil {
				fmt.Fprint(sum, path, stamp)
				recent = recent || stamp.Recent()
			}
			return nil
		})
	}
	if recent {
		return 0
	}
	return sum.Sum64()
}
