package offsets

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// foldAfter is how long a commit stays only in the journal before it is written to offsets.json. The value leaves time to
// replace that file within a second of the commit.
const foldAfter = 900 * time.Millisecond

// maxBaseAge is the maximum age of an offsets.json for which a journal is started. Journal lines apply to any
// offsets.json with the same bytes and modification time. An older file may already be in a backup, and if that were
// restored, the journal's later commits would wrongly apply to it.
const maxBaseAge = time.Second

// errReplace reports that a commit cannot be appended to the journal, and must replace offsets.json instead.
var errReplace = errors.New("the offsets file must be replaced")

// Entries lets the callback of a commit read and set the state of a group in each partition. A [*File] is one
// implementation.
type Entries interface {
	Lookup(group, key string) (e Entry, ok bool)
	Set(group, key string, e Entry)
	IsOrdered(group string) bool
}

// Committer stores the commits of one member of a consumer group, for the partitions that it has claimed. It
// is safe for concurrent use, and must be closed.
type Committer struct {
	paths   Paths
	group   string
	perm    fs.FileMode
	logger  *slog.Logger
	confirm func(key string, e Entry) error
	loads   atomic.Uint64

	turn        chan struct{}    // a lock for the fields below; a mutex would stop the clock of testing/synctest
	open        *openJournal     // nil until Append needs it
	stored      map[string]Entry // the group's entries when the journal was opened, by key
	ordered     bool             // whether the group was ordered when the journal was opened
	pending     map[string]Entry // the entries that were appended to the journal but are not in offsets.json yet, by key
	fold        *time.Timer      // moves the journal into offsets.json; nil unless that file may lack a commit
	mustReplace bool             // the next change must replace offsets.json
	closed      bool
}

// NewCommitter returns a Committer for a group of the log at p. It does no I/O. New files get the permission
// perm, or that of the log if perm is 0. logger receives the problems that fail no commit.
//
// confirm must return an error unless an entry is valid in the log as it is now. The Committer calls it if
// another program has replaced offsets.json. It runs on any goroutine, under the lock of that file.
func NewCommitter(p Paths, group string, perm fs.FileMode, logger *slog.Logger, confirm func(key string, e Entry) error) *Committer {
	return &Committer{
		paths: p, group: group, perm: perm, logger: logger, confirm: confirm,
		turn: make(chan struct{}, 1), pending: map[string]Entry{},
	}
}

// Loads returns how often the Committer has read offsets.json. While the result stays the same, nobody has
// restored or replaced that file. Loads takes no lock, so the callback of Append or Replace may call it.
func (c *Committer) Loads() uint64 { return c.loads.Load() }

func (c *Committer) lock() (unlock func()) {
	c.turn <- struct{}{}
	return func() { <-c.turn }
}

// Append calls change, and durably stores the entries that it sets. It usually costs one write to the journal and one
// sync, whatever the number of groups, and offsets.json is updated within a second. change may be called twice. It may
// set only the entries of partitions that the caller has claimed, and must not alter Entry.Gen, which identifies the
// claim. After an error, readers may find the old or the new entries.
func (c *Committer) Append(change func(Entries) error) error {
	defer c.lock()()
	if _, local := c.paths.protocol.(lockAndRename); !local || c.mustReplace || c.closed {
		return c.replaceLocked(change)
	}
	changed := batch{c, map[string]Entry{}}
	err := c.write(changed, change)
	if err == nil {
		// write has released the lock of offsets.json, so several members can sync at once and share one disk flush.
		err = c.open.journal.Sync()
	}
	switch {
	case err == nil:
		maps.Copy(c.pending, changed.entries)
		return nil
	case errors.Is(err, vfs.ErrLocked):
		return err
	}
	// Fall back to writing a new offsets.json. Retrying the journal is unsafe, because a second sync can succeed although
	// the data was lost. If the error was not specific to the journal, the new write reports it again.
	c.logger.Debug("replacing the offsets file instead of appending to its journal", "group", c.group, "reason", err)
	c.mustReplace = true
	return c.replaceLocked(change)
}

// write locks offsets.json, calls change, and appends the entries that it has set to the journal, without a sync. It
// reads offsets.json again only if that file has changed. That is enough, because another process must claim a
// partition before it changes the entry, and every claim replaces offsets.json.
func (c *Committer) write(changed batch, change func(Entries) error) (err error) {
	fsys := c.paths.inherit()
	lock, err := takeLock(fsys, c.paths, c.perm)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	size, ok := c.open.current(fsys, c.paths)
	if !ok {
		if err := c.reopen(fsys); err != nil {
			return err
		}
		if size, ok = c.open.current(fsys, c.paths); !ok {
			return errReplace
		}
	}
	if err := change(changed); err != nil {
		return err
	}
	var lines []byte
	for key, e := range changed.entries {
		if lines, err = c.open.version.appendLine(lines, c.group, key, e); err != nil {
			return err
		}
	}
	if size+int64(len(lines)) > maxJournalBytes {
		return errReplace
	}
	_, err = c.open.journal.Write(lines)
	return err
}

// reopen reads the group's entries, and opens the journal. The caller holds the lock of offsets.json.
func (c *Committer) reopen(fsys vfs.FS) error {
	if err := c.closeJournal(); err != nil {
		return err
	}
	// Note the identity of offsets.json before load reads it. An edit between the two steps then shows as a change when
	// the caller compares the file with c.open.
	base, info, err := vfs.OpenRegular(fsys, c.paths.File)
	if err != nil {
		return err
	}
	c.open = &openJournal{base: base, baseInfo: info}
	if time.Since(info.ModTime) > maxBaseAge {
		return errReplace
	}
	s, err := load(fsys, c.paths)
	if err != nil {
		return err
	}
	if s.fallback != nil {
		return errReplace
	}
	c.loads.Add(1)
	c.prunePending(&s.file)
	c.stored, c.open.version = s.file.Groups[c.group], versionOf(s.data, info.ModTime)
	c.ordered = s.file.IsOrdered(c.group)
	if c.fold == nil {
		c.fold = time.AfterFunc(foldAfter, c.foldInBackground)
	}
	c.open.journal, err = fsys.Open(c.paths.Journal(), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0)
	if err != nil {
		return err
	}
	c.open.journalInfo, err = c.open.journal.Stat()
	if err != nil {
		return err
	}
	// Make the directory entries of offsets.json and the journal durable. The process that created one of them may have
	// been killed before it synced the directory.
	return fsys.SyncDir(c.paths.Dir.Path())
}

// prunePending decides which of the journal's commits to keep after offsets.json was read again as f. It keeps a commit
// only if f still has the entry from before that commit, and the commit is valid in the log. f can have the older entry
// because release 0.2.0, which ignores the journal, rewrote the file. It can also have been restored from a backup, and
// the log may then have other records.
func (c *Committer) prunePending(f *File) {
	maps.DeleteFunc(c.pending, func(key string, e Entry) bool {
		now, ok := f.Lookup(c.group, key)
		if !ok || !reflect.DeepEqual(now, c.stored[key]) || reflect.DeepEqual(now, e) {
			return true
		}
		err := c.confirm(key, e)
		if err != nil {
			c.logger.Warn("the offsets file was replaced, and the latest commits are discarded", "group", c.group, "error", err)
		}
		return err != nil
	})
}

// Replace applies change with [Update], which also moves the journal into offsets.json.
func (c *Committer) Replace(change func(Entries) error) error {
	defer c.lock()()
	return c.replaceLocked(change)
}

func (c *Committer) replaceLocked(change func(Entries) error) error {
	if err := c.closeJournal(); err != nil {
		return err
	}
	fallback, err := Update(c.paths, c.perm, func(f *File) error {
		c.loads.Add(1)
		c.prunePending(f)
		for key, e := range c.pending {
			f.Set(c.group, key, e)
		}
		return change(f)
	})
	if fallback != nil {
		c.logger.Warn(fallback.String(), "group", c.group)
	}
	if err != nil {
		return err
	}
	if c.fold != nil {
		c.fold.Stop()
	}
	clear(c.pending)
	c.fold, c.mustReplace = nil, false
	return nil
}

func unchanged(Entries) error { return nil }

func (c *Committer) foldInBackground() {
	defer c.lock()()
	if c.fold == nil || c.closed {
		return
	}
	if err := c.replaceLocked(unchanged); err != nil {
		if !c.mustReplace { // Warn only once while the failure lasts.
			c.logger.Warn("cannot update the offsets file; the latest commits stay in its journal", "group", c.group, "error", err)
		}
		c.mustReplace = true
		c.fold.Reset(foldAfter)
	}
}

// Close brings offsets.json up to date. After an error, the commits remain in the journal.
func (c *Committer) Close() error {
	defer c.lock()()
	c.closed = true
	if c.fold == nil {
		return c.closeJournal()
	}
	c.fold.Stop()
	return c.replaceLocked(unchanged)
}

func (c *Committer) closeJournal() (err error) {
	if c.open != nil {
		err = c.open.base.Close()
		if c.open.journal != nil {
			err = errors.Join(err, c.open.journal.Close())
		}
	}
	c.open = nil
	return err
}

// openJournal is an open journal and its base, the offsets.json that it extends. The base is kept open so that
// a file that replaces it cannot get the same inode number.
type openJournal struct {
	base, journal         vfs.File
	baseInfo, journalInfo vfs.Info
	version               version
}

// current returns the size of the journal, and reports whether the paths of the journal and offsets.json still name the
// open files, with offsets.json unchanged. It reports false if the journal is a link, because an append would then
// change another file.
func (o *openJournal) current(fsys vfs.FS, p Paths) (size int64, ok bool) {
	if o == nil {
		return 0, false
	}
	base, err := fsys.Stat(p.File)
	if err != nil || !base.Same(o.baseInfo) || base.Size != o.baseInfo.Size || !base.ModTime.Equal(o.baseInfo.ModTime) {
		return 0, false
	}
	journal, err := fsys.Lstat(p.Journal())
	return journal.Size, err == nil && journal.Same(o.journalInfo) && journal.Links == 1
}

// batch collects the entries that one commit sets, and lets it look up the Committer's earlier ones.
type batch struct {
	c       *Committer
	entries map[string]Entry
}

func (b batch) Lookup(_, key string) (Entry, bool) {
	for _, entries := range []map[string]Entry{b.entries, b.c.pending, b.c.stored} {
		if e, ok := entries[key]; ok {
			return e, true
		}
	}
	return Entry{}, false
}

func (b batch) Set(_, key string, e Entry) { b.entries[key] = e }

func (b batch) IsOrdered(string) bool { return b.c.ordered }
