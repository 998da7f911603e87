package store

import "context"

// Archive is the [Log] of a backend with [Archival]. Its Append, Trim and Skip fail with [ErrReadOnly].
// If an object is missing, short or changed, a read fails with a [*Damage].
type Archive interface {
	Log
	// Lines returns at least one line from offset from on, and none from offset to on. from must
	// be in the log. The caller must not modify the lines. It intends to read all records below to,
	// so later ones are fetched in the background.
	Lines(ctx context.Context, from, to uint64) ([]byte, error)
	// Hashes fills dst with consecutive stored hashes of a tile level of an audit log, from
	// number index on. It is a merkle.HashSource, for a read of any length.
	Hashes(ctx context.Context, level int, index int64, dst []byte) error
	// Verify reads every object whole. In the order of offsets, it passes the records that can be
	// read to lines, and each finding to report. The lines are valid until that call returns, and
	// an error of the call ends Verify. Verify covers at least the records of any earlier State.
	Verify(ctx context.Context, lines func(first uint64, lines []byte) error, report func(*Damage)) error
}

// Damage describes an object of an [Archive] that is not as it was stored. An outage or a denial is never Damage.
type Damage struct {
	Path            string // the URL of the object
	Offset, Records uint64 // the records that it affects, if any
	Reason          string
	Note            bool // it is no fault, such as an object of an unfinished copy; only from Verify
}

// Error implements error.
func (d *Damage) Error() string { return d.Path + ": " + d.Reason }

// OpenArchive is [Location.OpenLog] for a backend with [Archival].
func (l Location) OpenArchive(ctx context.Context) (Archive, error) {
	log, err := l.OpenLog(ctx)
	if err != nil {
		return nil, err
	}
	archive, ok := log.(Archive)
	if !ok {
		return nil, l.Error("open", ErrNeedsFiles)
	}
	return archive, nil
}
