// Package notice describes the problems that do not stop a read, and removes their repeats.
package notice

import (
	"log/slog"
	"sync"
)

// Code identifies a kind of [Notice]. Released codes do not change.
type Code string

// The codes.
const (
	ChecksumMismatch    Code = "checksum_mismatch"
	ChecksumsUnreadable Code = "checksums_unreadable"
	NULByte             Code = "nul_byte"
	IndexMismatch       Code = "index_mismatch"
	IndexIgnored        Code = "index_ignored"
	MetadataDamaged     Code = "metadata_damaged"
)

// Notice is a problem that does not stop a read. It must not be modified.
type Notice struct {
	Code          Code   // a stable name, such as "checksum_mismatch"
	Log           string // the path or URL of the partition or file
	From, To      uint64 // the offsets [From, To); equal if it concerns no particular records
	AffectsResult bool   // the result may be wrong or incomplete
	Err           error  // the description, which starts with the log or one of its files
}

// Error returns the description.
func (n *Notice) Error() string { return n.Err.Error() }

// Unwrap returns the cause.
func (n *Notice) Unwrap() error { return n.Err }

// NoLogger stands for a Logger option that is nil. It discards everything.
var NoLogger = slog.New(slog.DiscardHandler)

// Collector removes repeats. The zero value is ready for use, also concurrently.
type Collector struct{ seen sync.Map }

// Warn logs n unless it is a repeat. In place of [NoLogger], a notice that affects the
// result goes to [slog.Default].
func (c *Collector) Warn(logger *slog.Logger, n *Notice) {
	if _, repeat := c.seen.LoadOrStore(Notice{Code: n.Code, Log: n.Log, From: n.From, To: n.To}, true); repeat {
		return
	}
	if logger == NoLogger && n.AffectsResult {
		logger = slog.Default()
	}
	logger.Warn(n.Error())
}
