package notice

import (
	"errors"
	"sync"
	"syscall"
)

// IsGap reports whether a code means that records are known to be lost, left out or misread. A read that meets such a
// notice delivers what it can and then fails, unless its caller skips bad records.
func IsGap(c Code) bool {
	switch c {
	case RecordsTrimmed, RecordsLost, LinesUnindexed, InputIncomplete, ValuesOmitted, RecordsWrapped, EncodingMixed, LevelUnusable,
		TimeUnreadable, OrderWrong:
		return true
	}
	return false
}

// IsLoss reports whether a code is a gap that no read can fill, because the records no longer exist.
func IsLoss(c Code) bool { return c == RecordsTrimmed || c == RecordsLost }

// IsInaccessible reports whether n is about a file or directory that the operating system has refused to read.
func IsInaccessible(n *Notice) bool {
	return n.Code == InputIncomplete && errors.As(n, new(syscall.Errno))
}

// Gaps remembers why a read must fail. The zero value is ready for use, also concurrently.
type Gaps struct {
	mu    sync.Mutex
	cause *Notice
}

// Add notes n if it is a gap.
func (g *Gaps) Add(n *Notice) {
	if !IsGap(n.Code) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.cause == nil || IsInaccessible(n) && !IsInaccessible(g.cause) {
		g.cause = n
	}
}

// Cause returns the first gap, or nil. An inaccessible file takes precedence, because it has its own exit code.
func (g *Gaps) Cause() *Notice {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cause
}
