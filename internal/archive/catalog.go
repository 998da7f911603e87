package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"path"
	"slices"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/store"
)

const (
	// fanout is the number of entries in a page. A lookup reads 2 pages in a log of up to
	// 32,767 objects, and 3 in one of up to a million.
	fanout = 32

	// MaxRecordBytes keeps an object within what one request can store and a 32-bit process can hold.
	MaxRecordBytes = 512 << 20
	maxObjectBytes = 1 << 30
)

// entry is a node of a log's catalog, and covers the offsets [From, To). At level 0 it describes an
// object of records. At a higher level it describes a page, which is an object that lists entries of
// the next lower level.
type entry struct {
	Level int       `json:"level,omitempty"`
	From  uint64    `json:"from"`
	To    uint64    `json:"to"`
	Time  time.Time `json:"time"` // when the last of the records were copied to the bucket
	digest

	// These fields cover all records objects beneath the entry.
	Bytes   int64             `json:"bytes"`  // the size of the lines
	Stored  int64             `json:"stored"` // the size of the compressed objects
	Summary skipindex.Summary `json:"summary"`
	Dropped int64             `json:"dropped,omitempty"` // the number of objects that were trimmed from beneath a page

	// Only a records object has these.
	Search digest  `json:"search,omitzero"` // identifies the object's search index
	Hashes digest  `json:"hashes,omitzero"` // identifies its audit hashes; absent if the records were copied before they were signed
	Blocks []block `json:"blocks,omitempty"`
}

// block describes consecutive frames that hold whole lines; usually one frame. It is an array
// in JSON, because an entry has up to 65 of them.
type block [4]uint32

func (b block) records() uint64  { return uint64(b[0]) }
func (b block) bytes() int64     { return int64(b[1]) }
func (b block) stored() int64    { return int64(b[2]) }
func (b block) checksum() uint32 { return b[3] } // of the stored bytes

// key returns the key of the object with an extension that belongs to e, in the log at dir.
func (e *entry) key(dir, ext string) string {
	return path.Join(dir, string(filename.AppendBase(nil, e.From))+ext)
}

func (e *entry) pageKey(dir string) string { return e.key(dir, filename.PageInfix+e.short()) }

// objects returns the number of records objects beneath e.
func (e *entry) objects() int64 {
	n := int64(1)
	for range e.Level {
		n *= fanout
	}
	return n - e.Dropped
}

// validEntries reports whether entries cover exactly the records [from, to), have levels below
// limit, and have sizes that are safe to use.
func validEntries(entries []entry, from, to uint64, limit int) bool {
	for _, e := range entries {
		if e.From != from || e.To <= e.From || e.Level < 0 || e.Level >= limit || !e.valid() {
			return false
		}
		if from = e.To; e.Level > 0 {
			continue
		}
		var records uint64
		var bytes, stored int64
		for _, b := range e.Blocks {
			if b.records() == 0 || b.stored() == 0 {
				return false
			}
			records, bytes, stored = records+b.records(), bytes+b.bytes(), stored+b.stored()
		}
		if e.Hashes != (digest{}) && e.Hashes.Size != int64(records)*tlog.HashSize {
			return false
		}
		if records != e.To-e.From || records > uint64(bytes) || bytes != e.Bytes || bytes > maxObjectBytes || stored > e.Size || !e.Search.valid() {
			return false
		}
	}
	return from == to
}

// page returns the entries beneath e.
func (l *log) page(ctx context.Context, e *entry) ([]entry, error) {
	key := e.pageKey(l.name)
	if entries, ok := l.cache.get(key).([]entry); ok {
		return entries, nil
	}
	f, err := l.fetchWhole(ctx, key, e.digest)
	if err != nil {
		return nil, explainCold(err, e)
	} else if !f.intact {
		// A page expires after its records, so a trim does not help while they remain.
		if p, err := l.probe(ctx, e, filename.CompressedExt, false); p != missing {
			d := l.faulty(key, e.From, e.To, f)
			d.Advice = restoreAdvice
			return nil, cmp.Or(err, error(d))
		}
		return nil, l.lost(key, e, f)
	}
	var entries []entry
	if err := json.Unmarshal(f.Data, &entries); err != nil || !validEntries(entries, e.From, e.To, e.Level) {
		return nil, l.damage(key, e.From, e.To, "the object is not a valid page of the catalog")
	}
	l.cache.put(key, entries, len(f.Data))
	return entries, nil
}

// find returns the records object that holds offset, which must be within the entries. With an error,
// it returns the page that cannot be read.
func (l *log) find(ctx context.Context, entries []entry, offset uint64) (_ *entry, err error) {
	for {
		e := &entries[slices.IndexFunc(entries, func(e entry) bool { return offset < e.To })]
		if e.Level == 0 {
			return e, nil
		}
		if entries, err = l.page(ctx, e); err != nil {
			return e, err
		}
	}
}

// walk yields the records objects beneath entries that overlap [from, to), in order. It yields a
// page instead of its entries if stopAt accepts it, or with the error if it cannot be read.
func (l *log) walk(ctx context.Context, entries []entry, from, to uint64, stopAt func(*entry) bool) iter.Seq2[*entry, error] {
	return func(yield func(*entry, error) bool) {
		for i := range entries {
			e := &entries[i]
			if e.To <= from || e.From >= to {
				continue
			}
			var beneath []entry
			var err error
			if e.Level > 0 && (stopAt == nil || !stopAt(e)) {
				beneath, err = l.page(ctx, e)
			}
			if beneath == nil && !yield(e, err) {
				return
			}
			for e, err := range l.walk(ctx, beneath, from, to, stopAt) {
				if !yield(e, err) {
					return
				}
			}
		}
	}
}

// result is an entry with the result of some work on it.
type result[T any] struct {
	*entry
	value T
	err   error
}

// each calls work for the entries of a walk in parallel, and yields the results in order. It
// passes the errors of the walk on. It ends early if ctx does.
func each[T any](ctx context.Context, workers int, walk iter.Seq2[*entry, error], work func(context.Context, *entry) (T, error)) iter.Seq[*result[T]] {
	entries := func(yield func(result[T]) bool) {
		for e, err := range walk {
			if !yield(result[T]{entry: e, err: err}) {
				return
			}
		}
	}
	return inorder.EachN(ctx, workers, entries, func(ctx context.Context, in result[T], out *result[T]) {
		*out = in
		if in.err == nil {
			out.value, out.err = work(ctx, in.entry)
		}
	})
}

// asDamage returns err as damage, or nil if it is a failure to read.
func asDamage(err error) *store.Damage {
	d, _ := errors.AsType[*store.Damage](err)
	return d
}

// add appends the entry of a records object to the head. It moves each full level to a page.
func (w *Writer) add(ctx context.Context, e entry) error {
	entries := append(slices.Clip(w.next.Entries), e)
	for n := len(entries) - fanout; n >= 0 && entries[n].Level == e.Level; n = len(entries) - fanout {
		var err error
		if e, err = w.putPage(ctx, entries[n:]); err != nil {
			return err
		}
		entries = append(entries[:n:n], e)
	}
	w.next.Entries, w.next.Next = entries, e.To
	return nil
}

// putPage stores entries of one level as a page, and returns its entry.
func (l *log) putPage(ctx context.Context, entries []entry) (entry, error) {
	data, err := json.Marshal(entries)
	if err != nil {
		return entry{}, err
	}
	data = append(data, '\n')
	first, last := entries[0], entries[len(entries)-1]
	e := entry{Level: first.Level + 1, From: first.From, To: last.To, Time: last.Time, digest: digestOf(data), Summary: first.Summary}
	e.Dropped = e.objects()
	for _, child := range entries {
		e.Bytes, e.Stored = e.Bytes+child.Bytes, e.Stored+child.Stored
		e.Dropped -= child.objects()
		e.Summary.Add(child.Summary)
	}
	_, err = l.put(ctx, e.pageKey(l.name), data, Condition{})
	return e, err
}
