package erase

import (
	"context"
	"math"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

type (
	privateKey     = private.Key[*privateOptions]
	privateOptions Options
)

func (*privateOptions) Bind(o *Options) *privateOptions { return (*privateOptions)(o) }

// Repeat carries out the erasures of another log in its copy, the partition at loc, whose first offset is start. They
// keep their times and reasons. The steps are those of [part.apply], so Repeat also finishes an interrupted call. It
// returns the places that may still hold records of list, or of an earlier erasure.
func (o *privateOptions) Repeat(ctx context.Context, loc store.Location, start uint64, list *erasure.List) (_ []Unreached, err error) {
	j := &job{Options: Options(*o)}
	j.Execute, j.fs = true, loc.FS()
	j.paths, err = offsets.Locate(loc)
	if err != nil {
		return nil, err
	}
	p := &part{job: j, Partition: Partition{Path: loc.Path(), Number: j.paths.Partition}}
	// The list does not have a masked text, so a quarantine file loses its whole copy of such a record.
	retained := list.Within(start, math.MaxUint64)
	p.entry.Records = retained.Changed()
	if err := p.checkAccess(ctx); err != nil {
		return nil, err
	}
	if err := p.scrubFiles(ctx); err != nil {
		return nil, err
	}
	if _, err := private.Of(p.writerOptions(nil)).Erase(ctx, p.Path, list.Entries()...); err != nil {
		return nil, err
	}
	if list != nil {
		latest := list.Latest() // The dead letters are listed under this erasure.
		j.time, j.Reason = latest.Time, latest.Reason
	}
	if err := p.eraseLetters(ctx); err != nil {
		return nil, err
	}
	err = j.findTopicStrays()
	return j.unreached, err
}
