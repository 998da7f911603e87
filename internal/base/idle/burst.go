package idle

import "time"

// burstGap is the longest time between two events of a burst. Handling an event alone takes a few
// system calls, so doing that at most this often costs a small share of one core.
const burstGap = 200 * time.Microsecond

// Bursts tells an event that should be handled at once from those that may wait for each other.
// The zero value is ready for use. It is not safe for concurrent use.
type Bursts struct{ begun time.Time }

// Begins reports whether an event is the first after an idle moment. It reads the clock, so call
// it only if no earlier event is still waiting.
func (b *Bursts) Begins() bool {
	now := time.Now()
	if now.Sub(b.begun) < burstGap {
		return false
	}
	b.begun = now
	return true
}
