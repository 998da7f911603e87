package startup

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// steady is set once [ExpectFiles] has taken over the pace of the collections.
var steady atomic.Bool

// ExpectFiles suits the garbage collector to a command that may list many files, for the rest of the process. Most of
// that heap stays in use. Doubling it between collections would thus waste time while it is small, and memory once it is
// large. The heap instead grows in small steps, until the results of a query make up most of it.
func ExpectFiles() {
	if os.Getenv("GOGC") == "" && !steady.Swap(true) {
		pace()
	}
}

// pace sets the goal of the next collection, and calls itself again after that.
func pace() {
	const (
		firstStep = 24 << 20 // suffices for a few thousand files
		step      = 12 << 20
		ofFiles   = 144 << 20 // about the memory of 100,000 files
		smallest  = 4 << 20   // the runtime treats a smaller heap as one of this size
	)
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	live := max(int64(sample[0].Value.Uint64()), smallest)
	growth := max(step, firstStep-live/4, live-ofFiles)
	debug.SetGCPercent(int(100 * growth / live))
	runtime.AddCleanup(new(*byte), func(struct{}) { pace() }, struct{}{})
}
