package reader

import (
	"cmp"

	"example.com/jlq/internal/base/notice"
)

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
func (l *Log) displayName() string { return cmp.Or(l.opts.name, l.opts.Name, l.loc.String()) }

// Notify reports a notice as if a read of l had raised it.
func (l *privateLog) Notify(n *Notice) { (*Log)(l).notify(*n) }

// WithNotices returns a view of l that differs only in its OnMismatch and Notify options. A zero
// argument keeps the option of l.
func (l *privateLog) WithNotices(policy MismatchPolicy, notify func(*Notice)) *Log {
	if policy == MismatchDefault && notify == nil {
		return (*Log)(l)
	}
	v := *(*Log)(l)
	v.isView = true
	v.opts.OnMismatch = cmp.Or(policy, v.opts.OnMismatch)
	if notify != nil {
		v.opts.Notify = notify
	}
	view := l.source.view(v)
	if partition, ok := view.source.(*partitionSource); ok {
		// A view's first Get normally compares the record's checksum again, even if an earlier read has verified it.
		// Skip that, because some callers make a view for each Get.
		partition.hasRead.Store(true)
	}
	return view
}

// RecheckMeta raises the notice of a damaged partition.json again, unless the file was repaired.
// An open log seldom rereads that file, so later queries would otherwise get no warning.
func (l *privateLog) RecheckMeta() error {
	if !l.metaDamaged.Load() {
		return nil
	}
	_, intact, err := l.source.files().readMeta()
	if !intact {
		return err
	}
	if err := l.source.refresh(); err != nil {
		return err
	}
	l.metaDamaged.Store(false)
	return nil
}
