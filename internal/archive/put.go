package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/store"
)

// ErrUnconditional reports a store that cannot hold a log safely.
var ErrUnconditional = errors.New("the bucket lacks conditional writes")

const probeText = "jlq tests conditional writes with this object.\n"

// put is [Objects.Put] for every object of a log or topic. It tests the store before the first write, so that an unfit
// store gets no part of a log, and every ETag has the form that the store accepts.
func (b *backend) put(ctx context.Context, key string, data []byte, c Condition) (etag string, err error) {
	if !b.conditional.Load() {
		// The probe object is beside the log's own, because a policy may allow only that prefix.
		unquoted, err := b.checkConditions(ctx, path.Join(path.Dir(key), filename.Probe))
		if err != nil {
			return "", err
		}
		b.unquoted.Store(unquoted)
		b.conditional.Store(true)
	}
	c.Unquoted = b.unquoted.Load()
	return b.objects.Put(ctx, key, data, c)
}

// checkConditions fails if the store accepts a write whose condition is false, or rejects one whose condition is true.
// It reports whether the store needs ETags without quotes. It writes only the probe object at key, which no log needs.
func (b *backend) checkConditions(ctx context.Context, key string) (unquoted bool, err error) {
	refuse := func(fault string) error {
		return fmt.Errorf("%w: it %s; use another store or bucket, and check any proxy (see 'jlq help object-storage')", ErrUnconditional, fault)
	}
	const harm = ", so writers could overwrite each other's records"

	_, err = b.objects.Put(ctx, key, []byte(probeText), Condition{Absent: true})
	if err == nil { // the object may have been absent
		_, err = b.objects.Put(ctx, key, []byte(probeText), Condition{Absent: true})
	}
	if err == nil {
		return false, refuse("ignores If-None-Match" + harm)
	} else if !errors.Is(err, store.ErrConflict) {
		return false, err
	}

	err = b.replaceProbe(ctx, key, false)
	if errors.Is(err, store.ErrConflict) {
		unquoted = true
		err = b.replaceProbe(ctx, key, true)
	}
	switch {
	case errors.Is(err, store.ErrConflict):
		return false, refuse("rejects If-Match with the right ETag, so a copy could not be updated")
	case errors.Is(err, fs.ErrPermission):
		// A policy need not let the mirror read or replace the probe object. Safety depends only on the other two tests.
	case err != nil:
		return false, err
	}

	// A store may have accepted this form of ETag only because it ignores a header that it cannot parse.
	_, err = b.objects.Put(ctx, key, []byte(probeText), Condition{ETag: `"00000000000000000000000000000000"`, Unquoted: unquoted})
	if err == nil {
		return false, refuse("ignores If-Match" + harm)
	} else if !errors.Is(err, store.ErrConflict) {
		return false, err
	}
	return unquoted, nil
}

// replaceProbe writes the probe object at key on the condition of its current ETag. It tries again if that ETag has
// changed, because another writer's test gives an encrypted object a new one.
func (b *backend) replaceProbe(ctx context.Context, key string, unquoted bool) (err error) {
	const attempts = 32
	var rejected string
	for attempt := range attempts {
		// A cold or expired object gives no ETag here. Put then finds the condition itself.
		o, readErr := b.objects.Get(ctx, key, Part{Length: 1})
		if readErr != nil && !errors.Is(readErr, store.ErrCold) && !errors.Is(readErr, fs.ErrNotExist) {
			return readErr
		}
		if attempt > 0 && o.ETag == rejected {
			break
		}
		_, err = b.objects.Put(ctx, key, []byte(probeText), Condition{ETag: o.ETag, Unquoted: unquoted})
		if !errors.Is(err, store.ErrConflict) {
			break
		}
		rejected = o.ETag
	}
	return err
}
