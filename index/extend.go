package index

import (
	"context"
	"errors"
	"os"

	"example.com/jlq/internal/base/vfs"
)

// extend appends entries for the unindexed lines to a trusted index.
func (p *pair) extend(ctx context.Context, o *Options) (Report, error) {
	r := p.report()
	from, err := p.end()
	if err != nil {
		return r, err
	}
	a := &appender{pair: p, start: p.idxInfo.Size / EntrySize * EntrySize}
	a.end = a.start
	b := NewBuilder(a, from, a.start == 0)
	err = p.scan(ctx, o, b, from)
	if err == nil {
		err = p.checkUnchanged()
	}
	if err == nil && p.idxInfo.Size != a.start {
		err = a.open() // removes the partial entry even if there was no line to index
	}
	// Entries that were written before a cancellation are valid, and stay.
	if err = a.finish(err, errors.Is(err, context.Cause(ctx))); err != nil {
		return r, err
	}
	r.Records, r.Added = p.count()+b.Records(), b.Records()
	r.End, r.Tail = b.End(), r.size-b.End()
	r.Extended = a.end > a.start
	return r, nil
}

// appender appends entries to an index. It opens the file only when it must write, so an
// index that is up to date may be read-only.
type appender struct {
	pair  *pair
	start int64 // the original size of the index in bytes, without a partial entry
	end   int64 // its current size in bytes, without a partial entry
	dirty int64 // bytes written since the last sync
	f     vfs.File
}

// Write appends whole entries.
func (a *appender) Write(p []byte) (int, error) {
	if err := a.open(); err != nil {
		return 0, err
	}
	// A power loss can leave holes among unsynced entries, so there must be no more of
	// them than Trusted checks.
	if a.dirty+int64(len(p)) > trustOrdered*EntrySize {
		a.dirty = 0
		if err := a.f.Sync(); err != nil {
			return 0, err
		}
	}
	n, err := a.f.WriteAt(p, a.end)
	if err == nil {
		a.end += int64(n)
		a.dirty += int64(n)
	}
	return n, err
}

// open opens the index for writing, unless it is open. It fails if the file has changed since
// it was checked.
func (a *appender) open() error {
	if a.f != nil {
		return nil
	}
	if err := a.pair.refuseLink(); err != nil {
		return err
	}
	f, err := a.pair.fs.Open(a.pair.indexPath, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	now, err := f.Stat()
	if err == nil && (!now.Same(a.pair.idxInfo) || now.Size != a.pair.idxInfo.Size) {
		err = a.pair.indexError(errChanged)
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	a.f = f
	// No byte of a partial entry may remain if the next write is short.
	if a.pair.idxInfo.Size != a.start {
		if err := a.f.Truncate(a.start); err != nil {
			return err
		}
	}
	// A killed process may have left unsynced entries, which count toward the limit in Write.
	return a.f.Sync()
}

var errChanged = errors.New("the index was changed by another program")

// finish syncs the new entries and closes the index. After err it removes them instead,
// unless keep is set. Its result includes err.
func (a *appender) finish(err error, keep bool) error {
	if a.f == nil {
		return err
	}
	if err == nil || keep {
		err = errors.Join(err, a.f.Sync())
	} else {
		err = errors.Join(err, a.f.Truncate(a.start))
	}
	return errors.Join(err, a.f.Close())
}
