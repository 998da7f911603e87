package reader

// purpose holds the settings that depend on what a [Reader] is made for. It is fixed when the
// Reader is made, and is one of the values below.
type purpose struct {
	// pointRead loads a single record. It keeps the segment open after the read, because the caller asks
	// which file held the record. Unlike other reads, it does not keep the checksum file open.
	pointRead bool

	// reusesChecks skips the checksum of a record that an earlier Get has compared, and saves the
	// result of each new comparison.
	reusesChecks bool

	// expectsMore reads many checksums at once, and memory-maps a segment that is scanned repeatedly.
	expectsMore bool

	// checksHistory fails the read if the log was replaced or restored since the previous block.
	// Only a Reader that can pause for any length of time needs that.
	checksHistory bool

	// waitsAtEnd keeps the buffers small, because an idle follower holds on to them. It also ignores
	// an unterminated last line, which the writer may still extend.
	waitsAtEnd bool

	// unpooled leaves the Reader to the garbage collector, because its caller never closes it.
	unpooled bool
}

var (
	forGet             = purpose{pointRead: true, reusesChecks: true}   // Get
	forLookup          = purpose{pointRead: true}                       // one record, without relying on earlier checks
	forScan            = purpose{expectsMore: true}                     // Records, Range, Blocks, Pieces and Pull
	forBackwardOrBrief = purpose{}                                      // backward reads, and brief internal ones
	forCursor          = purpose{checksHistory: true, unpooled: true}   // Log.Reader and Log.Tail
	forFollow          = purpose{checksHistory: true, waitsAtEnd: true} // Follow
)
