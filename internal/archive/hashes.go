package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
)

// partFiles stores the files of audit hashes that [merkle.Parts] defines. They are the only objects,
// besides a log's catalog, that change.
type partFiles struct {
	*backend
	ctx context.Context
	// seen, if not nil, is a version of the log's catalog. Reads are cached until the catalog changes from that version.
	seen *head
}

// partKey is the key of such a file in the cache.
type partKey struct {
	name string
	head *head
}

func (l *log) parts(ctx context.Context, first uint64, seen *head) merkle.Parts {
	return merkle.Parts{Dir: store.At(l.address, partFiles{l.backend, ctx, seen}, l.name), First: first}
}

func (p partFiles) read(name string) (fetched, error) {
	return p.fetch(p.ctx, name, Part{Length: merkle.PartHashes * tlog.HashSize}, func(Object) string { return "" })
}

func (p partFiles) Read(name string, _ int64) ([]byte, error) {
	if data, ok := p.cache.get(partKey{name, p.seen}).([]byte); ok {
		return data, nil
	}
	f, err := p.read(name)
	if err != nil || !f.intact {
		return nil, cmp.Or(err, fs.ErrNotExist)
	}
	if p.seen != nil {
		p.cache.put(partKey{name, p.seen}, f.Data, len(f.Data))
	}
	return f.Data, nil
}

// Update stores even an unchanged file, which renews it. It takes a cold one for an empty one.
func (p partFiles) Update(name string, _ fs.FileMode, change func(old []byte) ([]byte, error)) (err error) {
	const attempts = 10
	for attempt := range attempts {
		old, readErr := p.read(name)
		if readErr != nil && !errors.Is(readErr, store.ErrCold) {
			return readErr
		}
		data, changeErr := change(old.Data)
		if changeErr != nil || attempt > 0 && old.fault == "" && bytes.Equal(data, old.Data) {
			return changeErr
		}
		if _, err = p.put(p.ctx, name, data, old.current); !errors.Is(err, store.ErrConflict) {
			break
		}
	}
	return err
}

func (l *log) Hashes(ctx context.Context, level int, index int64, dst []byte) error {
	s, err := l.refresh(ctx)
	if err != nil {
		return err
	}
	c, err := merkle.ParseCheckpoint([]byte(s.Checkpoint))
	if err != nil {
		return err
	}
	return l.hashes(ctx, s.head, l.parts(ctx, c.First, s.head))(level, index, dst)
}

// hashes returns the stored hashes of the records of h. parts has those that no records object has.
func (l *log) hashes(ctx context.Context, h *head, parts merkle.Parts) merkle.HashSource {
	return func(level int, index int64, dst []byte) error {
		for len(dst) > 0 {
			offset, count := parts.First+uint64(index), merkle.TileWidth-index%merkle.TileWidth
			if level == 0 && offset >= h.Start {
				return l.leaves(ctx, h, parts, offset, dst)
			} else if level == 0 {
				count = min(count, int64(h.Start-offset))
			}
			size := min(len(dst), int(count)*tlog.HashSize)
			if err := parts.Read(level, index, dst[:size]); err != nil {
				return l.lostPart(err, level)
			}
			index, dst = index+count, dst[size:]
		}
		return nil
	}
}

// lostPart replaces the advice of [merkle.Parts], which is for a cluster.
func (l *log) lostPart(err error, level int) error {
	if !errors.Is(err, merkle.ErrMismatch) {
		return err
	}
	name, advice := fmt.Sprintf("%s%d.*", filename.TilesPrefix, level), renewAdvice
	if level == 0 {
		name, advice = filename.EdgePrefix+"*", ""
	}
	return &merkle.MismatchError{Path: l.address + "/" + path.Join(l.name, name), Reason: "an object is missing or too short" + advice}
}

// leavesKey is the key of an object's leaf hashes in the cache.
type leavesKey string

// leaves fills dst with the hashes of the records from offset from on. An edge in parts stands in
// for an object that has expired or is cold.
func (l *log) leaves(ctx context.Context, h *head, parts merkle.Parts, from uint64, dst []byte) error {
	to := from + uint64(len(dst)/tlog.HashSize)
	if to > h.Next {
		return &merkle.MismatchError{Path: l.address + "/" + headKey(l.name), Reason: fmt.Sprintf("the catalog lists no records from offset %d on", h.Next)}
	}
	for r := range each(ctx, maxRequests, l.walk(ctx, h.Entries, from, to, nil), func(ctx context.Context, e *entry) ([]byte, error) {
		if data, ok := l.cache.get(leavesKey(e.SHA256)).([]byte); ok {
			return data, nil
		}
		f, err := l.fetchLeaves(ctx, e, true)
		if err != nil {
			return nil, err
		} else if !f.intact {
			return nil, l.faulty(e.key(l.name, filename.HashesExt), e.From, e.To, f)
		}
		l.cache.put(leavesKey(e.SHA256), f.Data, len(f.Data))
		return f.Data, nil
	}) {
		d := asDamage(r.err)
		if d != nil && d.Missing || errors.Is(r.err, store.ErrCold) {
			first := max(from, r.From)
			size := (min(to, r.To) - first) * tlog.HashSize
			if err := parts.Read(0, int64(first-parts.First), dst[:size]); err == nil {
				dst = dst[size:]
				continue
			} else if !unavailable(err) {
				return err
			}
		}
		if d != nil {
			return &merkle.MismatchError{Path: d.Path, Reason: d.Reason()}
		} else if r.err != nil {
			return r.err
		}
		dst = dst[copy(dst, r.value[(max(from, r.From)-r.From)*tlog.HashSize:]):]
	}
	return context.Cause(ctx)
}

// fetchLeaves reads the hashes of the records of the object e: all of them, or only the first.
func (l *log) fetchLeaves(ctx context.Context, e *entry, all bool) (fetched, error) {
	key, size := e.key(l.name, filename.HashesExt), int64(e.To-e.From)*tlog.HashSize
	if all && e.Hashes != (digest{}) {
		return l.fetchWhole(ctx, key, e.Hashes)
	}
	part := Part{Length: tlog.HashSize}
	if all {
		part.Length = size
	}
	return l.fetch(ctx, key, part, func(o Object) string {
		return wrongSize(o, size)
	})
}
