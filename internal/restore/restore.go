package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// Job is the restore of one partition. The caller holds the writer's lock. If Execute is set, it must also hold the lock
// of the list of erasures, or the restore could write old bytes after an erasure has passed.
type Job struct {
	segment.Set

	From    store.Location // the copy
	Execute bool           // apply the plan; otherwise no file is changed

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
	Refills          bool   // the records replace blank lines, which consumers may have skipped
	Index            bool   // the change rebuilds the index at Path
}

// Result is the plan or the outcome of a [Job].
type Result struct {
	Changes []Change
	Left    []string // a message for each run of records that is not restored
	Gaps    []string // like Left, for an accepted loss whose records the copy has, but may not be trusted with
	Again   bool     // the copy has some of the records in Left, which it can restore once their loss is accepted
	Begun   bool     // a file may have changed
}

// restorer holds what all segments share during one run of a Job.
type restorer struct {
	*Job
	Result
	ctx      context.Context
	meta     *segment.Meta // nil if partition.json is missing or damaged
	erasures *erasure.List
	source   *source
	signed   *signed // nil unless the log has a valid checkpoint

	files       []segment.Files // the segments that have a records file and are not trimmed
	namedBases  []uint64        // the bases that the log's file names and its durable watermark give, ascending
	settled     []uint64        // the bases of the segments that are intact or fully restored, whose temporary files are not needed
	done, total int64           // the bytes of the segments that are planned, and of all segments

	startGuessed bool // partition.json does not say where the log starts, so its first file does

	// restIntact caches whether the later segments have all their records. It is nil until a segment first asks.
	restIntact *bool
	searched   uint64 // the offset at which the last search for a record of both logs ended
}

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
	if r.startGuessed && r.source.start < base {
		r.Warn(fmt.Sprintf("the copy has records before offset %d; they are not restored, because only partition.json could show whether they were lost or trimmed", base))
	}
	r.signed, err = r.openSigned()
	for err == nil && base != noNext {
		base, err = r.restoreSegment(base)
	}
	if err == nil && r.Execute {
		err = r.RemoveTemps(func(base uint64) bool { return slices.Contains(r.settled, base) })
		if errors.Is(err, vfs.ErrLocked) {
			err = nil // A compression is running, and the next repair removes what remains.
		}
	}
	if len(r.Left) > 0 {
		// Any other loss at the end of the copy is among the records that are left.
		if end := r.source.log.CheckEnd(); errors.Is(end, segment.ErrNoIndex) {
			r.Warn(fmt.Sprintf("the last segment of the copy was not read: %v", end))
		} else if lines, _, err := r.source.log.Behind(); err == nil && lines > 0 {
			r.Warn("the copy has records after the end of its index; run 'jlq repair --execute' on the copy, and then restore again")
		}
	}
	r.warnOfReturned("the copy", r.source.unapplied)
	r.warnOfReturned("the audit history", r.signed.erasures())
	return r.Result, err
}

// warnOfReturned warns of restored records that are erased according to remembered, but not according to the log, which
// may have lost its list of erasures. witness says where remembered comes from. The records are not erased again,
// because the user may have undone that erasure.
func (r *restorer) warnOfReturned(witness string, remembered *erasure.List) {
	for _, c := range r.Changes {
		if c.Index {
			continue
		}
		returned := r.erasures.Unlisted(remembered.Within(c.Offset, c.Offset+c.Records))
		for _, span := range returned.Changed() {
			r.Warn(fmt.Sprintf("%s remembers an erasure of %s that the log does not list, so the old content returns; repeat it with 'jlq erase'",
				witness, human.RecordRange(span.From, span.To-span.From)))
		}
	}
}

// readLayout reads partition.json and lists the segments. It returns the base of the first one, which may be missing.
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
		r.startGuessed = true
	} else if meta.WrongStart(files) {
		meta.Start, r.startGuessed = files[0].Base, true
	}
	// No trim moves the start offset into a segment, but readers accept it there, so that segment is restored whole.
	meta.Start, err = r.roundDown(meta.Start)
	if err != nil {
		return 0, err
	}
	// A segment that begins before the start offset was trimmed. A start after the watermark's segment is not trusted.
	if meta.Start <= meta.Synced.Base {
		r.files = slices.DeleteFunc(r.files, func(f segment.Files) bool { return f.Base < meta.Start })
	}
	for _, f := range r.files {
		info, err := r.Stat(f.Pair)
		if err != nil {
			return 0, err
		}
		r.total += info.Size
	}
	names, err := r.FS.List(r.Local.Path)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if file := filename.Classify(name); file.HasBase && file.Base < meta.Synced.Base {
			r.namedBases = append(r.namedBases, file.Base)
		}
	}
	r.namedBases = append(slices.Compact(r.namedBases), meta.Synced.Base)
	if len(r.files) > 0 {
		return min(meta.Start, r.files[0].Base), nil
	}
	return meta.Start, nil
}

// roundDown returns the base of the segment that holds offset. If no segment does, it returns offset.
func (r *restorer) roundDown(offset uint64) (_ uint64, err error) {
	i, isBase := segment.FindBase(r.files, offset)
	if isBase || i == 0 {
		return offset, nil
	}
	before := &survey{restorer: r, pair: r.files[i-1].Pair}
	defer func() { err = errors.Join(err, before.close()) }()
	if err := before.open(); err != nil {
		return 0, err
	}
	count := before.clues.mostRecords()
	if before.clues.countsAgree() {
		count = before.clues.indexed // Any further lines were inserted.
	}
	if before.pair.Base+count <= offset {
		return offset, nil
	}
	return before.pair.Base, nil
}

// restoreSegment plans and restores the segment at base, and returns the base of the next one.
func (r *restorer) restoreSegment(base uint64) (next uint64, err error) {
	s := &survey{restorer: r, pair: r.Pair(base)}
	p := &planner{survey: s}
	defer func() { err = errors.Join(err, s.close(), p.spool.Close()) }()
	if err := s.open(); err != nil {
		return 0, err
	}
	next = s.nextBase
	switch {
	case s.overlaps:
		p.leave(0, s.records, fmt.Sprintf("segment %d begins among them, so nothing from there on was checked", next))
		next = noNext
	case s.twoForms:
		// Either file may be the intact one. The ordinary repair that follows a restore compares them.
	default:
		p.plan()
	}
	if p.incomplete && s.err == nil {
		p.dropUnsafe()
		r.Again = r.Again || p.copyHoldsLeft()
	}
	if s.err != nil {
		return 0, s.err
	}
	r.done += s.file.size
	// While damage may remain, a temporary file may hold the only copy of some records.
	if !p.incomplete && !s.twoForms {
		r.settled = append(r.settled, base)
	}
	p.reportLeft()
	return next, p.apply()
}

// openLog opens the damaged log for reading, as it is now.
func (r *restorer) openLog() (*reader.Log, error) { return openReader(r.FS, r.Local.Path, r.MaxLine) }
