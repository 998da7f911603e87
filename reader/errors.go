package reader

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

// ErrClosed is matched by the errors of reads after [Log.Close].
var ErrClosed = fs.ErrClosed

// ErrDiverged is matched by the error of a read that cannot continue, because the log no longer has what was read before.
// The log was deleted and created again, restored from an older backup, truncated or edited.
var ErrDiverged = position.ErrDiverged

// ErrErased is matched by the error of [Log.Get] for a record that was erased. The message says when and why.
// The error of [Record.Decode] for such a record matches it too.
var ErrErased = errors.New("the record was erased")

func (l *Log) errFilesChanging() error {
	return l.loc.Error("read", errors.New("the log's files keep changing during the read; try again"))
}

func (l *Log) errReplaced() error {
	return &fs.PathError{Op: "read", Path: l.path, Err: fmt.Errorf("%w; open the log again to read the new one", segment.ErrReplaced)}
}

// rangeError returns a RangeError with the current bounds, or the error of loading them.
func (l *Log) rangeError(offset uint64) error {
	start, next, err := l.Bounds(l.ctx)
	if err != nil && !isMissingSegment(err) {
		return err
	}
	return &segment.RangeError{Offset: offset, Start: start, Next: next}
}

// checkPastEnd takes an offset that was past the end of the log. It returns a RangeError, or the new
// end if the log has since grown to include the offset.
func (l *Log) checkPastEnd(offset uint64) (next uint64, err error) {
	err = l.rangeError(offset)
	if next, ok := offsetNowExists(err); ok {
		return next, nil
	}
	return 0, err
}

// offsetNowExists reports whether err is a range error for an offset that has since
// appeared, through an append or restored files, and returns the new end.
func offsetNowExists(err error) (next uint64, ok bool) {
	e, ok := errors.AsType[*segment.RangeError](err)
	if !ok || e.Offset < e.Start || e.Offset >= e.Next {
		return 0, false
	}
	return e.Next, true
}

func isMissingSegment(err error) bool {
	_, missing := errors.AsType[*segment.SegmentAwayError](err)
	return missing
}

// isIOError reports whether err is an I/O error rather than a problem with the data.
func isIOError(err error) bool {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return false
	}
	_, system := errors.AsType[*fs.PathError](err)
	return system
}

// onlyIOError returns err if it is an I/O error, and otherwise nil.
func onlyIOError(err error) error {
	if isIOError(err) {
		return err
	}
	return nil
}

// ignoreEOF treats the end of a file, which may have been truncated, as no error.
func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// mismatch returns ErrIndexMismatch with a reason.
func mismatch(format string, args ...any) error {
	return fmt.Errorf("%w: %s", segment.ErrIndexMismatch, fmt.Sprintf(format, args...))
}

// tooLarge returns the error for the record at offset and position start, which has more than limit bytes.
func tooLarge(path string, offset uint64, start, limit int64) error {
	if offset == UnknownOffset {
		return fmt.Errorf("%s: record at position %d: %w: more than %d bytes", path, start, jsonl.ErrTooLarge, limit)
	}
	if start < 0 { // A backend's record has no position, and a damaged index entry can be negative.
		return fmt.Errorf("%s: record at offset %d: %w: more than %d bytes", path, offset, jsonl.ErrTooLarge, limit)
	}
	return fmt.Errorf("%s: record at offset %d, position %d: %w: more than %d bytes", path, offset, start, jsonl.ErrTooLarge, limit)
}

// Notice is a problem that does not stop a read, such as a checksum mismatch. Its fields are:
//
//	Code          Code   // a string that 'jlq help warnings' lists, such as "checksum_mismatch"
//	Log           string // the path or URL of the partition or file
//	From          uint64 // the first offset that it concerns
//	To            uint64 // the offset after the last; equal to From if it concerns no particular records
//	AffectsResult bool   // the result may be wrong or incomplete
//	Err           error  // the description, which Unwrap returns
type Notice = notice.Notice

// notify passes a notice about this log to Options.Notify, or else to the logger.
func (l *Log) notify(n Notice) {
	n.Log = l.displayName()
	if n.Code == notice.MetadataDamaged {
		l.metaDamaged.Store(true)
	}
	if l.opts.Notify != nil {
		l.opts.Notify(&n)
	} else {
		l.logged.Warn(l.logger, &n)
	}
}

// displayName names the log in messages. A temporary copy has the name of its original.
func (l *Log) displayName() string { return cmp.Or(l.opts.name, l.loc.String()) }

// Notify reports a notice as if a read of l had raised it.
func (l *privateLog) Notify(n *Notice) { (*Log)(l).notify(*n) }
