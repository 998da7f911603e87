// Package partition implements an append-only log that is stored as JSON lines.
// Each record has an offset, which counts from 0 and never changes.
//
// Most programs need only five calls:
//
//   - [Open] opens a log for appending and reading, and creates it if necessary.
//   - [Partition.Append] stores one JSON value and returns its offset. By default,
//     the record is durable when it returns.
//   - [Partition.Get] returns the record at an offset, without a scan.
//   - [Partition.Records] iterates from an offset to the end of the log.
//   - [Partition.Follow] does the same, and then waits for new records.
//
// Without the error checks, they look like this:
//
//	p, err := partition.Open("orders", nil)
//	defer p.Close()
//
//	offset, err := p.Append([]byte(`{"id":17,"total":42}`))
//	data, err := p.Get(offset)
//
//	for rec, err := range p.Records(partition.Earliest) {
//		fmt.Println(rec.Offset, string(rec.Data))
//	}
//	for rec, err := range p.Follow(ctx, offset+1) { // until ctx is done
//		fmt.Println(rec.Offset, string(rec.Data))
//	}
//
// In these loops, rec.Data is valid only until the next iteration; see [Record].
// [Partition.AppendValue] stores a Go value, and [reader.Values] replays a log into Go
// values on all cores. [Partition.AppendBatch] stores many records with one fsync.
// [Partition.AppendAtomic] stores all of them or none, and can
// be safe to repeat. A process that only reads calls [OpenReader] instead of Open, and so
// leaves the lock to the writer.
//
// The rest of the package limits the size of a log ([Retention], [Compress]), stores
// its settings ([UpdateConfig]) and repairs it ([Repair]).
//
// # Files
//
// A partition is a directory. It stores one record per line, so editors, grep,
// tail and jq can read it.
//
//	orders/00000000000000000000.jsonl    records
//	orders/00000000000000000000.index    byte position of each record
//	orders/00000000000000000000.crc      checksums
//	orders/partition.json                start offset, sync mode and durable watermark
//
// The index is an array of big-endian uint64 positions, with one more entry than
// there are records. Record n extends from entry n to the newline before entry
// n+1. Package index specifies the format.
//
// The first three files form a segment, which is named for the offset of its
// first record. The log rolls to a new segment when it reaches a limit such as
// [Options.SegmentBytes], or when [Partition.Roll] is called. Only the last
// segment, the active one, is appended to. The others are sealed, and their records
// change only in an erasure or a repair. [Retention] and [Partition.Trim] drop the
// oldest segments.
//
// Any other JSON-lines file can be opened as a plain file, which is a log with
// one segment. The index of app.jsonl is app.jsonl.index. Every line is a record,
// even a blank one, so record n is on line n+1.
//
// # Concurrency
//
// A [Partition] is safe for concurrent use. One process may append to a log while
// any number of processes read it. A second writer fails immediately with
// [ErrLocked].
//
// With [Options.Shared], several processes may append. Each takes the lock for
// one batch at a time. That costs about twenty system calls, so append in
// batches.
//
// # Durability and recovery
//
// [Options.Sync] determines which failures an acknowledged record survives. With
// the default, [SyncAlways], it survives a power loss.
//
// [Open] recovers from a crash. It indexes complete lines that the index lacks,
// moves a torn tail to a quarantine file, and repairs the index from the records.
// [Partition.Recovery] reports what it did. Recovery never changes records that
// were durable. If it finds them damaged, Open returns a [*CorruptError].
//
// # Damage
//
// [OpenReader] can open a damaged log. Use [Options.Skip] or [reader.Reader.Skip]
// to read past the damage, and [Partition.Verify] to list it. [Repair] replaces
// lost records with blank lines, so that later records keep their offsets. It
// saves the damaged bytes in quarantine files named BASE.torn-POSITION.
//
// # Go values
//
// [Partition.AppendValue], [reader.Values] and [reader.Record.Decode] follow the rules of
// encoding/json, with these differences:
//
//   - The characters <, > and & are not escaped.
//   - Marshalers with pointer receivers are called even if you pass a value, so
//     struct{ N big.Int } is stored as {"N":7}. Where that is impossible, as in a
//     struct field of type map[string]big.Int, encoding fails. Use
//     map[string]*big.Int there.
//   - Invalid UTF-8 in a json.RawMessage or from MarshalJSON is an error. In a Go
//     string it is stored as U+FFFD as usual. A line with invalid UTF-8 does not decode.
//
// On amd64 and arm64, the codec is [sonic], unless the Go version is newer than sonic
// supports, or an amd64 processor lacks SSSE3, PCLMULQDQ or POPCNT. Decoding falls back
// to the slower encoding/json if the destination is not a zero value or contains a map
// with non-string keys. sonic differs from encoding/json in rare cases, such as negative
// zero and repeated keys. This command lists them:
//
//	go doc example.com/jlq/internal/record/codec
//
// Build with -tags jlq_nosonic to use encoding/json everywhere. A program needs that where
// it may not make memory executable, as under systemd's MemoryDenyWriteExecute=yes.
//
// # Statistics
//
// [Partition.Stats] reports this process's use of the log:
//
//	fsync latency          Written.Fsync
//	group commit latency   Written.Group, Written.Stalls
//	batch sizes            Written.BatchRecords, Written.BatchBytes
//	index write sizes      Written.IndexEntries
//	rolls                  Written.Rolls, Written.RollsPutOff, Written.RollError
//	reads by source        Read.Disk, Read.Mapping, Read.Tail
//	resources in use       Read.OpenFiles, Read.Mappings, Read.MappedBytes, Read.TailHeld
//	retention and holds    Retention
//	activity by segment    Read.Segments, Written.Segments
//
// Read.Segments covers the segments that this process has read. Each costs about
// 60 bytes of memory, plus 1 KiB once it has been mapped. Written.Segments covers
// the last 65 segments that it has written.
//
// # Source files
//
// Four files hold the core design. partition.go has the calls that append and read, which
// it passes to packages writer and reader. open.go connects those two, recover.go locks a log
// and recovers it from a crash, and roll.go starts a new segment. Most other files add
// one feature, and are named for it.
//
// [sonic]: https://github.com/bytedance/sonic
package partition
