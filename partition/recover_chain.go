package partition

import (
	"fmt"
	"io/fs"
	"path/filepath"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/segment"
)

// chain selects from the slice found the segments that recovery must check: the one that partition.json names, and any
// later ones. Earlier segments are sealed and are not read. For a new log, it returns the segment to create. meta is the
// content of partition.json, or nil if that is missing.
func (o *fileOwner) chain(meta *segment.Meta, found []segment.Files) ([]segment.Files, error) {
	if len(found) == 0 && (meta == nil || meta.Synced == segment.Boundary{} && meta.Start == 0) {
		// The log is new, or its files never reached the disk.
		if first := o.opts.mirror.first; first > 0 && meta == nil {
			// The log is a new mirror (a copy of another log), so its first segment starts at the first offset of the
			// original. If partition.json already exists, the log starts at 0 instead, to agree with the start offset
			// in that file.
			return []segment.Files{{Pair: o.segments().Pair(first)}}, o.refuseForeign(nil)
		}
		return []segment.Files{{Pair: o.segments().Pair(0)}}, o.refuseForeign(meta)
	}
	from, err := o.chainFrom(meta, found)
	if err != nil {
		return nil, err
	}
	// A compressed segment is sealed, even if partition.json is lost or out of date.
	inMeta := meta != nil
	for i := from; i < len(found); i++ {
		if found[i].HasCompressed && !found[i].HasPlain {
			from, inMeta = i+1, false
		}
	}
	if from == len(found) {
		last := found[from-1]
		return nil, &segment.CorruptError{Path: last.Compressed(), Offset: last.Base, Err: fmt.Errorf(
			"the last segment is compressed; restore any later segments, or run: jlq compress --undo %s", human.ShellPath(filepath.Dir(last.Records)))}
	}
	return found[from:], o.checkOverlap(found[:from], found[from].Base, inMeta)
}

// chainFrom returns the index, in the slice found, of the segment that partition.json names. If meta is nil because that
// file is missing, it returns the index of the last segment that has records.
func (o *fileOwner) chainFrom(meta *segment.Meta, found []segment.Files) (int, error) {
	if meta == nil {
		// Segments after the last one with records can only be left over from an interrupted roll.
		for i := len(found) - 1; i > 0; i-- {
			if !found[i].HasRecords {
				continue
			}
			if info, err := o.segments().Stat(found[i].Pair); err != nil || info.Size > 0 {
				return i, err
			}
		}
		return 0, nil
	}
	if meta.Start > meta.Synced.Base && (len(found) == 0 || found[len(found)-1].Base < meta.Start) {
		// The segment at meta.Start is missing. Appending to an earlier one is no remedy, because readers ignore
		// offsets below meta.Start.
		return 0, o.missingSegment(meta.Start)
	}
	// A segment's files are durable before partition.json names it, so a missing one
	// was moved or lost.
	from, ok := segment.FindBase(found, meta.Synced.Base)
	if ok {
		return from, nil
	}
	if err := o.checkOverlap(found[:from], meta.Synced.Base, true); err != nil {
		return 0, err // An earlier segment overlaps the missing one, and that is the more useful error.
	}
	return 0, o.missingSegment(meta.Synced.Base)
}

// checkOverlap returns an error if the segment at base begins before the last of the sealed segments ends, because offsets
// would be assigned twice. A gap between them is an error too, unless inMeta is set, which means that partition.json names
// the segment at base.
func (o *fileOwner) checkOverlap(sealed []segment.Files, base uint64, inMeta bool) error {
	for len(sealed) > 0 && !sealed[len(sealed)-1].HasRecords {
		sealed = sealed[:len(sealed)-1]
	}
	if len(sealed) == 0 || !sealed[len(sealed)-1].HasIndex {
		return nil
	}
	before := sealed[len(sealed)-1]
	info, err := o.segments().StatIndex(before.Pair)
	if err != nil {
		return ignoreMissing(err) // the segment may have just been moved
	}
	next := before.Base + index.Count(info.Size)
	if next > base {
		return segment.BaseMismatch(o.segments().Pair(base), next)
	}
	if next == base || inMeta {
		return nil
	}
	// The index ends before base. That proves a gap only if the index covers its whole records
	// file.
	h, err := o.segments().Open(before.Pair)
	if err != nil {
		return err
	}
	defer h.Close() // closing a read-only file cannot lose data
	end, err := index.Entry(h.Idx, next-before.Base)
	if next > before.Base && (err != nil || end < h.RecInfo.Size) {
		return nil // the index is incomplete, so trust the next segment's name
	}
	return o.missingSegment(next)
}

// lockRecords locks the last two existing records files among the segments in chain. After an interrupted roll, either may
// become the active segment.
func (o *fileOwner) lockRecords(chain []segment.Files) error {
	locked := 0
	for i := len(chain) - 1; i >= 0 && locked < 2; i-- {
		if !chain[i].HasRecords {
			continue
		}
		if err := o.locks.Take(o.opts.FS, chain[i].Records); err != nil {
			return err
		}
		locked++
	}
	return nil
}

// lockActive unlocks the records files of all segments in chain except the active one, a. It locks the active segment's
// records file if recovery has just created it, and checks that the locked file is the one that the segment has open.
func (o *fileOwner) lockActive(chain []segment.Files, a *segment.Active) error {
	created := true
	for _, f := range chain {
		if f.Base == a.Base {
			created = !f.HasRecords
			continue
		}
		if err := o.locks.Unlock(f.Records); err != nil {
			return err
		}
	}
	if created {
		if err := o.locks.Take(o.opts.FS, a.Records); err != nil {
			return err
		}
	}
	return a.LockedBy(&o.locks)
}

// refuseForeign returns an error if a directory without segments must not become a new partition.
// That is so if it holds unrelated files, as after a mistyped path, if it is a topic that lost its
// topic.json, or if it is a topic's partition that lost its files. A directory with a
// partition.json, given as meta, is always accepted.
func (o *fileOwner) refuseForeign(meta *segment.Meta) error {
	if meta != nil {
		return nil
	}
	if err := segment.CheckTopicLost(o.opts.FS, o.local.Path); err != nil {
		return err
	}
	names, err := o.opts.FS.List(o.local.Path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if filename.Classify(name).BeforePartition() {
			continue
		}
		return &fs.PathError{Op: "append", Path: o.local.Path,
			Err: fmt.Errorf("%w: the directory holds other files (%s); use an empty or new directory", ErrNotLog, name)}
	}
	return o.refuseLost(o.created)
}
