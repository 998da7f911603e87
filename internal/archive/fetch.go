package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"

	"example.com/jlq/internal/storage/store"
)

const (
	reasonMissing = "the object is missing"
	reasonChanged = "the object was changed after it was stored"
)

// fetched is the result of reading an object and checking its content.
type fetched struct {
	Object
	fault   string    // what is wrong with the current version; "" if nothing is
	intact  bool      // Data passed the check; if fault is also set, Data is from an earlier version
	current Condition // the condition under which a write replaces exactly the current version
}

// absent is the result of reading an object that has no version.
var absent = fetched{fault: reasonMissing, current: Condition{Absent: true}}

// lost reports whether no version is intact. It is false for an object that was not read.
func (f fetched) lost() bool { return f.fault != "" && !f.intact }

// fetch reads a part of an object. check returns what is wrong with it, or "". If the object is
// missing or fails the check, fetch tries its earlier versions. An error is never about the object's content.
func (b *backend) fetch(ctx context.Context, key string, part Part, check func(Object) string) (f fetched, err error) {
	f.Object, err = b.objects.Get(ctx, key, part)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f = absent
	case err != nil:
		return f, err
	default:
		f.fault, f.current.ETag = check(f.Object), f.ETag
	}
	f.intact = f.fault == ""
	if f.intact {
		return f, nil
	}
	versions, err := b.objects.Versions(ctx, key)
	if err != nil {
		return f, err
	}
	for _, part.Version = range versions {
		earlier, err := b.objects.Get(ctx, key, part)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return f, err
		}
		if err == nil && check(earlier) == "" {
			f.Object, f.intact = earlier, true
			if b.hidden != nil {
				b.hidden(b.faulty(key, 0, 0, f))
			}
			break
		}
	}
	return f, nil
}

// fetchWhole reads all of an object that has a known digest.
func (b *backend) fetchWhole(ctx context.Context, key string, want digest) (fetched, error) {
	return b.fetch(ctx, key, Part{Length: want.Size}, func(o Object) string {
		if o.Size == want.Size && digestOf(o.Data) != want {
			return reasonChanged
		}
		return wrongSize(o, want.Size)
	})
}

// wrongSize returns the fault of an object that does not have size bytes, or "".
func wrongSize(o Object, size int64) string {
	if o.Size == size {
		return ""
	}
	return fmt.Sprintf("the object has %d bytes instead of %d", o.Size, size)
}

// damage describes a fault of the object at key, which affects the records [from, to).
func (b *backend) damage(key string, from, to uint64, fault string) *store.Damage {
	return &store.Damage{Path: b.address + "/" + key, Offset: from, Records: to - from, Fault: fault}
}

// faulty is like damage for the fault that the read f has found.
func (b *backend) faulty(key string, from, to uint64, f fetched) *store.Damage {
	d := b.damage(key, from, to, f.fault)
	d.Missing = f.current.Absent
	return d
}

// digest identifies the content of an object.
type digest struct {
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

func digestOf(data []byte) digest {
	sum := sha256.Sum256(data)
	return digest{int64(len(data)), hex.EncodeToString(sum[:])}
}

func (d digest) valid() bool {
	return 0 < d.Size && d.Size <= maxObjectBytes && len(d.SHA256) == hex.EncodedLen(sha256.Size)
}

// short returns the part of the hash that names an object.
func (d digest) short() string { return d.SHA256[:16] }

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }
