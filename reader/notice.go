package reader

import "example.com/jlq/internal/base/notice"

// Notice is a problem that does not stop a read, such as a checksum mismatch. Its fields are
// a stable Code, the Log, the offsets From and To, AffectsResult, and the cause Err.
type Notice = notice.Notice

// notify passes a notice about this log to Options.Notify, or else to the logger.
func (l *Log) notify(n Notice) {
	n.Log = l.loc.String()
	if l.opts.Notify != nil {
		l.opts.Notify(&n)
	} else {
		l.logged.Warn(l.logger, &n)
	}
}
