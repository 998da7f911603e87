package integrity

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/seekable"
	"example.com/jlq/internal/storage/segment"
)

// tableError returns the damage of h's seek table, or nil.
func tableError(h *segment.Handle) *segment.CorruptError {
	if !h.IsCompressed || h.Frames != nil {
		return nil
	}
	_, err := h.Rec.ReadAt(nil, 0)
	return segment.Undecodable(err)
}

// badCompressed returns the path at which a damaged compressed file is kept. It must not
// match *.jsonl*, the pattern with which users read a log.
func badCompressed(p segment.Pair) string {
	return strings.TrimSuffix(p.Records, filename.RecordsExt) + filename.ZstdExt + filename.BadExt
}

// tableAdvice returns the advice for a damaged seek table. A stream decoder does not need the
// table, but may fail when it reaches it.
func tableAdvice(p segment.Pair) string {
	return fmt.Sprintf("%s, or extract them and then repair the log: mv %s %s && jlq cat --input lines < %[3]s > %s",
		segment.RestoreAdvice(filepath.Dir(p.Records)), human.ShellPath(p.Compressed()), human.ShellPath(badCompressed(p)), human.ShellPath(p.Records))
}

const resavedReason = "an editor or another program saved the file without a seek table at its end"

// resaved gives access to a compressed segment that lacks its seek table.
func (l *Log) resaved(ctx context.Context, p segment.Pair) segment.Resaved {
	return segment.Resaved{FS: l.FS, Pair: p, Step: func(int64) error { return context.Cause(ctx) }}
}

// planTable plans the repair of a compressed segment whose seek table has the damage e. It returns a handle that
// reads the segment as that repair would leave it. If there is no such repair, it marks p as unrepairable and returns nil.
func (r *repairer) planTable(p *plan, e *segment.CorruptError) (*segment.Handle, error) {
	if !seekable.LacksTable(e) {
		p.unrepairable = e.Err.Error() + "; " + tableAdvice(p.Pair)
		return nil, nil
	}
	saved, err := r.FS.Lstat(p.path)
	if err != nil {
		return nil, err
	} else if saved.Mode&fs.ModeSymlink != 0 {
		p.unrepairable = segment.ErrSymlink.Error()
		return nil, nil
	}
	h, err := r.resaved(r.ctx, p.Pair).Preview()
	if damage, ok := errors.AsType[*seekable.DamageError](err); ok {
		p.unrepairable = damage.Error() + "; " + tableAdvice(p.Pair)
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	p.resaved, p.info, p.end = &saved, h.RecInfo, h.RecInfo.Size
	return h, nil
}

// damagedFrames reports every part of h that cannot be decoded. first is the damage that
// stopped the classifier.
func (v *verifier) damagedFrames(h *segment.Handle, first *segment.CorruptError) error {
	advice := v.restoreOrRepair()
	if h.Frames == nil {
		advice = Advice{Repair: tableAdvice(h.Pair)}
	}
	if seekable.LacksTable(first) {
		switch err := v.resaved(v.ctx, h.Pair).Check(); {
		case err == nil:
			first.Err, advice = errors.New(resavedReason), v.repairAdvice().after("repair makes it readable again")
		case errors.As(err, new(*seekable.DamageError)):
			first.Err = err
		case !errors.Is(err, fs.ErrNotExist): // otherwise it was removed meanwhile
			return err
		}
	}
	rec := segment.Stepped(h.Rec, func(int64) error { return context.Cause(v.ctx) })
	for e := first; !v.stopped; {
		v.report(Problem{Kind: kindChecksum, Path: e.Path, Offset: e.Offset, Records: e.Records, Position: e.Position, Length: e.End - e.Position,
			Reason: e.Err.Error(), Advice: advice})
		_, err := io.Copy(io.Discard, io.NewSectionReader(rec, e.End, h.RecInfo.Size-e.End))
		if e = segment.Undecodable(err); e == nil {
			return err
		}
	}
	return nil
}

// compareCopies returns a problem if the uncompressed segment h also has a compressed file with other content. jlq
// ignores that file, but zstdcat does not. stale is set if the uncompressed file holds only the beginning of the
// intact compressed one, as when a backup has kept it from the time when the segment was active.
func (ly *layout) compareCopies(ctx context.Context, h *segment.Handle) (_ *Problem, stale bool, _ error) {
	if i, ok := segment.FindBase(ly.files, h.Base); !ok || !ly.files[i].HasCompressed || h.IsCompressed {
		return nil, false, nil
	}
	z, err := ly.OpenCompressed(h.Pair)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil // The file was removed since the listing, because a compression or decompression has finished.
	} else if err != nil {
		return nil, false, err
	}
	defer z.Close() // it was only read
	if e := tableError(z); e != nil && seekable.LacksTable(e) {
		// The user has compressed a copy. That is harmless, unless it could be mistaken for signed records.
		signed := ly.Observer != nil || ly.meta != nil && ly.meta.Audit
		return &Problem{Kind: kindSegment, Path: z.Path(), Offset: h.Base, Note: !signed,
			Reason: filepath.Base(z.Path()) + " has no seek table, so jlq does not read or check it; move it out of the directory"}, false, nil
	}
	size := z.RecInfo.Size
	same := z.Frames != nil && h.RecInfo.Size <= size
	a, b := make([]byte, blockBytes), make([]byte, blockBytes)
	for at := int64(0); same && at < size; at += blockBytes {
		n := min(blockBytes, size-at)
		plain := a[:min(n, max(h.RecInfo.Size-at, 0))]
		_, plainErr := io.ReadFull(io.NewSectionReader(h.Rec, at, n), plain)
		_, err := z.Rec.ReadAt(b[:n], at)
		if err = cmp.Or(context.Cause(ctx), plainErr, err); err != nil && segment.Undecodable(err) == nil {
			return nil, false, readError(h.Records, err)
		}
		same = err == nil && bytes.HasPrefix(b[:n], plain)
	}
	if same && h.RecInfo.Size == size {
		return nil, false, nil
	} else if same {
		return &Problem{Kind: kindSegment, Path: h.Records, Offset: h.Base, Position: h.RecInfo.Size, Length: size - h.RecInfo.Size,
			Reason: stalePlainReason(h.Pair), Advice: ly.repairAdvice()}, true, nil
	}
	return &Problem{Kind: kindSegment, Path: z.Path(), Offset: h.Base, Reason: fmt.Sprintf(
		"%s differs from %s, which jlq reads; move the wrong one out of the directory", filepath.Base(z.Path()), filepath.Base(h.Records))}, false, nil
}

func stalePlainReason(p segment.Pair) string {
	return "the file holds only the beginning of " + filepath.Base(p.Compressed()) + ", and hides it from readers"
}

// removeStalePlain removes a plain file that the compressed one supersedes.
func (r *repairer) removeStalePlain(p *plan) error {
	if err := r.locks.Take(r.FS, p.Records); err != nil {
		return err
	}
	// The program that made the copy may not have synced the compressed file.
	z, err := r.FS.Open(p.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(z.Sync(), z.Close(), r.FS.SyncDir(r.Local.Path)); err != nil {
		return err
	}
	if now, err := r.FS.Stat(p.Records); err != nil {
		return err
	} else if !now.Same(*p.stalePlain) || now.Size != p.stalePlain.Size {
		return &fs.PathError{Op: "repair", Path: p.Records, Err: segment.ErrForeignWrite}
	}
	if err := r.FS.Remove(p.Records); err != nil {
		return err
	}
	return r.FS.SyncDir(r.Local.Path)
}

// applyCompressed is apply for a compressed segment. If the records must change, it
// decompresses the segment first:
//
//	interrupted step             what the next repair finds
//	sync the compressed file     both files, unchanged
//	remove a stale plain file    the same, or only the compressed file
//	restore the seek table       the same content, with or without it; see [segment.Resaved.Restore]
//	write the plain file         the compressed file, unchanged
//	rename the compressed file   both files; it stops if they differ, and either can be moved away
//	apply                        a plain segment with holes
func (r *repairer) applyCompressed(p *plan) error {
	if p.stalePlain != nil {
		if err := r.removeStalePlain(p); err != nil {
			return err
		}
	}
	if p.resaved != nil {
		if err := r.resaved(r.ctx, p.Pair).Restore(*p.resaved, &r.locks); err != nil {
			return err
		}
	}
	h, err := r.Open(p.Pair)
	if err != nil {
		return err
	}
	if p.resaved != nil {
		if !r.locks.Holds(h.RecInfo) {
			return errors.Join(&fs.PathError{Op: "repair", Path: p.path, Err: segment.ErrReplaced}, h.Close())
		}
		p.info, p.tableRestored = h.RecInfo, true
	}
	if !p.changesRecords() {
		return errors.Join(r.writeSidecars(p, h.Rec), h.Close())
	}
	if err = p.unchanged(h.Rec, p.info.Size); err == nil {
		err = vfs.Replace(vfs.Like(r.FS, p.path), p.Records, r.Perm, func(w io.Writer) error {
			_, err := io.Copy(w, io.NewSectionReader(segment.Stepped(segment.Salvaged{Blob: h.Rec}, r.step), 0, p.info.Size))
			return err
		})
	}
	if err := errors.Join(err, h.Close()); err != nil {
		return err
	}
	if err := r.locks.Take(r.FS, p.Records); err != nil {
		return err
	}
	kept, err := r.keepBad(p.path, badCompressed(p.Pair))
	if err != nil {
		return err
	}
	r.Warn(fmt.Sprintf("decompressed segment %d to repair it; the original is kept as %s", p.Base, kept))
	p.path = p.Records
	p.info, err = r.Stat(p.Pair)
	if err != nil {
		return err
	}
	return r.apply(p)
}
