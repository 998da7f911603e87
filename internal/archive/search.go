package archive

import (
	"cmp"
	"context"
	"errors"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// LoadIndex implements [skipindex.Stored]. An entry whose summary decides the lookup is one block,
// so a time range reads only the pages and sidecars around its bounds.
func (l *log) LoadIndex(ctx context.Context, q skipindex.Lookup) (*skipindex.Index, error) {
	s, err := l.refresh(ctx)
	if err != nil {
		return nil, l.failed(ctx, err)
	}
	// The index takes about 200 bytes of memory for each MiB of records.
	x := &skipindex.Index{Summarized: true, Words: true}
	if built := jsonl.DecodeTimeField(s.TimeField); built != skipindex.StoredField(q.TimeField()) {
		x.OtherTimeField, x.TimeField = true, built
	}
	zone := skipindex.ZoneFor(q.TimeField())
	decided := func(e *entry) bool {
		if x.OtherTimeField {
			return q.Need == nil
		}
		return e.Summary.In(zone).Decides(q)
	}
	for r := range each(ctx, maxRequests, l.walk(ctx, s.Entries, q.Within.From, q.Within.To, decided), func(ctx context.Context, e *entry) ([]skipindex.Block, error) {
		if decided(e) {
			return []skipindex.Block{{From: e.From, To: e.To, End: e.Bytes, Summary: e.Summary}}, nil
		}
		key := e.key(l.name, filename.SearchExt)
		f, err := l.fetchWhole(ctx, key, e.Search)
		if err != nil {
			return nil, err
		} else if !f.intact {
			return nil, l.damage(key, e.From, e.To, f.fault)
		}
		blocks, err := skipindex.Probe(f.Data, e.From, q.Need)
		if err != nil {
			return nil, l.damage(key, e.From, e.To, err.Error())
		}
		return blocks, nil
	}) {
		if d := asDamage(r.err); d != nil {
			x.Ignored = append(x.Ignored, &skipindex.Problem{Path: d.Path, Err: errors.New(d.Reason())})
			x.Uncovered += r.Bytes
		} else if errors.Is(r.err, store.ErrCold) { // a query fails only if it needs cold records
			x.Uncovered += r.Bytes
		} else if r.err != nil {
			return nil, l.failed(ctx, r.err)
		}
		for _, b := range r.value {
			b.Summary = b.In(zone)
			x.Blocks = append(x.Blocks, b)
		}
	}
	return x, context.Cause(ctx)
}

// MayBeBlank returns the offsets of the objects that overlap [from, to) and may have a line that is not JSON. A count
// reads only those to find the blank lines. It passes over a damaged page, as it does over damaged records.
func (l *log) MayBeBlank(ctx context.Context, from, to uint64) (suspects []reader.Span, err error) {
	s, err := l.refresh(ctx)
	if err != nil {
		return nil, l.failed(ctx, err)
	}
	allJSON := func(e *entry) bool { return e.Summary.Flags&(skipindex.Invalid|skipindex.Opaque) == 0 }
	for e, err := range l.walk(ctx, s.Entries, from, to, allJSON) {
		switch {
		case asDamage(err) != nil:
		case err != nil:
			return nil, l.failed(ctx, err)
		case !allJSON(e):
			suspects = append(suspects, reader.Span{From: e.From, To: e.To})
		}
	}
	return suspects, nil
}

// failed adds the URL of the log to the error of a read.
func (l *log) failed(ctx context.Context, err error) error {
	return cmp.Or(context.Cause(ctx), store.At(l.address, l.backend, l.name).Error("read", err))
}
