package mirrorfile

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"strconv"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/reader"
)

// Role says whether a log is a mirror's destination. A restored log is one until another program appends to it.
type Role int

// Values of [Role].
const (
	Original     Role = iota // no mirror has written the log, or another program has appended since
	PossibleCopy             // a mirror has written the log, but it is unknown whether another program has since
	Copy                     // a mirror has written the log last
)

// Role returns the role of the log at paths, whose ledger is l.
func (l *Ledger) Role(paths offsets.Paths) Role {
	switch last := LastWriter(paths); {
	case last == MirrorWriter:
		return Copy
	case last == OtherWriter:
		return Original
	case l.Next != nil:
		grown, err := HasGrown(context.Background(), paths.Dir, *l.Next)
		if err != nil {
			return PossibleCopy
		}
		if grown {
			return Original
		}
		return Copy
	case len(l.Copied) > 0, l.Limits.Checked != Place{}, len(l.Limits.Own) > 0:
		return PossibleCopy
	}
	return Original
}

// HasGrown reports whether the next offsets of all partitions of the log at loc add up to more than next.
func HasGrown(ctx context.Context, loc store.Location, next uint64) (bool, error) {
	_, err := loc.Join(filename.Topic).Stat()
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return false, err
	}
	parts := []store.Location{loc}
	if err == nil || topicfile.IsCopy(loc) {
		m, err := topicfile.Read(loc)
		if err != nil {
			return false, err
		}
		parts = nil
		for _, i := range m.All() {
			parts = append(parts, loc.Join(strconv.Itoa(i)))
		}
	}
	var sum uint64
	for _, part := range parts {
		// The caller opens the same logs later, and gives their warnings then.
		log, err := reader.Open(part.Path(), &reader.Options{FS: part.FS(), MaxRecordBytes: math.MaxInt32, Logger: notice.NoLogger})
		if err != nil {
			return false, err
		}
		_, end, err := log.Bounds(ctx)
		err = errors.Join(err, log.Close())
		sum += end
		if err != nil || sum > next {
			return sum > next, err
		}
	}
	return false, nil
}

// Destination is a log that is or may be a mirror's copy. The zero value stands for an original.
type Destination struct {
	role   Role
	paths  offsets.Paths
	ledger Ledger
	here   Place
}

// Find reads what a mirror has left in the log at loc.
func Find(loc store.Location) (d Destination, err error) {
	d.paths, err = offsets.Locate(loc)
	if err != nil || LastWriter(d.paths) == OtherWriter { // The ledger of an original need not be readable.
		return Destination{}, err
	}
	d.ledger, err = Read(d.paths)
	if err == nil {
		d.here, err = PlaceOf(d.paths.Dir)
	}
	if err != nil {
		return Destination{}, err
	}
	d.role = d.ledger.Role(d.paths)
	return d, nil
}

// FindBackup is like [Find], but finds only a log that is or may still be a backup. It is cheap for any other log.
func FindBackup(loc store.Location) (d Destination, found bool, err error) {
	paths, err := offsets.Locate(loc)
	if err != nil && loc.Can(store.Segments) && !errors.Is(err, syscall.EIO) {
		return Destination{}, false, nil // A partition must remain writable if its topic.json is damaged.
	} else if err != nil {
		return Destination{}, false, err
	}
	// After any other error, Find decides whether the ledger matters.
	if ledger, err := Read(paths); err == nil && !ledger.Backup || errors.Is(err, syscall.EIO) {
		return Destination{}, false, err
	}
	d, err = Find(loc)
	return d, d.role != Original && d.ledger.Backup, err
}

// Dir returns the log, or its topic if it has one.
func (d Destination) Dir() store.Location { return d.paths.Dir }

// Partitions returns the log, or all partitions of its topic.
func (d Destination) Partitions() []store.Location { return partitions(d.paths) }

// IsBackup reports whether the log is known to be a backup, and not a restored or migrated log that awaits its consumers.
func (d Destination) IsBackup() bool { return d.role == Copy && d.ledger.Backup }
