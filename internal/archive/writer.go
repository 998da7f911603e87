package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/seekable"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// ObjectBytes is the size of the lines at which a caller should start another object.
const ObjectBytes = 16 << 20

// Writer extends a log. It holds no resources, and belongs to one goroutine. If another writer has changed the log
// meanwhile, the error matches [store.ErrConflict]. After any error, open another Writer.
type Writer struct {
	Original Original      // the audit log that is being copied; may be nil
	Erased   merkle.Erased // the erasures that the checkpoint of the next Append or Publish signs

	*log
	published *stored // the catalog that readers see
	// next is the catalog to publish next. It also lists the objects that were stored since the last one was published.
	next head
	tree *merkle.Frontier // the right edge of the Merkle tree of the records that have hashes; nil until it is needed
}

// TakenError reports a records object that is not published, and holds other records than the
// writer has for its offsets.
type TakenError struct{ Path string }

// Error implements error.
func (e *TakenError) Error() string {
	return "an unfinished copy stored other records in " + e.Path + "; if no other mirror is running, and 'jlq stat' does not count them, move that object elsewhere"
}

// NewLog describes a log that has no records yet.
type NewLog struct {
	ID        position.ID     // the ID of the source log, or ""
	Start     uint64          // the offset of its first record
	TimeField jsonl.TimeField // the time field of its search index
	InTopic   bool
}

// OpenWriter opens the log at loc, whose backend has [store.Archival]. It creates a missing log
// as first describes it.
func OpenWriter(ctx context.Context, loc store.Location, first NewLog) (*Writer, error) {
	b, name := loc.Backend().(*backend), loc.Name()
	s, err := b.open(ctx, name, b.currentHead)
	if errors.Is(err, fs.ErrNotExist) {
		h := &head{ID: rand.Uint32(), LogID: first.ID, InTopic: first.InTopic, Start: first.Start, Next: first.Start, TimeField: first.TimeField.Encode()}
		s, err = b.putHead(ctx, name, h, Condition{Absent: true})
	}
	if errors.Is(err, store.ErrConflict) { // another writer has just created it
		s, err = b.currentHead(ctx, name)
	}
	if err == nil && s.Topic != nil {
		err = segment.ErrTopic
	}
	if err != nil {
		return nil, loc.Error("open", err)
	}
	w, err := b.newWriter(ctx, name, s)
	return w, loc.Error("open", err)
}

func (b *backend) newWriter(ctx context.Context, name string, s *stored) (*Writer, error) {
	l := b.newLog(name, s.head)
	if err := l.checkDeleted(ctx, s); err != nil {
		return nil, err
	}
	return &Writer{log: l, published: s, next: *s.head}, nil
}

// StoreTopic creates the topic at loc, or replaces its topic.json. loc is as in [OpenWriter].
func StoreTopic(ctx context.Context, loc store.Location, meta []byte) error {
	b, h, old := loc.Backend().(*backend), &head{ID: rand.Uint32(), Renewed: today(), Topic: bytes.TrimSpace(meta)}, Condition{Absent: true}
	switch s, err := b.open(ctx, loc.Name(), b.currentHead); {
	case err == nil && s.Topic == nil:
		return loc.Error("write", store.ErrConflict)
	case err == nil:
		h.ID, old = s.ID, s.current
	case !errors.Is(err, fs.ErrNotExist) && !IsLostTopic(err):
		return loc.Error("write", err)
	case errors.Is(err, store.ErrCold):
		old = Condition{} // a read gives no ETag
	}
	_, err := b.putHead(ctx, loc.Name(), h, old)
	if now, readErr := b.head(ctx, loc.Name()); errors.Is(err, store.ErrConflict) && readErr == nil && bytes.Equal(now.Topic, h.Topic) {
		return nil
	}
	return loc.Error("write", err)
}

// CheckBefore returns the [position.Check] of the record before offset if the head has it, or "".
func (w *Writer) CheckBefore(offset uint64) string {
	if offset != w.published.Next {
		return ""
	}
	return w.published.Last
}

// SetID replaces the ID of the log. It publishes no records.
func (w *Writer) SetID(ctx context.Context, id position.ID) error {
	return w.amend(ctx, func(h *head) { h.LogID = id })
}

// StoreFile replaces one of the log's lists of erasures, or its note of idempotency keys. name is that of the file in the
// local layout, and data is JSON. It publishes no records. The error matches [store.ErrTooLarge] above maxFileBytes.
func (w *Writer) StoreFile(ctx context.Context, name string, data []byte) error {
	if len(data) > maxFileBytes {
		return store.ErrTooLarge
	}
	files := map[string]json.RawMessage{}
	maps.Copy(files, w.published.Files)
	files[name] = bytes.TrimSpace(data)
	return w.amend(ctx, func(h *head) { h.Files = files })
}

// amend applies change to the published catalog, and to the next one.
func (w *Writer) amend(ctx context.Context, change func(*head)) error {
	h := *w.published.head
	change(&h)
	s, err := w.putHead(ctx, w.name, &h, w.published.current)
	if err == nil {
		w.published = s
		change(&w.next)
	}
	return err
}

// Skip makes start the next offset of a log without records.
func (w *Writer) Skip(ctx context.Context, start uint64) error {
	if len(w.next.Entries) > 0 {
		return store.ErrConflict
	}
	w.next.Start, w.next.Next, w.tree = start, start, nil
	w.next.Last = ""
	return w.publish(ctx)
}

// Append stores lines, whose first record has the offset first, as one object. It returns the number
// of records that it stored. That is fewer than all if an earlier attempt stored a shorter object.
//
// If c is nil, Append publishes the records. Otherwise c must sign them, and [Writer.Publish] does.
func (w *Writer) Append(ctx context.Context, first uint64, lines []byte, c *merkle.Checkpoint) (records int, err error) {
	if first != w.next.Next {
		return 0, store.ErrConflict
	}
	e := entry{From: first, Time: time.Now().UTC().Truncate(time.Second)}
	// The index takes as long as the upload, and is usually for the same lines.
	type index struct {
		data    []byte
		summary skipindex.Summary
		err     error
	}
	build := func(lines []byte) (x index) {
		x.data, x.summary, x.err = skipindex.Build(ctx, lines, first, jsonl.DecodeTimeField(w.next.TimeField))
		return x
	}
	built := make(chan index)
	go func() { built <- build(lines) }()
	held, err := w.putRecords(ctx, &e, lines)
	x := <-built
	if errors.As(err, new(*TakenError)) {
		if now, _ := w.currentHead(ctx, w.name); now.head != nil && now.Next > first { // on an error, the object is reported
			err = store.ErrConflict // it is part of the log
		}
	}
	if err != nil {
		return 0, err
	}
	if len(held) < len(lines) {
		x = build(held)
	}
	if x.err != nil {
		return 0, x.err
	}
	e.Search, e.Summary = digestOf(x.data), x.summary
	if _, err := w.put(ctx, e.key(w.name, filename.SearchExt), x.data, Condition{}); err != nil {
		return 0, err
	}
	if c != nil {
		if err := w.hashStored(ctx, c); err != nil {
			return 0, err
		}
		e.Hashes, err = w.hash(ctx, c, &e, held)
		if err != nil {
			return 0, err
		}
	}
	unended := bytes.TrimSuffix(held, newline)
	w.next.Last = position.Check(unended[bytes.LastIndexByte(unended, '\n')+1:])
	if err = w.add(ctx, e); err == nil && c == nil {
		err = w.publish(ctx)
	}
	if err != nil {
		return 0, err
	}
	return int(e.To - e.From), nil
}

// putRecords stores the records object of e, or adopts one that holds a prefix of lines. It
// describes the object in e, and returns its lines.
func (w *Writer) putRecords(ctx context.Context, e *entry, lines []byte) (held []byte, err error) {
	var compressed bytes.Buffer
	if err := seekable.Compress(&compressed, bytes.NewReader(lines)); err != nil {
		return nil, err
	}
	key, data, adopted := e.key(w.name, filename.CompressedExt), compressed.Bytes(), false
	if _, err = w.put(ctx, key, data, Condition{Absent: true}); errors.Is(err, store.ErrConflict) {
		var o Object
		if o, err = w.objects.Get(ctx, key, Part{Length: maxObjectBytes}); errors.Is(err, fs.ErrNotExist) {
			err = store.ErrConflict // it was just removed
		}
		data, adopted = o.Data, !bytes.Equal(o.Data, data)
	}
	if err != nil {
		return nil, err
	}
	taken := &TakenError{w.address + "/" + key}
	r, err := seekable.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, taken
	}
	defer r.Close()
	held = lines[:min(r.Size(), int64(len(lines)))]
	if adopted {
		found := make([]byte, len(held))
		if _, err := r.ReadAt(found, 0); err != nil && err != io.EOF || !bytes.Equal(found, held) || !bytes.HasSuffix(held, newline) {
			return nil, taken
		} else if r.Size() > int64(len(lines)) {
			return nil, fmt.Errorf("%w: %s has more records than the source had", store.ErrConflict, taken.Path)
		}
	}

	e.To, e.digest, e.Bytes, e.Stored = e.From, digestOf(data), r.Size(), int64(len(data))
	var stored, size int64 // of the block so far
	rest := held
	for frameStored, frameSize := range r.Frames() {
		if stored, size = stored+frameStored, size+frameSize; rest[size-1] != '\n' {
			continue // a very long line spans frames
		}
		b := block{uint32(bytes.Count(rest[:size], newline)), uint32(size), uint32(stored), checksum(data[:stored])}
		e.Blocks, e.To = append(e.Blocks, b), e.To+b.records()
		rest, data, stored, size = rest[size:], data[stored:], 0, 0
	}
	return held, nil
}

func (w *Writer) publish(ctx context.Context) error {
	if err := w.renewShared(ctx); err != nil {
		return err
	}
	s, err := w.putHead(ctx, w.name, new(w.next), w.published.current)
	if err == nil {
		w.published = s
		w.latest.Store(s.head)
	}
	return err
}
