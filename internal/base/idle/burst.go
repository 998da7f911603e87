package idle

import "time"

// burstGap is the least time between two events that are handled alone. Each takes a few
// system calls, so doing that at most this often costs a small share of one core.
const burstGap = 200 * time.Microsecond

// Bursts tells an event that should be handled at once from those that may wait for each other.
// The zero value is ready for use. It is not safe for concurrent use.
type Bursts struct{ begun time.Time }

// Due reports whether an event may be handled at once, as the first after an idle moment always
// may. It reads the clock, so call it only if no earlier event is still waiting.
func (b *Bursts) Due() bool {
	now := time.Now()
	if now.Sub(b.begun) < burstGap {
		return false
	}
	b.begun = now
	return true
}
