package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sort"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/store"
)

// keyed describes the batches that the source has stored with an idempotency key, in offset order.
type keyed []batches.Entry

// from returns the batches that end after offset.
func (k keyed) from(offset uint64) keyed {
	return k[sort.Search(len(k), func(i int) bool { return k[i].End() > offset }):]
}

// splits reports whether offset lies between two records of one batch.
func (k keyed) splits(offset uint64) bool {
	k = k.from(offset)
	return len(k) > 0 && k[0].First < offset
}

// readKeys returns the result of [batches.Read] for a local partition. It allows for a concurrent write.
func (l *link) readKeys(ctx context.Context, log endpoint, from, to uint64) (keyed, error) {
	entries, err := batches.Read(l.fs, log.Path(), from, to)
	if errors.Is(err, batches.ErrDamaged) {
		if err := sleep(ctx, retry); err != nil {
			return nil, err
		}
		entries, err = batches.Read(l.fs, log.Path(), from, to)
	}
	return entries, err
}

// sourceKeys returns the source's batches with records at the offsets [from, to). It returns none if the keys
// cannot be copied. The records matter more, so a journal that cannot be read causes only a warning.
func (l *link) sourceKeys(ctx context.Context, from, to uint64) (keyed, error) {
	if !l.source.segmented || !l.to.Can(store.Segments) {
		return nil, nil
	}
	keys, err := l.readKeys(ctx, l.from, from, to)
	if errors.Is(err, batches.ErrDamaged) || errors.Is(err, fs.ErrPermission) {
		l.warnOnce("the idempotency keys are not copied: " + err.Error())
		return nil, nil
	}
	return keys.from(from), err
}

// fillKeys gives the destination the keys of records that it already has. An older release has copied those without.
// A destination that cannot take keys gets the note of that instead.
func (l *link) fillKeys(ctx context.Context) error {
	dest, ok := l.to.backend.(*files)
	if !ok {
		return l.warnOfKeys(ctx)
	}
	if !l.source.segmented || l.empty() {
		return nil
	}
	if _, err := l.from.Join(filename.Batches).Stat(); err != nil {
		return ignore(err, fs.ErrNotExist)
	}
	own, err := l.readKeys(ctx, l.to, l.next, l.next)
	if err != nil {
		return err
	}
	from := max(l.start, batches.Last(own).End())
	keys, err := l.sourceKeys(ctx, from, l.next)
	if len(keys) > 0 && keys[0].First < l.start {
		keys = keys[1:]
	}
	// appendKeyed stores the key of a batch that is not complete yet.
	keys = keys[:len(keys)-len(keys.from(l.next))]
	if err != nil || len(keys) == 0 {
		return err
	}
	return private.Of(dest.writer).AdoptKeys(keys)
}

// appendKeyed stores the first records, at least one, at offset l.next, and returns how many. It stores keyed batches
// atomically with their keys, so that no crash leaves a part of one, or its records without its key.
func (f *files) appendKeyed(l *link, records [][]byte) (stored int, err error) {
	writer, keys := private.Of(f.writer), l.keys.from(l.next)
	end := l.next + uint64(len(records))
	switch {
	case len(keys) == 0 || keys[0].First >= end:
	case keys[0].First < l.next || keys[0].First == l.next && keys[0].End() > end:
		// An older release has copied the start of this batch, or its end cannot be read. Recovery cuts its entry to
		// the records that arrive.
		end = min(end, keys[0].End())
		if keys[0].First >= l.start {
			err = writer.AdoptKeys(keys[:1])
		}
	default:
		end = l.next + uint64(writer.FitAtomic(records))
		if keys[0].First == l.next {
			end = max(end, keys[0].End())
		}
		n := min(len(keys)-len(keys.from(end)), batches.MaxPending)
		if n < len(keys) {
			end = min(end, keys[n].First)
		}
		if n > 0 {
			_, err = writer.StoreAtomic(batches.Request{Records: records[:end-l.next], Expect: new(l.next), Copied: keys[:n]})
			return int(end - l.next), err
		}
	}
	if err == nil {
		err = f.writer.AppendAt(l.next, records[:end-l.next]...)
	}
	return int(end - l.next), err
}

// keysOmitted is the content of the small file by which a copy on a cluster or in object storage remembers that its
// source had idempotency keys.
const keysOmitted = `{"format":1,"omitted":true}`

// hasKeys reports whether the log at e, or the one that it is a copy of, has ever stored an idempotency key.
func (l *link) hasKeys(ctx context.Context, e endpoint, log store.Log) (bool, error) {
	if e.Can(store.Segments) {
		last, err := l.readKeys(ctx, e, math.MaxUint64, math.MaxUint64)
		if errors.Is(err, batches.ErrDamaged) || errors.Is(err, fs.ErrPermission) {
			return true, nil
		}
		return len(last) > 0, err
	}
	if _, err := e.Join(filename.Batches).Stat(); !errors.Is(err, fs.ErrNotExist) {
		return err == nil, err
	}
	if log, ok := log.(store.KeyedLog); ok {
		return log.HasKeys()
	}
	return false, nil
}

// warnOfKeys says that the source's idempotency keys are lost, if either log is on a cluster or in object storage. Such
// a destination notes that, so that it causes only one warning, and a restore from it another.
func (l *link) warnOfKeys(ctx context.Context) error {
	local := l.to.Can(store.Segments)
	if l.keysLost || l.source.plain || l.source.segmented && local {
		return nil
	}
	keyed, err := l.hasKeys(ctx, l.from, private.Of(l.source.Log).Remote())
	if !keyed {
		return err
	}
	l.keysLost = true
	if !local {
		if noted, err := l.hasKeys(ctx, l.to, nil); noted || err != nil {
			return err
		}
		// A user may be allowed only to append.
		err = ignore(l.to.storeFile(ctx, filename.Batches, []byte(keysOmitted)), fs.ErrPermission)
	}
	l.warnOnce(fmt.Sprintf("idempotency keys are copied only between directories, so a keyed append that is repeated in %s stores its records again", l.job.to))
	return cmp.Or(context.Cause(ctx), err)
}
