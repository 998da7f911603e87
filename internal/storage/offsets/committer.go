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

// foldAfter is how long a line stays only in the journal. It leaves time to replace
// offsets.json within a second.
const foldAfter = 900 * time.Millisecond

// maxBaseAge is the age of the oldest offsets.json that gets a journal. An older one may be in a backup,
// and a copy that is restored with its time could not be told from the file that the journal extends.
const maxBaseAge = time.Second

// errReplace reports a commit that the journal cannot take.
var errReplace = errors.New("the offsets file must be replaced")

// Entries gives a change access to the entries of groups. A [*File] is one implementation.
type Entries interface {
	Lookup(group, key string) (e Entry, ok bool)
	Set(group, key string, e Entry)
}

// Committer stores the changes that one member makes to the entries that it has claimed.
// It is safe for concurrent use, and must be closed.
type Committer struct {
	place   Place
	group   string
	perm    fs.FileMode
	logger  *slog.Logger
	confirm func(key string, e Entry) error
	loads   atomic.Uint64

	turn    chan struct{}    // guards the rest; a mutex would stop the clock of testing/synctest
	open    *openJournal     // nil until Append needs it
	stored  map[string]Entry // the group's entries when the journal was opened, by key
	pending map[string]Entry // those that were appended since
	fold    *time.Timer      // not nil while offsets.json may lack a line of this Committer
	replace bool             // the next change must replace offsets.json
	closed  bool
}

// NewCommitter returns a Committer for a group. It does no I/O. perm is as for [Update].
// logger receives fallbacks to the previous version, and errors that fail no commit.
// confirm returns an error unless an entry is valid in the log that is at p now. It runs on any
// goroutine, under the lock of the file.
func NewCommitter(p Place, group string, perm fs.FileMode, logger *slog.Logger, confirm func(key string, e Entry) error) *Committer {
	return &Committer{
		place: p, group: group, perm: perm, logger: logger, confirm: confirm,
		turn: make(chan struct{}, 1), pending: map[string]Entry{},
	}
}

// Loads returns how often the Committer has read offsets.json. While the result stays the same,
// nobody has restored or replaced that file. A change may call it.
func (c *Committer) Loads() uint64 { return c.loads.Load() }

func (c *Committer) lock() (unlock func()) {
	c.turn <- struct{}{}
	return func() { <-c.turn }
}

// Append is like [Committer.Replace], but usually costs one write to the journal and one sync,
// whatever the number of groups. offsets.json follows within a second. change may be called
// twice. It may set only entries whose generation the caller holds, and must keep that generation.
// After an error, readers may find either state.
func (c *Committer) Append(change func(Entries) error) error {
	defer c.lock()()
	if _, local := c.place.protocol.(lockAndRename); !local || c.replace || c.closed {
		return c.replaceLocked(change)
	}
	changed := batch{c, map[string]Entry{}}
	err := c.write(changed, change)
	if err == nil {
		// The lock is free by now, so the file system can join the syncs of several members.
		err = c.open.journal.Sync()
	}
	switch {
	case err == nil:
		maps.Copy(c.pending, changed.entries)
		return nil
	case errors.Is(err, vfs.ErrLocked):
		return err
	}
	// A failed sync is never repeated. The replacement writes a new file, and reports the errors
	// that are not the journal's alone.
	c.logger.Debug("replacing the offsets file instead of appending to its journal", "group", c.group, "reason", err)
	c.replace = true
	return c.replaceLocked(change)
}

// write appends the entries that change sets, under the lock. A new generation always comes with
// a new offsets.json, so while that file stays, no other process changes the caller's entries.
func (c *Committer) write(changed batch, change func(Entries) error) (err error) {
	fsys := c.place.inherit()
	lock, err := takeLock(fsys, c.place, c.perm)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	size, ok := c.open.current(fsys, c.place)
	if !ok {
		if err := c.reopen(fsys); err != nil {
			return err
		}
		if size, ok = c.open.current(fsys, c.place); !ok {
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

// reopen reads the group's entries, and opens the journal. The caller holds the lock of the file.
func (c *Committer) reopen(fsys vfs.FS) error {
	if err := c.closeJournal(); err != nil {
		return err
	}
	// If a person edits the file between these two steps, current notices it.
	base, info, err := vfs.OpenRegular(fsys, c.place.File)
	if err != nil {
		return err
	}
	c.open = &openJournal{base: base, baseInfo: info}
	if time.Since(info.ModTime) > maxBaseAge {
		return errReplace
	}
	s, err := load(fsys, c.place)
	if err != nil {
		return err
	}
	if s.fallback != nil {
		return errReplace
	}
	c.loads.Add(1)
	c.forgetStored(&s.file)
	c.stored, c.open.version = s.file.Groups[c.group], versionOf(s.data, info.ModTime)
	if c.fold == nil {
		c.fold = time.AfterFunc(foldAfter, c.foldInBackground)
	}
	c.open.journal, err = fsys.Open(c.place.Journal(), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0)
	if err != nil {
		return err
	}
	c.open.journalInfo, err = c.open.journal.Stat()
	if err != nil {
		return err
	}
	// The process that made either name may have been killed before it synced the directory.
	return fsys.SyncDir(c.place.Dir.Path())
}

// forgetStored forgets the pending entries, except those that f still has in their earlier
// state. Release 0.2.0 leaves them so, because it rewrites the file without reading the journal.
// So does the restore of a backup, after which the log may have other records.
func (c *Committer) forgetStored(f *File) {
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
	fallback, err := Update(c.place, c.perm, func(f *File) error {
		c.loads.Add(1)
		c.forgetStored(f)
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
	c.fold, c.replace = nil, false
	return nil
}

func unchanged(Entries) error { return nil }

func (c *Committer) foldInBackground() {
	defer c.lock()()
	if c.fold == nil || c.closed {
		return
	}
	if err := c.replaceLocked(unchanged); err != nil {
		if !c.replace { // otherwise it was reported
			c.logger.Warn("cannot update the offsets file; the latest commits stay in its journal", "group", c.group, "error", err)
		}
		c.replace = true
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

// openJournal is a journal and the offsets.json that it extends. That file stays open, so
// that no successor can have its inode number.
type openJournal struct {
	base, journal         vfs.File
	baseInfo, journalInfo vfs.Info
	version               version
}

// current returns the size of the journal, and reports whether both files are still in place.
// It refuses a link, through which a line would change another file.
func (o *openJournal) current(fsys vfs.FS, p Place) (size int64, ok bool) {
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

// batch collects the entries that one change sets.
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
