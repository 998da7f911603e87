// Package reader reads a log sequentially, by offset, backwards or by time, and
// follows it as it grows. A log is a partition directory or a plain JSON-lines file.
//
// Start with [Open]. Then use [Log.Get] for one record, [Log.Records] for all records from an
// offset on, or [Log.Follow] to wait for new ones too. To replay a log into Go values, use [Values].
//
//	log, err := reader.Open("orders/0", nil) // or "app.jsonl"
//	if err != nil {
//		return err
//	}
//	defer log.Close()
//	for rec, err := range log.Records(reader.Earliest) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(rec.Offset, string(rec.Data))
//	}
//
// # Choosing an iterator
//
//	To read                               Use           It gives you
//	from an offset to the end             Records       records; an offset outside the log is an error
//	the same, into Go values              Values        offsets and values, decoded on all cores
//	the offsets [from, to)                Range         records; offsets outside the log are ignored
//	the newest records first              Backward      records
//	from an offset, and then new records  Follow        records, until the context ends
//	the last n, and then new records      FollowTail    records, until the context ends
//	a range as fast as possible           Blocks        many lines at a time
//	a range on several goroutines         Pieces        parts that each yield blocks
//	with pauses and seeks                 Reader        a cursor with Next, Seek and WriteTo
//	the last n records                    Tail          the same cursor
//	several logs in turn, as in a merge   Pull          a range with Next and Close
//	the same, newest records first        PullBackward  a range with Next and Close
//
// Five more read a plain file by byte position, so they need not count the lines before it:
// RecordsAt, BackwardAt, FollowAt, BlocksAt and PiecesAt. To read a range of times, get its
// offsets from [Log.Between], or its bytes from [Log.BetweenPositions].
//
// A sequence does no work until it is iterated, and releases its resources when the
// loop ends. Unless it follows the log, it stops at the high watermark (the offset
// of the next append) as of the start of the iteration. An error is yielded once,
// with a zero [Record], and ends the sequence. [Values] differs: it can continue
// after a record that does not decode.
//
// # Validation
//
// An index holds one big-endian uint64 per line, plus one. Entries i and i+1 are the
// start and end of line i:
//
//	records  {"n":0}\n{"n":1}\n
//	index    0, 8, 16
//
// A reader reads only indexed bytes, because a writer may roll back data that it has
// not published. Each block, whether read or memory-mapped, must have a newline
// before every entry except the first of the file, and no other newlines. In a
// partition it must also match its checksums, if it has any; see [MismatchPolicy].
// After a mismatch the reader retries once, since another program may have replaced
// the files. In the writer's process, recent records come from memory and need no
// validation.
//
// A plain file may have no index, or one that covers only its beginning. The rest is
// split at newlines.
//
// A partition may lack its index files too, as a copy of its records files does. The first
// use of such a segment reads all of it, and Open uses the last one. Nothing is written.
//
// # Errors
//
// The error types are exported by package [example.com/jlq/partition].
//
// A CorruptError gives the path, offsets and byte range of a run of unreadable
// records. It wraps the cause, such as partition.ErrIndexMismatch. [Reader.Skip] and
// Options.Skip continue after the run, unless the cause is [ErrChanged]. They also
// skip oversized records, whose errors match partition.ErrTooLarge.
//
// A RangeError reports an offset outside the log, and a SegmentAwayError a missing
// segment. I/O errors and context causes are returned unchanged and are never
// skipped. Only Next returns [io.EOF].
//
// For [Log.Bounds] and [Log.Tail], a log ends at its last valid index entry: one
// that exceeds its predecessor and follows a newline in the file. Zeros and garbage
// after it are ignored. Entries whose lines are missing cause an error when a read
// reaches them. [Log.Ahead] counts both kinds. A read that reaches the end also fails
// if the index ends before the data that the writer synced. [Log.CheckEnd] makes both
// checks for a caller that relies on Bounds.
//
// # Concurrency and crashes
//
// A [Log] is safe for concurrent use, and [Log.View] gives each user its own context
// and damage policy. A [Reader] or an iteration belongs to one goroutine. Only
// [Values], following and waiting start goroutines, and those end with the loop or
// the [Waiter].
//
// Reading locks, writes and creates no files, so a crash leaves nothing to clean up.
// In a partition, lines after the end of the index are not read while a writer is
// running. Otherwise a read syncs and returns those that recovery will keep, so a
// power loss hides no acknowledged record. If it cannot, it raises a [Notice].
//
// # Source files
//
// Four files hold the core of the design, which is a records file, an index and any number of readers:
//
//	log.go     opens a log, and chooses the source of its records
//	get.go     reads one record through the index
//	scan.go    reads a block of records through the index, and validates it
//	reader.go  returns the records of one block after another
//
// They rely on these files:
//
//	retry.go       repeats a failed read, in case the files were replaced
//	resume.go      checks that the log is still the one that a scan or a saved offset has read
//	damage.go      finds the extent of damage, and skips it
//	file_*.go      open files and read indexes, for partitions and plain files alike
//	partition*.go  handle segments, checksums, mappings and the writer's tail cache
//	plain*.go      read plain files, whose lines need not be indexed
//	backend.go     reads logs on a cluster or in object storage
//
// Further ways to read are in range.go, follow.go, time.go, pieces.go and values.go. Callers that
// store what they have read use sync.go and whole.go.
package reader
