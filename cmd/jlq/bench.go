package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/service/workload"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

const benchLong = `bench measures how fast a log is read. It never writes to LOG or locks it.

  sequential   one reader repeats a scan of every record in order
  parallel     several readers each read an equal share of the records
  random       one reader fetches up to 20,000 records by offset; needs an index
  first-scan   a new reader opens the log and reads every record in order

A scan has three baselines, which read the same bytes into a buffer of 256 KiB:

  read(2)         only the system calls; it does not examine the bytes
  read+split      also finds each line, with bytes.IndexByte
  bufio.Scanner   what a Go program would use without jlq

The baseline of a random read is one pread(2) at a position that is already known. For a
compressed segment, every baseline includes the decoding. Only jlq compares checksums: in
every scan, and in the first random read of each block. A plain file has none.

A ratio is jlq's time divided by that of the baseline, so below 1, jlq is faster. Its range
is the lowest and highest ratio of any round. If that includes 1, it is too close to call.
Records appended during the run are ignored. Use -o to measure part of a large log.
Stable figures need at least 50 MB of records.

Without LOG, bench runs the five workloads of the original Haskell queue, in a
temporary directory under $TMPDIR. They use 10,000 records of 11 bytes, appended one at a
time without fsync: write, read, read-3 (three readers at once), write-then-read and
write-while-read. Creating and closing the log are not timed.

Each time is the median of --rounds runs after one warm-up run. A log that fits in memory
is therefore read from the page cache, not from the disk.

--cold measures reads from the disk instead. Before each run of jlq and of each baseline,
it evicts the log's own files from the page cache. That needs Linux, but neither root nor
write access. It slows other readers of a live log, which must then use the disk too. The
host of a virtual disk may still cache the files. jlq maps no file into memory in this mode.
If the records stay in the cache, as on tmpfs, bench fails without figures.

A pipe, a .gz file or another stream is first decoded into a temporary file under $TMPDIR.
bench then measures that copy, and --cold evicts it instead of LOG.

--json prints one object per workload: workload, readers, records, bytes, seconds,
records_per_second, bytes_per_second and, with LOG, baseline_seconds and ratio for read(2).
A scan adds lines_seconds and lines_ratio for read+split, scanner_seconds and scanner_ratio,
and checked_bytes if any of its bytes have checksums. Each ratio comes with its range, as in
"ratio_range":[0.59,1.31].`

// maxBenchReaders bounds the buffers and descriptors of the parallel workload.
const maxBenchReaders = 128

// minBenchBytes is the size at which a scan takes about 10 ms, far longer than it takes to open the log and start the readers.
const minBenchBytes = 50_000_000

type benchCommand struct {
	*app
	selectFlags
	bench   workload.Bench
	readers int
	json    bool
	copied  bool // LOG is a stream, so a temporary copy of its records is measured
}

func (a *app) benchCmd() *cobra.Command {
	c := &benchCommand{app: a}
	cmd := &cobra.Command{
		Use:        "bench [LOG]",
		SuggestFor: []string{"benchmark", "perf"},
		Short:      "measure read speed on a log, or run the built-in workloads",
		Long:       benchLong,
		Example: `  jlq bench orders
  jlq bench --cold orders
  jlq bench -o -1000000 --readers 8 --json orders
  jlq bench`,
		Args: wantArgs(0, 1, "at most one LOG"),
		RunE: c.run,
	}
	c.readFlags.add(cmd)
	c.offsets.add(cmd, "the range to read, "+offsetsHelp)
	cmd.Flags().IntVar(&c.bench.Rounds, "rounds", 3, "time each workload `N` times and report the median")
	cmd.Flags().IntVar(&c.readers, "readers", 0, "use `N` readers in the parallel workload (default: one per core)")
	cmd.Flags().BoolVar(&c.bench.Cold, "cold", false, "read from the disk, by evicting LOG from the page cache before each run")
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object per workload")
	return cmd
}

func (c *benchCommand) run(cmd *cobra.Command, args []string) (err error) {
	given := cmd.Flags().Changed
	if !given("readers") {
		c.readers = min(runtime.GOMAXPROCS(0), maxBenchReaders)
	}
	switch {
	case c.bench.Rounds < 1:
		return usagef("bench: --rounds %d: want at least 1", c.bench.Rounds)
	case c.readers < 1 || c.readers > maxBenchReaders:
		return usagef("bench: --readers %d: want 1 to %d", c.readers, maxBenchReaders)
	case len(args) == 1:
		err = c.benchLog(cmd, args[0])
	case given("offset") || given("readers"):
		return usagef("bench: --offset and --readers need a LOG")
	case c.bench.Cold:
		return usagef("bench: --cold needs a LOG")
	default:
		err = c.bench.Builtin(cmd.Context())
	}
	if err != nil {
		return err
	}

	t := benchTable(c.bench.Results)
	if err := printRows(c.out, c.json, c.bench.Results, t); err != nil || len(args) == 0 {
		return err
	}
	if !c.json {
		if err := c.out.WriteText("\n" + baselineTable(c.bench.Results).Text("")); err != nil {
			return err
		}
		if err := c.out.Flush(); err != nil {
			return err
		}
	}
	scan := c.bench.Results[0]
	switch {
	case !c.bench.Cold:
	case c.copied: // This is said even with --json, because the figures may describe another disk than that of LOG.
		c.report("%s: these figures are for a decoded copy in $TMPDIR (%s), which was evicted from the page cache before each run; "+
			"the host of a virtual disk may still cache it", args[0], os.TempDir())
	case !c.json:
		c.report("the log was evicted from the page cache before each run; the host of a virtual disk may still cache it")
	}
	switch {
	case c.json:
	case scan.CheckedBytes == 0:
		c.report("these records have no checksums, so neither jlq nor a baseline compares any")
	default:
		c.report("only jlq checks its data: each scan compares %d%% of these bytes with their checksums", 100*scan.CheckedBytes/scan.Bytes)
	}
	if scan.Bytes < minBenchBytes {
		c.report("%s: a scan of %s is too small to measure, so these figures are mostly fixed costs and noise; use a log of at least %s",
			args[0], ui.Bytes(scan.Bytes), ui.Bytes(minBenchBytes))
	}
	return nil
}

// benchLog measures reads of the records that path holds when it is opened.
func (c *benchCommand) benchLog(cmd *cobra.Command, path string) error {
	s, err := c.open(path, c.offsets.Partition, c.readFlags)
	if err != nil {
		return err
	}
	c.copied = s.Streamed()
	if err := c.spool(cmd.Context(), s); err != nil {
		return s.finish(err)
	}
	if s.Topic() != nil && c.offsets.HasOffset() {
		return s.finish(ambiguousOffset(store.Resolve(nil, path), c.offsets.text))
	}
	var ranges []workload.Range
	for _, in := range s.inputs {
		log := in.Log
		if c.bench.Cold {
			log = log.View(cmd.Context(), reader.ViewOptions{})
			private.Of(log).KeepUnmapped()
		}
		span, err := c.offsets.Resolve(cmd.Context(), log, c.times())
		if s.Topic() != nil && errors.Is(err, reader.ErrNoTime) {
			c.complain(err)
		} else if err != nil {
			return s.finish(err)
		}
		ranges = append(ranges, workload.Range{Log: log, From: span.From, To: span.To})
	}
	return s.finish(c.measure(cmd.Context(), path, ranges))
}

func (c *benchCommand) measure(ctx context.Context, path string, ranges []workload.Range) (err error) {
	if !slices.ContainsFunc(ranges, func(r workload.Range) bool { return r.From < r.To }) {
		return missing("%s: no records to read", path)
	}
	for _, name := range []string{"sequential", "parallel", "random", "first-scan"} {
		bar := c.ui.Progress(name)
		c.bench.Progress = bar.Set
		switch log := ranges[0].Log; {
		case name == "sequential":
			err = c.bench.Scan(ctx, name, ranges, 1, nil)
		case name == "parallel":
			err = c.bench.Scan(ctx, name, ranges, c.readers, nil)
		case name == "first-scan":
			// The sequential workload has already reported any damage in these records.
			err = c.bench.Scan(ctx, name, ranges, 1, &reader.Options{MaxRecordBytes: int(c.max), Notify: func(*reader.Notice) {}})
		case private.Of(log).Local().Plain && !log.Info().HasIndex:
			remedy := fmt.Sprintf("run 'jlq index %s'", human.ShellPath(path))
			if c.copied {
				remedy = "store the records with 'jlq append'"
			}
			c.report("%s: random reads need an index and were skipped; %s first", path, remedy)
		default:
			err = c.bench.Random(ctx, ranges)
		}
		bar.Finish()
		if hasType[*partition.RangeError](err) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF) {
			return &usageError{err, "if the log is being trimmed, use -o to measure only its newer records"}
		}
		if errors.Is(err, workload.ErrStillCached) && c.copied {
			return &usageError{fmt.Errorf("%s: measuring a decoded copy in $TMPDIR (%s): %w", path, os.TempDir(), err),
				"that directory is in memory, as on tmpfs; set TMPDIR to a directory on a disk, or omit --cold"}
		}
		if errors.Is(err, workload.ErrStillCached) {
			return &usageError{fmt.Errorf("%s: %w", path, err),
				"it is in memory, as on tmpfs, or another process maps or reads it; measure a copy on a disk, or omit --cold"}
		}
		if c.bench.Cold && errors.Is(err, errors.ErrUnsupported) {
			return &usageError{err, "--cold needs Linux, and a file system that can evict a file from the page cache"}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
