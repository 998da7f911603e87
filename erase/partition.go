package erase

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// part is the state of a job in one partition.
type part struct {
	*job
	Partition
	ranges []query.Range // those of the selection that concern this partition
	entry  erasure.Entry // what search has found

	already erasure.Entry // the selected offsets that were erased before
	trimmed trimmed
}

func (p *part) location() store.Location { return store.Local(p.fs, p.Path) }

func (j *job) writerOptions(key *partition.SigningKey) *partition.Options {
	opts := &partition.Options{SigningKey: key, AllowNetwork: j.AllowNetwork, Logger: j.Logger, Progress: j.Progress, FS: j.fs}
	if j.IgnoreWarnings {
		private.Of(opts).SetSignsBackup()
	}
	return opts
}

// read opens the partition in dir for the duration of use. Damage is an error and no record is too large, because a
// record that is skipped may be the one to erase.
func (j *job) read(dir string, use func(*reader.Log) error) error {
	opts := reader.Options{MaxRecordBytes: -1, OnMismatch: reader.MismatchFail, Logger: j.Logger, FS: j.fs}
	private.Of(&opts).ShowUnerased()
	if j.Execute { // A dry run does not recover the log, so it reads the lines that recovery will keep.
		private.Of(&opts).AsStored()
	}
	log, err := reader.Open(dir, &opts)
	if err != nil {
		return err
	}
	err = use(log)
	if closeErr := log.Close(); err == nil {
		err = closeErr
	}
	return err
}

// prepare checks that the partition allows the erasure, and finishes what a crash has left undone.
func (p *part) prepare(ctx context.Context) error {
	err := p.read(p.Path, func(log *reader.Log) error {
		for _, s := range log.Info().Segments {
			p.size += s.Bytes
		}
		return private.Of(log).CheckUnindexed() // A dry run without those lines would name the wrong records.
	})
	if err != nil {
		return err
	}
	err = merkle.CheckSigner(p.fs, p.Path, p.SigningKey)
	switch unsigned := errors.Is(err, partition.ErrNotAudit); {
	case unsigned && p.SigningKey == nil:
	case !unsigned && p.Text != "":
		return fmt.Errorf("%s: a text cannot be masked in an audit log, because a verifier cannot check a partial change; erase the whole records, by offset or with a filter", p.Path)
	case errors.Is(err, partition.ErrNoKey) && !p.Execute:
	case err != nil:
		return err
	}

	if err := private.Of(p.writerOptions(nil)).MayErase(p.location()); err != nil && p.Execute {
		return err // before any quarantine file changes
	}

	list, err := erasure.Load(p.location())
	if err != nil {
		return err
	}
	if p.Text != "" && slices.ContainsFunc(list.Entries(), func(e erasure.Entry) bool { return mentions(e.Reason, p.Text) }) {
		path := p.location().Join(filename.Erasures).Path()
		p.miss(KindReason, path)
		p.keepers = append(p.keepers, path)
	}
	p.Resumed = list.Pending() != nil
	if err := p.recoverTail(p.Path, p.SigningKey); err != nil {
		return err
	}
	if p.Resumed && p.Execute { // the search must not see half-erased records
		_, err = private.Of(p.writerOptions(p.SigningKey)).Erase(ctx, p.Path)
	}
	return err
}

// recoverTail opens the partition in dir as a writer if it has bytes after its last record. Those of a crashed writer
// would otherwise become records or a quarantine file after the search.
func (j *job) recoverTail(dir string, key *partition.SigningKey) error {
	extra := false
	err := j.read(dir, func(log *reader.Log) error {
		if !j.Execute {
			lines, _, err := log.Behind()
			if lines > 0 {
				j.miss(KindUnindexedLines, dir)
			}
			return err
		}
		segments := log.Info().Segments
		if len(segments) == 0 {
			return nil
		}
		last := segments[len(segments)-1]
		extra = last.Bytes > 0
		if last.Count > 0 {
			// If the last record is damaged, the writer repairs that or reports it.
			_, position, length, err := log.Locate(last.Base + last.Count - 1)
			extra = err != nil || last.Bytes > position+int64(length)+1
		}
		return nil
	})
	if err != nil || !extra {
		return err
	}
	w, err := private.Of(j.writerOptions(key)).Reopen(dir)
	if errors.Is(err, partition.ErrLocked) {
		return nil // a running writer is appending those bytes
	} else if err != nil {
		return err
	}
	return w.Close()
}

// apply carries out what search has found. The order lets a repeated call finish the work:
//
//	a crash before this step        leaves
//	1 scrub the quarantine files    everything; some of those files may be scrubbed
//	2 erase in the segments         records without copies in quarantine; package erasure has the steps
//	3 erase in the dead letters     dead letters of records that are listed as erased
//
// Step 1 recognizes a copy by the record's content, which step 2 destroys. Step 3 runs even if nothing was selected.
func (p *part) apply(ctx context.Context) error {
	selected := erasure.NewList(p.entry)
	p.Remaining = offsetsOf(p.entry.Changed())
	if err := p.scrubFiles(ctx); err != nil {
		return err
	}
	if p.Execute {
		if err := p.findKeepers(ctx); err != nil {
			return err
		}
	}

	done, failed := p.entry, error(nil)
	if p.Execute {
		var listed []erasure.Entry
		listed, failed = private.Of(p.writerOptions(p.SigningKey)).Erase(ctx, p.Path, selected.Entries()...)
		if failed != nil && !errors.Is(failed, partition.ErrLocked) {
			return failed
		}
		done = erasure.NewList(listed...).Within(0, math.MaxUint64)
	}
	changed, rest := done.Changed(), p.entry
	if len(changed) > 0 {
		rest = rest.Within(changed[len(changed)-1].To, math.MaxUint64)
	}
	p.Remaining, p.Occurrences = offsetsOf(rest.Changed()), len(done.Masks)
	if p.Text != "" {
		p.Masked = offsetsOf(changed)
	} else {
		p.Erased = offsetsOf(changed)
	}
	return errors.Join(failed, p.eraseLetters(ctx))
}

// eraseLetters erases the dead letters of listed records, and those that the selection names. The partition may no
// longer have the records of the latter.
func (p *part) eraseLetters(ctx context.Context) error {
	list, err := erasure.Load(p.location())
	if err != nil {
		return err
	}
	entries := append(list.Entries(), erasure.Entry{Records: p.trimmed.offsets})
	if !p.Execute {
		entries = append(entries, p.entry)
	}
	list = erasure.NewList(entries...)
	missed := false
	letters := deadletter.Erasure{Source: list, Time: p.time, Reason: p.Reason, Execute: p.Execute, AllowNetwork: p.AllowNetwork, Logger: p.Logger}
	if p.Where != nil {
		letters.Where = func(_ uint64, record []byte) bool {
			match, err := private.Of(p.Where).Compiled().Match(record)
			missed = missed || err != nil && !jsonl.IsBlank(record)
			return match && err == nil
		}
	} else {
		letters.Where = func(offset uint64, record []byte) bool {
			if offset >= p.trimmed.start {
				return false
			}
			selected, certain := p.trimmed.byTime(record)
			if !certain {
				p.miss(KindDeadLetters, p.paths.Dead.Path())
			}
			return selected
		}
	}
	if p.Text != "" {
		letters.Text = func(value []byte) []erasure.Mask {
			masks, outside := findText(value, []byte(p.Text))
			missed = missed || outside
			return masks
		}
	}
	count, err := deadletter.Erase(ctx, p.location(), letters)
	p.DeadLetters += count.Erased + count.Masked
	if missed {
		p.incomplete = true
		p.miss(KindDeadLetters, p.paths.Dead.Path())
	}
	return err
}
