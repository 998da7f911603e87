package reader

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// erasureCache holds the list of a log's erasures. The list is read only when a blank line, a mismatch or a differing
// check needs an explanation.
type erasureCache struct {
	list atomic.Pointer[erasure.List] // the list that was read last

	mu   sync.Mutex // serializes the reading, so that an older list never replaces a newer one
	file store.Info // describes the file of list

	unlisted atomic.Pointer[time.Time] // when a backend's list last failed to explain a blank line
}

// Erasures returns the current list of the log's erasures, which is nil if there are none. Each call examines the file,
// and reads it if it has changed. For a single line, [privateLog.Erased] is cheaper.
func (l *privateLog) Erasures() (*erasure.List, error) {
	if l.Local().Plain {
		return nil, nil
	}
	c := &l.erasures
	c.mu.Lock()
	defer c.mu.Unlock()
	// An erasure changes the size of the list, so a coarse time and a reused inode do not hide it.
	file, err := l.loc.Join(filename.Erasures).Stat()
	var list *erasure.List
	switch {
	case errors.Is(err, fs.ErrNotExist):
		file = store.Info{}
	case err != nil:
		return nil, err
	case file.Unchanged(c.file):
		return c.list.Load(), nil
	default:
		if list, err = erasure.Load(l.loc); err != nil {
			return nil, err
		}
	}
	c.file = file
	c.list.Store(list)
	return list, nil
}

// Erased reports whether line, which was read at offset and has no newline, is an erased record. It does no I/O unless
// the line is blank and not yet known to be listed, so a scan can call it for every line.
func (l *privateLog) Erased(offset uint64, line []byte) (bool, error) {
	if !erasure.IsBlank(line) {
		return false, nil
	}
	c := &l.erasures
	if c.list.Load().Erased(offset) {
		return true, nil
	}
	// A copy on a backend may have many blank lines and no list. A request for each would take too long.
	if at := c.unlisted.Load(); at != nil && time.Since(*at) < recheckAfter {
		return false, nil
	}
	list, err := l.Erasures()
	if list.Erased(offset) || err != nil {
		return err == nil, err
	}
	if l.Remote() != nil {
		now := time.Now()
		c.unlisted.Store(&now)
	}
	return false, nil
}

// mayBeErased reports whether line may be an erased record, or one that is being overwritten from either end.
func mayBeErased(line []byte) bool {
	return len(line) > 0 && (line[0] == erasure.Blank || line[len(line)-1] == erasure.Blank)
}

// findErased returns the number of the first line from line i on that may be erased, or b.n if there is none.
func (b *block) findErased(i int) int {
	if b.json {
		return b.n
	}
	for i < b.n && !mayBeErased(b.data(i)) {
		i++
	}
	return i
}

// WithoutErased returns a view of l whose [Log.Blocks] and [Log.Pieces] omit erased records, so that a block need not
// start where the previous one ended.
func (l *privateLog) WithoutErased() *Log {
	v := *(*Log)(l)
	v.isView, v.opts.omitErased = true, true
	return l.source.view(v)
}

// takeUnerased returns the lines of the block up to its next erased record, which may be none. It advances past them
// and that record.
func (r *Reader) takeUnerased() (Lines, error) {
	b := &r.block
	for i := b.findErased(r.i); i < b.n; i = b.findErased(i + 1) {
		erased, err := (*privateLog)(r.log).Erased(r.next+uint64(i-r.i), b.data(i))
		if err != nil {
			return Lines{}, err
		}
		if erased {
			lines := Lines{First: r.next, Count: i - r.i, Data: b.lines(r.i)[:b.positions[i]-b.positions[r.i]], Changed: b.changed}
			r.next += uint64(lines.Count) + 1
			r.i = i + 1
			return lines, nil
		}
	}
	return r.takeBlock(), nil
}

// erasedError returns an error that matches [ErrErased] if line, the record at offset, is erased.
func (l *Log) erasedError(offset uint64, line []byte) error {
	if erased, err := (*privateLog)(l).Erased(offset, line); !erased {
		return err
	}
	var details string
	for _, e := range l.erasures.list.Load().Entries() {
		if len(e.Within(offset, offset+1).Records) > 0 {
			details = " " + e.When()
			break
		}
	}
	return fmt.Errorf("%s: offset %d: %w%s", l.displayName(), offset, ErrErased, details)
}
