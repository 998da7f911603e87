package group

import (
	"context"
	"errors"
	"slices"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// forDelivery returns the view of a log through which records reach the consumer. It applies
// Options.OnMismatch. The function suspect receives each notice about delivered records that may be
// wrong.
func (g *Group) forDelivery(log *reader.Log, suspect func(*reader.Notice)) *reader.Log {
	return log.View(context.Background(), reader.ViewOptions{
		OnMismatch: g.opts.OnMismatch,
		Notify: func(n *reader.Notice) {
			// If OnMismatch is MismatchFail, a wrong index entry never causes a wrong line to be delivered, so its
			// notice is not passed to suspect. If it were, it would stay attached to the records even after a repair.
			if n.AffectsResult && (g.opts.OnMismatch != reader.MismatchFail || n.Code != notice.IndexMismatch) {
				suspect(n)
			}
			g.warn(n)
		},
	})
}

// unchecked returns a view of log that compares no checksums. It is for reads whose records are not delivered to a
// consumer.
func unchecked(log *reader.Log) *reader.Log {
	return private.Of(log).WithNotices(reader.MismatchIgnore, nil)
}

// forSearch returns a view of log for finding an offset by time. An edited timestamp can mislead that search, so
// the view warns of a checksum mismatch. It does not fail, because an operator may be resetting the group in order
// to get past the edited records.
func (g *Group) forSearch(log *reader.Log) *reader.Log {
	if g.opts.OnMismatch == reader.MismatchIgnore {
		return log
	}
	return private.Of(log).WithNotices(reader.MismatchWarn, g.warn)
}

// warnOfMissed reports records of the plain file at path that the group may never get.
func (g *Group) warnOfMissed(path, reason string) {
	g.warn(notice.Newf(notice.RecordsMissed, path, "%s (group %s)", reason, g.name))
}

// warn passes a notice to Options.Notify, or else to the logger.
func (g *Group) warn(n *reader.Notice) {
	if g.opts.Notify != nil {
		g.opts.Notify(n)
		return
	}
	logger := g.opts.Logger
	switch n.Code {
	case notice.FieldAbsent, notice.FilterDoubtful, notice.PatternDoubtful, notice.TimeUncertain, notice.TimeUnreadable, notice.RecordsPassed:
		logger = notice.OrDefault(logger) // Otherwise the group would skip records in silence.
	}
	g.warned.Warn(logger, n)
}

// needsRepair reports whether err is about records that differ from what was written.
func needsRepair(err error) bool {
	return errors.Is(err, partition.ErrChecksum) || errors.Is(err, jsonl.ErrNUL)
}

// withRemedy adds advice to err if it reports changed records in the log at path in fsys.
func withRemedy(err error, fsys vfs.FS, path string) error {
	if !needsRepair(err) {
		return err
	}
	return notice.Advise(err, notice.Remedyf("%s", segment.EditAdvice(vfs.Base(fsys), path)))
}

// keepNotice remembers a notice about records that may be wrong, until those records are acked or dead-lettered. It is
// called during a read, which holds s.mu.
func (s *stream) keepNotice(n *reader.Notice) {
	s.notices = slices.DeleteFunc(s.notices, func(old *reader.Notice) bool {
		return old.To <= s.window.frontier() || n.From <= old.From && old.To <= n.To
	})
	s.notices = append(s.notices, n)
}

// Notice returns the reason why the record of msg may be wrong, or nil. msg must not have been acked or dead-lettered yet.
func (msg *privateMessage) Notice() *reader.Notice {
	if _, redriven := (*Message)(msg).redriven(); redriven {
		if msg.extra.notice == nil {
			return nil
		}
		n := *msg.extra.notice
		n.From, n.To = msg.Offset, msg.Offset+1 // name the original record, not its dead letter
		return &n
	}
	s := msg.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.notices {
		if n.From <= msg.Offset && msg.Offset < n.To {
			return n
		}
	}
	return nil
}
