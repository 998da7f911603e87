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
func readKeys(ctx context.Context, log store.Location, from, to uint64) (keyed, error) {
	entries, err := batches.Read(log.FS(), log.Path(), from, to)
	if errors.Is(err, batches.ErrDamaged) {
		if err := sleep(ctx, retry); err != nil {
			return nil, err
		}
		entries, err = batches.Read(log.FS(), log.Path(), from, to)
	}
	return entries, err
}

// keysToCopy returns the source's batches with records at the offsets [from, to). It returns none if the keys
// cannot be copied. The records matter more, so a journal that cannot be read causes only a warning.
func (*files) keysToCopy(ctx context.Context, l *link, from, to uint64) (keyed, error) {
	if !l.source.segmented {
		return nil, nil
	}
	keys, err := readKeys(ctx, l.from.Location, from, to)
	if errors.Is(err, batches.ErrDamaged) || errors.Is(err, fs.ErrPermission) {
		l.warnOnce("the idempotency keys are not copied: " + err.Error())
		return nil, nil
	}
	return keys.from(from), err
}

// backfill gives the destination the keys of records that it already has. An older release has copied those without.
func (f *files) backfill(ctx context.Context, l *link) error {
	if !l.source.segmented || l.empty() {
		return nil
	}
	if _, err := l.from.Join(filename.Batches).Stat(); err != nil {
		return ignore(err, fs.ErrNotExist)
	}
	own, err := readKeys(ctx, f.Location, l.next, l.next)
	if err != nil {
		return err
	}
	from := max(l.start, batches.Last(own).End())
	keys, err := f.keysToCopy(ctx, l, from, l.next)
	if len(keys) > 0 && keys[0].First < l.start {
		keys = keys[1:]
	}
	// appendKeyed stores the key of a batch that is not complete yet.
	keys = keys[:len(keys)-len(keys.from(l.next))]
	if err != nil || len(keys) == 0 {
		return err
	}
	return private.Of(f.writer).AdoptKeys(keys)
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

// hasKeys reports whether the log, or the one that it is a copy of, has ever stored an idempotency key.
func (log *openLog) hasKeys(ctx context.Context) (bool, error) {
	if log.segmented {
		last, err := readKeys(ctx, log.at.Location, math.MaxUint64, math.MaxUint64)
		if errors.Is(err, batches.ErrDamaged) || errors.Is(err, fs.ErrPermission) {
			return true, nil
		}
		return len(last) > 0, err
	}
	if noted, err := exists(log.at.Join(filename.Batches)); noted || err != nil {
		return noted, err
	}
	if log, ok := private.Of(log.Log).Remote().(store.KeyedLog); ok {
		return log.HasKeys()
	}
	return false, nil
}

// warnOfKeys says that the source's idempotency keys are lost, if either log is on a cluster or in object storage. Such
// a destination notes that, so that it causes only one warning, and a restore from it another.
func (l *link) warnOfKeys(ctx context.Context) error {
	_, takesKeys := l.to.backend.(keyStore)
	if l.keysLost || l.source.plain || l.source.segmented && takesKeys {
		return nil
	}
	keyed, err := l.source.hasKeys(ctx)
	if !keyed {
		return err
	}
	l.keysLost = true
	if !takesKeys {
		if noted, err := exists(l.to.Join(filename.Batches)); noted || err != nil {
			return err
		}
		// A user may be allowed only to append.
		err = ignore(l.to.storeFile(ctx, filename.Batches, []byte(keysOmitted)), fs.ErrPermission)
	}
	l.warnOnce(fmt.Sprintf("idempotency keys are copied only between directories, so a keyed append that is repeated in %s stores its records again", l.job.to))
	return cmp.Or(context.Cause(ctx), err)
}
