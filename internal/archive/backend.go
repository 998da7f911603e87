package archive

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// backend presents the logs of a bucket under the names of the local layout. topic.json and
// audit.checkpoint are not objects, but fields of a log's catalog.
type backend struct {
	address string
	objects Objects
	cache   *cache
	// hidden, if not nil, is called when the current version of an object is faulty and an earlier version is read
	// instead.
	hidden      func(*store.Damage)
	scanning    atomic.Int64 // the number of active cursors, which share the memory for reading ahead
	conditional atomic.Bool  // the store has been shown to enforce conditional writes
	unquoted    atomic.Bool  // the store needs ETags without quotes; valid once conditional is set
}

// Mount makes objects serve the URLs that start with address, such as s3://bucket. See [store.Mount].
func Mount(address string, objects Objects) (unmount func(), ok bool) {
	return store.Mount(address, &backend{address: address, objects: objects, cache: newCache()})
}

// StoreOf calls [Objects.Store] for a location whose backend has [store.Archival].
func StoreOf(loc store.Location) string { return loc.Backend().(*backend).objects.Store() }

func (*backend) Capabilities() store.Capability { return store.Archival | store.Verification }
func (*backend) MaxBytes(string) int            { return MaxRecordBytes }

func (*backend) CreateLog(string, uint64, position.ID) error { return store.ErrReadOnly }
func (*backend) Remove(string) error                         { return store.ErrReadOnly }
func (*backend) Present(string, bool) (bool, error)          { return false, nil }

func (*backend) Update(string, fs.FileMode, func([]byte) ([]byte, error)) error {
	return store.ErrReadOnly
}

func (*backend) Lock(string, store.LockKind, fs.FileMode, []byte) (store.Lock, error) {
	return nil, store.ErrReadOnly
}

func (b *backend) OpenLog(ctx context.Context, name string) (store.Log, error) {
	s, err := b.open(ctx, name, b.head)
	if err != nil {
		return nil, err
	} else if s.Topic != nil {
		return nil, segment.ErrTopic
	}
	return b.newLog(name, s.head), nil
}

// Stat describes a log or topic as a directory whose Version is its ID.
func (b *backend) Stat(name string) (store.Info, error) {
	dir, file := path.Split(name)
	if !IsFile(file) {
		s, err := b.open(context.Background(), name, b.head)
		if err != nil {
			return store.Info{}, err
		}
		return store.Info{Dir: true, ModTime: s.ModTime, Version: uint64(s.ID)}, nil
	}
	data, err := b.file(context.Background(), strings.TrimSuffix(dir, "/"), file)
	return store.Info{Size: int64(len(data)), Version: uint64(checksum(data))}, err
}

// IsFile reports whether a name is that of a small file in the local layout.
func IsFile(name string) bool {
	return strings.Contains(name, ".") && filename.Classify(name).Owner != filename.Foreign || name == filename.Mirror || name == filename.Catalog
}

func (b *backend) Read(name string, limit int64) ([]byte, error) {
	dir, file := path.Split(name)
	data, err := b.file(context.Background(), strings.TrimSuffix(dir, "/"), file)
	if int64(len(data)) > limit {
		return nil, vfs.ErrTooLarge
	}
	return data, err
}

// file returns a small file of the log or topic dir. Those of groups and settings never exist.
func (b *backend) file(ctx context.Context, dir, name string) ([]byte, error) {
	inHead := name == filename.Erasures || name == filename.Unapplied || name == filename.Batches
	if name != filename.Topic && name != filename.Checkpoint && name != filename.History && !inHead {
		return nil, fs.ErrNotExist
	}
	s, err := b.head(ctx, dir)
	if errors.Is(err, fs.ErrNotExist) && name != filename.Topic || errors.Is(err, store.ErrCold) { // every open asks for a topic first
		s, err = b.open(ctx, dir, b.head)
	}
	switch {
	case err != nil:
		return nil, err
	case name == filename.Topic && s.Topic != nil:
		return slices.Clone(s.Topic), nil
	case s.Files[name] != nil:
		return slices.Clone(s.Files[name]), nil
	case name == filename.Topic || inHead || s.Checkpoint == "":
		return nil, fs.ErrNotExist
	case name == filename.Checkpoint:
		return []byte(s.Checkpoint), nil
	}
	c, err := merkle.ParseCheckpoint([]byte(s.Checkpoint))
	if err != nil {
		return nil, err
	}
	return b.history(ctx, dir, c)
}

// history returns the text that c signs.
func (b *backend) history(ctx context.Context, dir string, c *merkle.Checkpoint) ([]byte, error) {
	key, want := historyOf(dir, c)
	if data, ok := b.cache.get(key).([]byte); ok {
		return slices.Clone(data), nil
	}
	f, err := b.fetchWhole(ctx, key, want)
	if err != nil {
		return nil, err
	} else if !f.intact {
		return nil, &merkle.MismatchError{Path: b.address + "/" + key, Reason: f.fault + renewAdvice}
	}
	b.cache.put(key, slices.Clone(f.Data), len(f.Data))
	return f.Data, nil
}

// historyOf returns the key and the digest of the history that c signs.
func historyOf(dir string, c *merkle.Checkpoint) (key string, d digest) {
	d = digest{max(int64(c.HistoryBytes), 1), hex.EncodeToString(c.HistoryHash[:])}
	return path.Join(dir, filename.History+"-"+d.short()), d
}

// List returns the names that have keys beneath them, such as logs and partitions.
func (b *backend) List(dir string) (names []string, err error) {
	switch s, err := b.head(context.Background(), dir); {
	case err == nil && s.Topic == nil:
		return nil, nil // a log has no such names, but very many keys
	case err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, store.ErrCold):
		return nil, err
	}
	err = b.objects.List(context.Background(), dir, func(name string) error {
		if name, ok := strings.CutSuffix(name, "/"); ok && name != "" {
			names = append(names, name)
		}
		return nil
	})
	slices.Sort(names)
	return names, err
}

func (b *backend) ListLogs(name string) ([]string, error) {
	if s, err := b.head(context.Background(), name); err == nil && s.Topic == nil {
		return []string{"0"}, nil
	}
	return b.List(name)
}
