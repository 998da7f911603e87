package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/seekable"
	"example.com/jlq/internal/storage/store"
)

func (l *log) Verify(ctx context.Context, lines func(first uint64, lines []byte) error, report func(*store.Damage)) error {
	// Another backend has nothing cached. It collects the objects that readers get only from an
	// earlier version. Other programs do not see that version, and a lifecycle rule may remove it.
	const maxHidden = 1000
	var mu sync.Mutex
	hidden := map[string]*store.Damage{} // by path
	fresh := &backend{address: l.address, objects: l.objects, cache: newCache(), hidden: func(d *store.Damage) {
		mu.Lock()
		defer mu.Unlock()
		if len(hidden) < maxHidden {
			hidden[d.Path] = d
		}
	}}
	view := fresh.newLog(l.name, l.latest.Load())
	s, err := view.refresh(ctx)
	if err != nil {
		return err
	}
	expired, err := view.expired(ctx, s.head)
	if err != nil {
		return err
	}
	// One finding stands for all objects that have expired.
	var kept entry
	if expired != nil {
		kept.From = s.Start + expired.Records
	}
	firstKept := l.address + "/" + kept.key(l.name, "") // the names of objects sort by offset
	others := func(d *store.Damage) {
		end := d.Offset + d.Records
		if d.Offset < kept.From && kept.From < end { // it is about a page, or about all cold objects
			d.Offset, d.Records = kept.From, end-kept.From
			d.Advice = "" // The remaining records have not expired.
		}
		if expired == nil || end > kept.From || d.Path >= firstKept || !d.Missing {
			report(d)
		}
	}
	err = view.verify(ctx, s.head, lines, others)
	const hiddenAdvice = "jlq reads an intact earlier version; make that the current one again"
	if expired != nil {
		if hidden[expired.Path] != nil {
			expired.Advice = hiddenAdvice + "; " + expired.Advice
		}
		report(expired)
	}
	for _, url := range slices.Sorted(maps.Keys(hidden)) {
		hidden[url].Advice = hiddenAdvice
		others(hidden[url])
	}
	return err
}

func (l *log) verify(ctx context.Context, h *head, lines func(first uint64, lines []byte) error, report func(*store.Damage)) error {
	// The audit checks report a history that is lost. This read finds a hidden one.
	var signed uint64
	if c := h.signed(); c != nil {
		if _, err := l.history(ctx, l.name, c); err != nil && !errors.Is(err, merkle.ErrMismatch) {
			return err
		}
		signed = c.Next()
	}
	var frozen *store.Damage // spans all cold objects
	const workers = 4        // each holds whole objects
	type objects struct{ records, search, hashes fetched }
	var buf []byte
	for r := range each(ctx, workers, l.walk(ctx, h.Entries, h.Start, h.Next, nil), func(ctx context.Context, e *entry) (o objects, err error) {
		o.records, err = l.fetchWhole(ctx, e.key(l.name, filename.CompressedExt), e.digest)
		if err == nil {
			o.search, err = l.fetchWhole(ctx, e.key(l.name, filename.SearchExt), e.Search)
		}
		if err == nil && e.From < signed {
			o.hashes, err = l.fetchLeaves(ctx, e, false)
		}
		return o, err
	}) {
		if d := asDamage(r.err); d != nil {
			report(d)
			continue
		} else if errors.Is(r.err, store.ErrCold) {
			if frozen == nil {
				frozen = l.damage(l.name, r.From, r.To, "not verified: "+reasonCold)
				frozen.Note = true
			}
			frozen.Records = r.To - frozen.Offset
			if !r.value.records.intact && !r.value.records.lost() {
				continue
			}
		} else if r.err != nil {
			return r.err
		}
		if f := r.value.hashes; f.lost() && f.current.Absent { // an edge can hide that from the audit checks
			report(l.faulty(r.key(l.name, filename.HashesExt), 0, 0, f))
		}
		if f := r.value.search; f.lost() {
			d := l.faulty(r.key(l.name, filename.SearchExt), 0, 0, f)
			d.Advice = "queries read all of its records instead"
			report(d)
		}
		key, f := r.key(l.name, filename.CompressedExt), r.value.records
		if f.Size != r.Size {
			report(l.faulty(key, r.From, r.To, f))
			continue
		}
		var bad []*store.Damage
		first, position := r.From, int64(0)
		for _, b := range r.Blocks {
			var ok bool
			if buf, ok = b.decode(buf, b.within(f.Data, position)); ok {
				if err := lines(first, buf); err != nil {
					return err
				}
			} else if last := len(bad) - 1; last >= 0 && bad[last].Offset+bad[last].Records == first {
				bad[last].Records += b.records()
			} else {
				bad = append(bad, l.damage(key, first, first+b.records(), reasonChanged))
			}
			first, position = first+b.records(), position+b.stored()
		}
		for _, d := range bad {
			report(d)
		}
		if bad == nil && (!f.intact || !endsWithTable(f.Data, position)) {
			report(l.damage(key, 0, 0, "its seek table was changed; the records are intact"))
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if frozen != nil {
		report(frozen)
	}
	return l.reportUnlisted(ctx, h, report)
}

// endsWithTable reports whether only a seek table follows a position. Otherwise zstdcat could
// print records that jlq does not.
func endsWithTable(data []byte, position int64) bool {
	r, err := seekable.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return false
	}
	defer r.Close()
	for stored := range r.Frames() {
		position -= stored
	}
	return position == 0
}

// reportUnlisted reports the records objects that h does not list, because other programs read them too.
func (l *log) reportUnlisted(ctx context.Context, h *head, report func(*store.Damage)) error {
	// A verification can take longer than the interval of a running mirror. What that has published since h was read is
	// part of the log, and is left to the next verification.
	published, reread := h.Next, false
	var earlier, later int
	err := l.objects.List(ctx, l.name, func(name string) error {
		file := filename.Classify(name)
		if !strings.HasSuffix(name, filename.CompressedExt) || filename.IsDesktop(name) {
			return nil
		}
		if file.Kind == filename.Compressed && file.Base >= h.Next {
			if !reread {
				now, err := l.currentHead(ctx, l.name)
				if err != nil {
					return err
				}
				if now.ID == h.ID {
					published = max(published, now.Next)
				}
				reread = true
			}
			if file.Base >= published {
				later++
			}
			return nil
		}
		if file.Kind == filename.Compressed && file.Base < h.Start {
			earlier++
			return nil
		}
		if file.Kind == filename.Compressed {
			if e, err := l.find(ctx, h.Entries, file.Base); unavailable(err) {
				return nil // it was reported
			} else if err != nil || e.From == file.Base {
				return err
			}
		}
		report(l.damage(path.Join(l.name, name), 0, 0, "the object is not part of the log; remove it"))
		return nil
	})
	if earlier > 0 {
		d := l.damage(l.name, h.Start, h.Start, fmt.Sprintf("not verified: %s below offset %d, where the log starts; a trim deletes no object", human.Count(earlier, "object"), h.Start))
		d.Note = true
		report(d)
	}
	if later > 0 {
		d := l.damage(l.name, published, published, fmt.Sprintf("not verified: %s from offset %d on, which a mirror has not published yet", human.Count(later, "object"), published))
		d.Note = true
		report(d)
	}
	return err
}
