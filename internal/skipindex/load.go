package skipindex

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// Index is the result of looking up one query in the search index of a log. That index has one file, a
// sidecar, for each records file.
type Index struct {
	// Blocks are in ascending order. Records without a usable sidecar leave gaps. The times are those that the query sees.
	Blocks []Block
	// Uncovered is the size in bytes of the records that no block describes.
	Uncovered int64
	// OtherTimeField reports that the earliest and latest times of some blocks do not suit the query. Either they come
	// from the field that TimeField names, which is not the requested one, or an earlier release computed them by other
	// rules. OldTimes reports the second case.
	OtherTimeField bool
	OldTimes       bool
	TimeField      jsonl.TimeField
	// Words reports that a block has words, which means that a user asked for the search index.
	Words bool
	// Ignored lists the sidecars that a user asked for, and that are stale, damaged or unreadable.
	Ignored []*Problem
	// Summarized reports that an element of Blocks may describe many adjacent blocks together. Blocks are merged only
	// where that does not change the result of this lookup.
	Summarized bool
}

// Lookup is what a query asks of the search index.
type Lookup struct {
	Within reader.Span      // the offsets of interest
	Times  reader.TimeRange // the times of interest, and the field that holds them
	Need   *words.Need      // the words that a matching record must have; nil if any record may match
}

// TimeField returns the field from which the query takes the time of a record.
func (q Lookup) TimeField() jsonl.TimeField { return timesearch.Range(q.Times).TimeField() }

// Load reads the search index of the files that hold the offsets q.Within, and sets Lacks on each block in that range
// that cannot satisfy q.Need. For a plain file, it also passes the positions of the blocks to log, so that reads need
// not count lines. It returns nil if ctx ends or the files of log cannot be listed.
//
// Load fails only if a [Stored] index cannot be reached, because reading every remote record instead could take days.
func Load(ctx context.Context, log *reader.Log, q Lookup) (*Index, error) {
	if stored, ok := private.Of(log).Remote().(Stored); ok {
		return stored.LoadIndex(ctx, q)
	}
	within, timeField, need := q.Within, StoredField(q.TimeField()), q.Need
	zone := ZoneFor(q.TimeField())
	files, err := filesOf(private.Of(log).OS(), log)
	if err != nil {
		return nil, nil // reading the records reports err
	}
	x := new(Index)
	for _, r := range files {
		if r.next <= within.From || r.Base >= within.To {
			continue
		}
		err := r.read(func(s *opened) (err error) {
			p := prober{file: s.file}
			for i := 0; i < len(s.blocks) && err == nil; i++ {
				if b := &s.blocks[i]; !b.TimesOnly() && b.To > within.From && b.From < within.To {
					b.Lacks, err = p.lacks(b, need)
				}
			}
			if err == nil && r.store.Local.Plain {
				err = private.Of(log).AssumeLines(s.records.RecInfo, func(yield func(uint64, int64) bool) {
					for i := 0; i < len(s.blocks) && yield(s.blocks[i].To, s.blocks[i].End); i++ {
					}
				})
			}
			if err == nil {
				for i := range s.blocks {
					b := &s.blocks[i]
					b.Summary, x.Words = b.In(zone), x.Words || !b.TimesOnly()
				}
				x.Blocks = append(x.Blocks, s.blocks...)
				x.Uncovered += max(0, s.records.RecInfo.Size-s.covered())
				if s.timeField != timeField || s.oldTimes {
					x.OtherTimeField, x.OldTimes, x.TimeField = true, x.OldTimes || s.oldTimes, s.timeField
				}
			}
			return err
		})
		if ctx.Err() != nil {
			return nil, nil
		}
		if problem, ok := errors.AsType[*Problem](err); ok {
			x.Ignored = append(x.Ignored, problem)
		}
		if err != nil {
			info, _ := r.store.Stat(r.Pair) // reading the records reports the error
			x.Uncovered += info.Size
		}
	}
	return x, nil
}

// Exists reports whether a log has a search index, with or without words. It costs one stat or one listing of a
// directory, however many segments there are.
func Exists(log *reader.Log) bool {
	if !private.Of(log).Location().Can(store.Segments) {
		_, ok := private.Of(log).Remote().(Stored)
		return ok
	}
	fsys := private.Of(log).OS()
	if private.Of(log).Local().Plain {
		_, err := fsys.Stat(private.Of(log).Local().Segments(fsys).Pair(0).Search())
		return err == nil
	}
	names, err := fsys.List(log.Path())
	return err == nil && slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, filename.SearchExt) })
}

// IsSidecar reports whether path has the name and the first bytes of a search index.
func IsSidecar(path string) bool {
	if !strings.HasSuffix(path, filename.SearchExt) {
		return false
	}
	ours, _ := segment.IsSearchFile(vfs.OS, path) // a read of the file reports the error
	return ours
}

// Status is the result of [Check]. A sidecar is the search index file of one records file.
type Status struct {
	Report            // what the usable sidecars cover; Added and Rebuilt are zero
	Behind int64      // bytes of whole lines that no usable sidecar covers
	Wrong  []*Problem // sidecars that are stale or damaged

	// OldTimes reports that an earlier release built a sidecar. The times in that sidecar are unusable until it is
	// rebuilt.
	OldTimes bool
}

// Check compares the whole search index with the records, so it also finds the edits
// that a query cannot notice. It writes nothing. To correct a wrong sidecar, call
// [Update] with Options.Verify. Blocks that have only times count as missing.
func Check(ctx context.Context, log *reader.Log) (status Status, err error) {
	files, err := filesOf(private.Of(log).OS(), log)
	for _, r := range files {
		var covered int64
		err := r.read(func(s *opened) error {
			if s.dropTimesOnly() && len(s.blocks) == 0 {
				return nil
			}
			err := s.verify(ctx, true)
			if err == nil {
				status.add(s)
				covered, status.OldTimes = s.covered(), status.OldTimes || s.oldTimes
			}
			return err
		})
		problem, wrong := errors.AsType[*Problem](err)
		if ctx.Err() != nil || err != nil && !wrong && !errors.Is(err, fs.ErrNotExist) {
			return status, cmp.Or(context.Cause(ctx), err)
		}
		behind, behindErr := r.linesAfter(covered)
		if behindErr != nil {
			return status, behindErr
		}
		status.Behind += behind
		if wrong {
			status.Wrong = append(status.Wrong, problem)
		}
	}
	return status, err
}
