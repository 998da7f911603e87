package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/ui"
)

const benchLong = `bench measures how fast a log is read. It never writes to LOG or locks it.

  sequential   one reader reads every record in order
  parallel     several readers each read an equal share of the records
  random       one reader fetches up to 20,000 records by offset; needs an index

The baseline reads the same bytes with plain read(2), or with one pread(2) per random
record at a position that is already known. It does not look at the bytes. The ratio is
jlq's time divided by the baseline's; it can be below 1 because files are memory-mapped.
Records appended during the run are ignored. Use -o to measure part of a large log.

Without LOG, bench runs the five workloads of the original Haskell queue, in a
temporary directory under $TMPDIR. They use 10,000 records of 11 bytes, appended one at a
time without fsync: write, read, read-3 (three readers at once), write-then-read and
write-while-read. Creating and closing the log are not timed.

Each time is the median of --rounds runs after one warm-up run. A log that fits in memory
is therefore read from the page cache, not from the disk.

--json prints one object per workload: workload, readers, records, bytes, seconds,
records_per_second, bytes_per_second and, with LOG, baseline_seconds and ratio.`

// maxBenchReaders bounds the buffers and descriptors of the parallel workload.
const maxBenchReaders = 128

type benchCommand struct {
	*app
	pickFlags
	rounds, readers int
	json            bool
	results         []benchResult
}

// benchResult is one row of the report.
type benchResult struct {
	Workload         string  `json:"workload"`
	Readers          int     `json:"readers"`
	Records          uint64  `json:"records"`
	Bytes            int64   `json:"bytes"` // including newlines
	Seconds          float64 `json:"seconds"`
	RecordsPerSecond float64 `json:"records_per_second"`
	BytesPerSecond   float64 `json:"bytes_per_second"`
	BaselineSeconds  float64 `json:"baseline_seconds,omitempty"`
	Ratio            float64 `json:"ratio,omitempty"`
}

func (a *app) benchCmd() *cobra.Command {
	c := &benchCommand{app: a}
	cmd := &cobra.Command{
		Use:        "bench [LOG]",
		SuggestFor: []string{"benchmark", "perf"},
		Short:      "measure read speed on a log, or run the built-in workloads",
		Long:       benchLong,
		Example: `  jlq bench orders
  jlq bench -o -1000000 --readers 8 --json orders
  jlq bench`,
		Args: wantArgs(0, 1, "at most one LOG"),
		RunE: c.run,
	}
	c.readFlags.add(cmd)
	c.offsets.add(cmd, "the records to read: "+offsetsHelp)
	cmd.Flags().IntVar(&c.rounds, "rounds", 3, "time each workload `N` times and report the median")
	cmd.Flags().IntVar(&c.readers, "readers", 0, "use `N` readers in the parallel workload (default: one per core)")
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object per workload")
	return cmd
}

func (c *benchCommand) run(cmd *cobra.Command, args []string) (err error) {
	given := cmd.Flags().Changed
	if !given("readers") {
		c.readers = min(runtime.GOMAXPROCS(0), maxBenchReaders)
	}
	switch {
	case c.rounds < 1:
		return usagef("bench: --rounds %d: want at least 1", c.rounds)
	case c.readers < 1 || c.readers > maxBenchReaders:
		return usagef("bench: --readers %d: want 1 to %d", c.readers, maxBenchReaders)
	case len(args) == 1:
		err = c.benchLog(cmd, args[0])
	case given("offset") || given("readers"):
		return usagef("bench: --offset and --readers need a LOG")
	default:
		err = c.benchOriginal(cmd.Context())
	}
	if err != nil {
		return err
	}
	return c.print()
}

// trial runs a workload once and returns the duration of its timed part.
type trial func() (time.Duration, error)

func timed(work func() error) trial {
	return func() (time.Duration, error) {
		start := time.Now()
		err := work()
		// A coarse clock must not cause a division by zero.
		return max(time.Since(start), 1), err
	}
}

// measure completes r and adds it to the report. The first trial is the workload,
// and an optional second one is its baseline. They alternate, so that other load
// on the machine affects both.
func (c *benchCommand) measure(ctx context.Context, r benchResult, trials ...trial) error {
	seconds := make([][]float64, len(trials))
	for round := 0; round <= c.rounds; round++ {
		for i, run := range trials {
			took, err := run()
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err != nil {
				return err
			}
			if round > 0 { // round 0 warms the caches
				seconds[i] = append(seconds[i], took.Seconds())
			}
		}
	}
	median := func(s []float64) float64 {
		slices.Sort(s)
		return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
	}
	r.Seconds = median(seconds[0])
	r.RecordsPerSecond, r.BytesPerSecond = float64(r.Records)/r.Seconds, float64(r.Bytes)/r.Seconds
	if len(trials) > 1 {
		r.BaselineSeconds = median(seconds[1])
		r.Ratio = r.Seconds / r.BaselineSeconds
	}
	c.results = append(c.results, r)
	return nil
}

func (c *benchCommand) print() error {
	if c.json {
		for _, r := range c.results {
			if err := c.out.WriteJSON(r); err != nil {
				return err
			}
		}
		return nil
	}
	t := ui.NewTable("lrrrrrrr")
	heading := []string{"workload", "readers", "records", "ms", "ns/record", "jlq"}
	if c.results[0].BaselineSeconds > 0 {
		heading = append(heading, "read(2)", "ratio")
	}
	t.Add(heading...)
	for _, r := range c.results {
		row := []string{r.Workload, strconv.Itoa(r.Readers), ui.Int(r.Records), fmt.Sprintf("%.2f", r.Seconds*1e3),
			fmt.Sprintf("%.0f", 1e9/r.RecordsPerSecond), ui.Bytes(int64(r.BytesPerSecond)) + "/s"}
		if r.BaselineSeconds > 0 {
			row = append(row, ui.Bytes(int64(float64(r.Bytes)/r.BaselineSeconds))+"/s", fmt.Sprintf("%.2f", r.Ratio))
		}
		t.Add(row...)
	}
	return c.out.WriteText(t.Text(""))
}
