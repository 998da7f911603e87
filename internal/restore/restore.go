package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// Job is the restore of one partition. The caller holds the writer's lock, and with Execute also that of the erasures.
type Job struct {
	segment.Set

	From    store.Location // the copy
	Execute bool           // without it, nothing is changed

	MaxLine  int                     // the longest record in bytes, unless partition.json allows more
	Perm     fs.FileMode             // the mode of new files; 0 copies the mode of the log
	Progress func(done, total int64) // receives the bytes checked so far and their total; may be nil
	Warn     func(message string)
}

// Change describes records that are restored, or an index that is rebuilt.
type Change struct {
	Path             string
	Segment          uint64 // the base of the segment
	Offset, Records  uint64
	Position, Length int64  // the bytes that are replaced
	Reason           string // what is wrong, and what confirms the new bytes
	Saved            string // the quarantine file, if there is one
	Unconfirmed      bool   // neither a checksum nor a signature confirms the new bytes
	Index            bool   // the change rebuilds the index at Path
}

// Result is the plan or the outcome of a [Job].
type Result struct {
	Changes []Change
	Left    []string // the records that are not restored, each with its reason
	Gaps    []string // the same for records whose loss an earlier repair has accepted
	Begun   bool     // a file may have changed
}

// restorer is one run of a Job.
type restorer struct {
	*Job
	Result
	ctx      context.Context
	meta     *segment.Meta // nil if partition.json is missing or damaged
	erasures *erasure.List
	source   *source
	signed   *signed // nil unless the log has a valid checkpoint

	files       []segment.Files // the retained segments that have a records file
	traces      []uint64        // the bases that other files name, ascending; some may be stale
	done, total int64

	// restIntact says whether the segments that were still to be restored had all their records. It is nil until a
	// segment needs to know.
	restIntact *bool
}

// noNext is the base of the segment after the last one.
const noNext = math.MaxUint64

// Run plans the restore, and applies it if j.Execute is set. An error that matches [fs.ErrInvalid] means that j.From
// is no copy of the log.
func (j *Job) Run(ctx context.Context) (_ Result, err error) {
	r := &restorer{Job: j, ctx: ctx}
	base, err := r.readLayout()
	if err != nil {
		return r.Result, err
	}
	r.erasures, err = erasure.Load(store.Local(j.FS, j.Local.Path))
	if errors.As(err, new(*segment.CorruptError)) {
		return r.Result, fmt.Errorf("%w; without this list, erased records could come back; copy the file from a backup that has all erasures, or let 'jlq repair' rebuild it", err)
	} else if err != nil {
		return r.Result, err
	}
	r.source, err = r.openSource()
	if err != nil {
		return r.Result, err
	}
	defer r.source.log.Close() // It was only read.
	if r.meta == nil && r.source.start < base {
		r.Warn(fmt.Sprintf("the copy has records before offset %d; they are not restored, because only partition.json could show whether they were lost or trimmed", base))
	}
	r.signed, err = r.openSigned()
	for err == nil && base != noNext {
		base, err = r.restoreSegment(base)
	}
	r.warnOfReturned("the copy", r.source.unapplied)
	r.warnOfReturned("the audit history", r.signed.erasures())
	return r.Result, err
}

// warnOfReturned names the restored records whose erasure only witness remembers, as when the log has lost its list.
// They are not erased again, because the user may have undone that erasure.
func (r *restorer) warnOfReturned(witness string, remembered *erasure.List) {
	for _, c := range r.Changes {
		if c.Index {
			continue
		}
		returned := r.erasures.Unlisted(remembered.Within(c.Offset, c.Offset+c.Records))
		for _, span := range returned.Changed() {
			r.Warn(fmt.Sprintf("%s remembers an erasure of %s that the log does not list, so the old content returns; repeat it with 'jlq erase'",
				witness, integrity.RecordRange(span.From, span.To-span.From)))
		}
	}
}

// readLayout lists the segments, and returns the base of the first one, which may be missing.
func (r *restorer) readLayout() (first uint64, err error) {
	meta, ok, err := segment.ReadMeta(r.FS, r.Local.Path)
	if err != nil && !errors.As(err, new(*segment.CorruptError)) {
		return 0, err
	} else if err == nil && ok {
		r.meta = &meta
		r.MaxLine = max(r.MaxLine, int(min(meta.Batch-1, math.MaxInt)))
	}
	files, err := r.List()
	if err != nil {
		return 0, err
	}
	for _, f := range files {
		if !f.HasRecords {
			continue
		}
		// The empty segment of an unfinished roll is not a part of the log yet.
		if r.meta != nil && f.Base > meta.Synced.Base {
			if used, err := segment.HasContent(r.FS, f); err != nil {
				return 0, err
			} else if !used {
				continue
			}
		}
		r.files = append(r.files, f)
	}
	if r.meta == nil && len(r.files) == 0 {
		return 0, &fs.PathError{Op: "repair", Path: r.Local.Path, Err: segment.ErrNotLog}
	} else if r.meta == nil {
		meta.Start, meta.Synced.Base = r.files[0].Base, r.files[len(r.files)-1].Base
	}
	// A segment that begins before the start offset was trimmed.
	r.files = slices.DeleteFunc(r.files, func(f segment.Files) bool { return f.Base < meta.Start && meta.Start <= meta.Synced.Base })
	for _, f := range r.files {
		info, err := r.Stat(f.Pair)
		if err != nil {
			return 0, err
		}
		r.total += info.Size
	}
	names, err := r.FS.List(r.Local.Path)
	for _, name := range names {
		if file := filename.Classify(name); file.HasBase && file.Base < meta.Synced.Base {
			r.traces = append(r.traces, file.Base)
		}
	}
	r.traces = append(slices.Compact(r.traces), meta.Synced.Base)
	if len(r.files) > 0 {
		return min(meta.Start, r.files[0].Base), err
	}
	return meta.Start, err
}

// restoreSegment plans and restores the segment at base, and returns the base of the next one.
func (r *restorer) restoreSegment(base uint64) (next uint64, err error) {
	p := &planner{restorer: r, pair: r.Pair(base)}
	defer func() { err = errors.Join(err, p.close()) }()
	if err := p.open(); err != nil {
		return 0, err
	}
	p.plan()
	if p.err != nil {
		return 0, p.err
	}
	r.done += p.size
	p.dropUnsafe()
	p.reportLeft()
	return p.following, p.apply()
}

// openLog opens the damaged log for reading, as it is now.
func (r *restorer) openLog() (*reader.Log, error) { return openReader(r.FS, r.Local.Path, r.MaxLine) }
