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
// large. The heap instead grows in small steps, until the results or the garbage of a query outweigh the files.
//
// It does nothing if the user has set GOGC or GOMEMLIMIT.
func ExpectFiles() {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" && !steady.Swap(true) {
		pace()
	}
}

// pace sets the goal of the next collection, and calls itself again after that.
func pace() {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(samples)
	debug.SetGCPercent(growthPercent(int64(samples[0].Value.Uint64()), int64(samples[1].Value.Uint64())))
	runtime.AddCleanup(new(*byte), func(struct{}) { pace() }, struct{}{})
}

// growthPercent returns by how much a heap of live bytes may grow. allocated counts all bytes that the process has ever
// allocated.
func growthPercent(live, allocated int64) int {
	const (
		firstStep = 24 << 20 // suffices for a few thousand files
		step      = 12 << 20
		ofFiles   = 144 << 20 // about the memory of 100,000 files
		smallest  = 4 << 20   // the runtime treats a smaller heap as one of this size
		turnover  = 5         // listing and scanning files allocates less than this multiple of what stays in use
	)
	live = max(live, smallest)
	growth := max(step, firstStep-live/4, live-ofFiles)
	// With garbage for each record, as from --jq, small steps would double the time of the query.
	if allocated > turnover*live {
		growth = max(growth, live)
	}
	return int(100 * growth / live)
}
