package deadletter

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"syscall"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Erasure selects what to erase in the dead letters of one partition.
type Erasure struct {
	// Source holds the erasures of the partition that the records came from. A dry run includes the planned ones.
	Source *erasure.List
	// Where, if set, selects further dead letters by their record, which the partition may no longer have.
	Where func(offset uint64, record []byte) bool
	// Text, if set, returns the bytes to mask in a JSON value. The offsets of the masks are ignored.
	Text func(value []byte) []erasure.Mask
	// Visit, if set, receives each dead letter that Erase looks up in Source. dir is the dead-letter partition, and
	// number is the offset of the dead letter there.
	Visit func(dir string, number uint64, l *Letter)

	Time    time.Time // zero means now
	Reason  string
	Execute bool // otherwise the dead letters are only counted

	AllowNetwork bool         // the dead letters may be on a network file system
	Logger       *slog.Logger // receives warnings; may be nil
}

// Count is the outcome of an [Erasure].
type Count struct {
	Erased uint64 // dead letters that become blank lines
	Masked uint64 // dead letters in which some bytes become asterisks
}

// Erase erases or masks the copies of records that all groups keep as dead letters of the local partition at loc. It
// continues with the other groups after an error. It may be repeated, and then finishes an interrupted call.
//
// The caller must list the erasure in the partition itself first. From then on, running members keep the listed bytes
// out of new dead letters.
func Erase(ctx context.Context, loc store.Location, what Erasure) (count Count, err error) {
	paths, err := offsets.Locate(loc)
	if err != nil {
		return count, err
	}
	if paths.Partition < 0 {
		return count, loc.Error("erase", errors.New("dead letters are erased for one partition of a topic at a time"))
	}
	names, err := paths.Dead.List()
	if errors.Is(err, fs.ErrNotExist) {
		return count, nil
	} else if err != nil {
		return count, err
	}
	e := eraser{Erasure: what}
	logger := cmp.Or(what.Logger, notice.NoLogger)
	log, err := reader.Open(loc.Path(), &reader.Options{WholeLines: true, OnMismatch: reader.MismatchIgnore, Logger: logger, FS: loc.FS()})
	if err != nil {
		return count, err
	}
	e.log, err = private.Of(log).ID(ctx)
	if err := errors.Join(err, log.Close()); err != nil {
		return count, err
	}
	e.opts = partition.Options{
		MaxRecordBytes: MaxBytes, OnMismatch: reader.MismatchIgnore, AllowNetwork: e.AllowNetwork, FS: loc.FS(), Logger: logger,
	}
	for _, name := range names {
		dir := paths.DeadDir(name, paths.Partition)
		if _, err := dir.Stat(); offsets.CheckName(name) != nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			continue
		}
		failed := e.eraseIn(ctx, dir, &count)
		if errors.Is(failed, partition.ErrLocked) {
			failed = fmt.Errorf("%w; stop the consumers of that group, and repeat the command", failed)
		}
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("cannot erase in the dead letters of group %s: %w", name, failed))
		}
	}
	return count, err
}

// eraser applies one erasure to dead-letter partitions.
type eraser struct {
	Erasure
	log  position.ID       // the ID of the partition that the records came from
	opts partition.Options // for the dead-letter partitions
}

// eraseIn erases in the dead-letter partition at dir, and adds to count.
func (e *eraser) eraseIn(ctx context.Context, dir store.Location, count *Count) (err error) {
	if e.Execute {
		if err := e.recover(ctx, dir); err != nil {
			return err
		}
	}
	// During the first pass, a member may deliver a dead letter again and store a new copy of it. The second pass
	// finds that copy. Members do not copy a dead letter once it is listed.
	from := uint64(partition.Earliest)
	for range 2 {
		entry := erasure.Entry{Time: cmp.Or(e.Time, time.Now().UTC()), Reason: e.Reason}
		unread := e.scan(ctx, dir, &from, &entry)
		err = errors.Join(err, unread)
		if e.Execute && !entry.Empty() {
			if _, failed := private.Of(&e.opts).Erase(ctx, dir.Path(), entry); failed != nil {
				return errors.Join(err, failed)
			}
		}
		erased := erasure.Count(entry.Records)
		count.Erased += erased
		count.Masked += erasure.Count(entry.Changed()) - erased
		if !e.Execute || entry.Empty() || unread != nil {
			break
		}
	}
	return err
}

// recover makes the dead letters visible whose index entries a power loss has removed, and finishes an interrupted
// erasure.
func (e *eraser) recover(ctx context.Context, dir store.Location) error {
	opts, err := private.Of(&e.opts).Inherit(dir.Path())
	if err != nil {
		return err
	}
	opts.Shared, opts.NoCreate, opts.LockWait = true, true, time.Second
	p, err := partition.Open(dir.Path(), &opts)
	if err == nil {
		err = p.Close()
	}
	// A writer that keeps the lock has done the recovery itself.
	if err != nil && !errors.Is(err, partition.ErrLocked) && !None(err) {
		return err
	}
	list, err := erasure.Load(dir)
	if err == nil && list.Pending() != nil {
		_, err = private.Of(&e.opts).Erase(ctx, dir.Path())
	}
	return err
}

// scan adds the changes for the dead letters from the offset *from on to entry, and advances *from. It reads past a
// dead letter that it cannot judge, and returns the error for the first one.
func (e *eraser) scan(ctx context.Context, dir store.Location, from *uint64, entry *erasure.Entry) (err error) {
	p, err := partition.OpenReader(dir.Path(), &e.opts)
	if None(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	var unread error
	for rec, err := range p.Records(*from) {
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return errors.Join(unread, err)
		}
		*from = rec.Offset + 1
		if jsonl.IsBlank(rec.Data) {
			continue
		}
		masked, whole, err := e.change(dir, rec)
		switch {
		case err != nil && unread == nil:
			unread = fmt.Errorf("dead letter %d: %w; to erase it, run 'jlq erase --execute %s %d'", rec.Offset, err, human.ShellPath(dir.Path()), rec.Offset)
		case err != nil:
		case whole:
			entry.Add(rec.Offset)
		case masked != nil:
			entry.Masks = appendMasks(entry.Masks, rec.Offset, rec.Data, masked)
		}
	}
	return unread
}

// change reports whether the dead letter in rec must be erased whole. Otherwise it may return a masked copy of its line.
func (e *eraser) change(dir store.Location, rec reader.Record) (masked []byte, whole bool, err error) {
	var l Letter
	if err := rec.Decode(&l); err != nil {
		return nil, false, err
	}
	var source *erasure.List
	if l.Lost == 0 && position.ID(l.LogID).MayBe(e.log) {
		source = e.Source
		if e.Visit != nil {
			e.Visit(dir.Path(), rec.Offset, &l)
		}
	}
	if source.Erased(l.Offset) {
		return nil, true, nil
	}
	if e.Where != nil && l.Data() != nil && e.Where(l.Offset, l.Data()) {
		return nil, true, nil
	}
	if e.Text == nil && !source.Changes(l.Offset, l.Offset+1) {
		return nil, false, nil
	}

	masked = bytes.Clone(rec.Data)
	record := bytes.Clone(l.RecordB64)
	if l.Record != nil {
		// The record is the last member. Its masks count the white space around it, which l.Record lacks.
		_, record, _ = bytes.Cut(masked, []byte(`"record":`))
		record = bytes.TrimSuffix(record, []byte("}"))
	}
	_, reason, _ := bytes.Cut(masked, []byte(`"error":`))
	if !bytes.HasPrefix(reason, []byte(`"`)) || l.Record != nil && !bytes.Equal(bytes.TrimSpace(record), l.Record) {
		return nil, false, errors.New("its members are not in the form that a consumer writes")
	}
	reason = reason[:jsonl.SkipString(reason, 0)]

	// The error often quotes the record. All of it is masked if the text cannot be found there, because it is unknown
	// or because the error may quote its escapes.
	escaped := e.maskText(record)
	e.maskText(reason)
	before := bytes.Clone(record)
	source.Apply(l.Offset, record)
	unknown := !bytes.Equal(before, record) || e.Text == nil && l.Left
	if escaped || unknown {
		erasure.Fill(reason[1:len(reason)-1], erasure.Asterisk)
	}
	// Base64 has no asterisk. The masks of the source can also break a record from before a restore.
	whole = l.Record == nil && !bytes.Equal(record, l.RecordB64) || unknown && jsonl.CheckStrict(masked, -1) != nil
	return masked, whole, nil
}

// maskText overwrites the text in a JSON value, and reports whether an occurrence had an escape.
func (e *eraser) maskText(value []byte) (escaped bool) {
	if e.Text == nil || len(value) == 0 {
		return false
	}
	for _, m := range e.Text(value) {
		escaped = escaped || bytes.IndexByte(value[m.Start:m.End], '\\') >= 0
		erasure.Fill(value[m.Start:m.End], erasure.Asterisk)
	}
	return escaped
}

// appendMasks appends the masks that turn line, the record at offset, into masked. Each covers a whole run of
// asterisks, so that the list does not reveal where the text had some.
func appendMasks(masks []erasure.Mask, offset uint64, line, masked []byte) []erasure.Mask {
	for start := 0; start < len(masked); start++ {
		end := start
		for end < len(masked) && masked[end] == erasure.Asterisk {
			end++
		}
		if !bytes.Equal(line[start:end], masked[start:end]) {
			masks = append(masks, erasure.Mask{Offset: offset, Start: start, End: end})
		}
		start = end
	}
	return masks
}
