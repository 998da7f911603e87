// Package archivetest provides a bucket in memory, so that tests of logs in object storage need no server.
package archivetest

import (
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/storage/store"
)

// Bucket implements [archive.Objects]. It is safe for concurrent use.
type Bucket struct {
	// Versioned keeps overwritten and deleted objects, as Object Lock does. Set it before any use.
	Versioned bool

	mu       sync.Mutex
	objects  map[string][]version // the versions of each key, with the current one last
	serial   int
	hook     func(Request) error
	requests []Request
}

type version struct {
	id       string
	serial   int
	data     []byte
	modified time.Time
	deleted  bool
	cold     bool
}

// Request describes a call of a method of [archive.Objects].
type Request struct {
	Op    string // get, put, list or versions; a hook also gets "reply" after a put has taken effect
	Key   string
	Bytes int // the bytes transferred; 0 in a request that is passed to a hook
}

// New returns an empty bucket, and the URL at which it is mounted until the test ends.
func New(t testing.TB) (b *Bucket, url string) {
	b = &Bucket{objects: map[string][]version{}}
	return b, b.Mount(t)
}

// Mount returns another URL of b. It has its own caches, like a new process.
func (b *Bucket) Mount(t testing.TB) (url string) {
	url = "s3://test-" + strings.ToLower(rand.Text()[:12])
	unmount, ok := archive.Mount(url, b)
	require.True(t, ok)
	t.Cleanup(unmount)
	return url
}

// Hook makes hook run before each request, which fails with its error. nil removes the hook.
func (b *Bucket) Hook(hook func(Request) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hook = hook
}

// Requests returns the requests since the last call.
func (b *Bucket) Requests() (requests []Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	requests, b.requests = b.requests, nil
	return requests
}

// Keys returns the sorted keys that have a current version and end with suffix.
func (b *Bucket) Keys(suffix string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.objects)), func(key string) bool {
		return b.find(key, "") == nil || !strings.HasSuffix(key, suffix)
	})
}

// Data returns a copy of an object, or nil.
func (b *Bucket) Data(key string) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if v := b.find(key, ""); v != nil {
		return slices.Clone(v.data)
	}
	return nil
}

// Set overwrites an object, or deletes it if data is nil.
func (b *Bucket) Set(key string, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.set(key, data)
}

// Now returns a moment for [Bucket.Expire] and [Bucket.Freeze]. Each write advances it.
func (b *Bucket) Now() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.serial
}

// Expire deletes every object that was not written after a moment, as a lifecycle rule does.
func (b *Bucket) Expire(moment int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		if v := b.find(key, ""); v != nil && v.serial <= moment {
			b.set(key, nil)
		}
	}
}

// Freeze makes exactly those current versions cold that were not written after a moment, and have at least minBytes.
func (b *Bucket) Freeze(moment, minBytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, versions := range b.objects {
		for i := range versions {
			v := &versions[i]
			v.cold = i == len(versions)-1 && v.serial <= moment && len(v.data) >= minBytes
		}
	}
}

func (b *Bucket) set(key string, data []byte) (id string) {
	b.serial++
	if !b.Versioned {
		delete(b.objects, key)
	}
	id = strconv.Itoa(b.serial)
	b.objects[key] = append(b.objects[key], version{id: id, serial: b.serial, data: slices.Clone(data), modified: time.Now(), deleted: data == nil})
	return id
}

func (b *Bucket) find(key, id string) *version {
	for _, v := range slices.Backward(b.objects[key]) {
		if id == "" && v.deleted {
			break
		} else if id == "" || id == v.id {
			return &v
		}
	}
	return nil
}

func (b *Bucket) before(ctx context.Context, r Request) error {
	b.mu.Lock()
	hook := b.hook
	b.mu.Unlock()
	if ctx.Err() != nil || hook == nil {
		return context.Cause(ctx)
	}
	return hook(r)
}

// do runs a request under the lock. work returns the bytes that it transferred.
func (b *Bucket) do(ctx context.Context, r Request, work func() (int, error)) (err error) {
	if err := b.before(ctx, r); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	r.Bytes, err = work()
	b.requests = append(b.requests, r)
	return err
}

// Store implements [archive.Objects].
func (b *Bucket) Store() string { return fmt.Sprintf("%p", b) }

// Get implements [archive.Objects].
func (b *Bucket) Get(ctx context.Context, key string, part archive.Part) (o archive.Object, err error) {
	err = b.do(ctx, Request{Op: "get", Key: key}, func() (int, error) {
		v := b.find(key, part.Version)
		if v == nil {
			return 0, fs.ErrNotExist
		} else if v.cold {
			return 0, store.ErrCold
		}
		size := int64(len(v.data))
		o = archive.Object{Data: slices.Clone(v.data[min(part.At, size):min(part.At+part.Length, size)]), Size: size, ETag: v.id, ModTime: v.modified}
		return len(o.Data), nil
	})
	return o, err
}

// Put implements [archive.Objects].
func (b *Bucket) Put(ctx context.Context, key string, data []byte, condition archive.Condition) (etag string, err error) {
	err = b.do(ctx, Request{Op: "put", Key: key}, func() (int, error) {
		v := b.find(key, "")
		if condition.Absent && v != nil || condition.ETag != "" && (v == nil || v.id != condition.ETag) {
			return len(data), store.ErrConflict
		}
		etag = b.set(key, append([]byte{}, data...))
		return len(data), nil
	})
	if err == nil {
		err = b.before(context.Background(), Request{Op: "reply", Key: key})
	}
	return etag, err
}

// List implements [archive.Objects].
func (b *Bucket) List(ctx context.Context, dir string, each func(name string) error) error {
	if err := b.do(ctx, Request{Op: "list", Key: dir}, func() (int, error) { return 0, nil }); err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, key := range b.Keys("") {
		name, ok := strings.CutPrefix(key, strings.TrimPrefix(dir+"/", "/"))
		if slash := strings.IndexByte(name, '/'); slash >= 0 {
			name = name[:slash+1]
		}
		if ok && !seen[name] {
			seen[name] = true
			if err := each(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Versions implements [archive.Objects].
func (b *Bucket) Versions(ctx context.Context, key string) (ids []string, err error) {
	err = b.do(ctx, Request{Op: "versions", Key: key}, func() (int, error) {
		for _, v := range slices.Backward(b.objects[key]) {
			if b.Versioned && !v.deleted {
				ids = append(ids, v.id)
			}
		}
		return 0, nil
	})
	return ids, err
}
