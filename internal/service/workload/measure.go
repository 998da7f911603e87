package workload

import (
	"context"
	"slices"
	"time"
)

// Bench times workloads and collects their results. It is not safe for concurrent use.
type Bench struct {
	Rounds int // timed runs of each workload, after one warm-up run; at least 1

	// Cold makes Scan and Random evict the log's files from the page cache before each run. They fail with
	// [ErrStillCached] if that has no effect, so the logs of their ranges must not map their files.
	Cold bool

	// Progress, if not nil, receives the bytes read by all runs of the current Scan
	// or Random workload. It may be called concurrently.
	Progress func(done, total int64)

	Results []Result
}

// Result is the median timing of one workload.
type Result struct {
	Workload         string  `json:"workload"`
	Readers          int     `json:"readers"`
	Records          uint64  `json:"records"`
	Bytes            int64   `json:"bytes"` // the size of the records, including newlines
	Seconds          float64 `json:"seconds"`
	RecordsPerSecond float64 `json:"records_per_second"`
	BytesPerSecond   float64 `json:"bytes_per_second"`

	// The baseline is the bare system calls. Each ratio is Seconds divided by the time before it.
	BaselineSeconds float64 `json:"baseline_seconds,omitempty"`
	Ratio           float64 `json:"ratio,omitempty"`

	// Only a scan has these.
	LinesSeconds   float64 `json:"lines_seconds,omitempty"`
	LinesRatio     float64 `json:"lines_ratio,omitempty"`
	ScannerSeconds float64 `json:"scanner_seconds,omitempty"`
	ScannerRatio   float64 `json:"scanner_ratio,omitempty"`
	CheckedBytes   int64   `json:"checked_bytes,omitempty"` // the part of Bytes that has checksums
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
// and any others are its baselines, in the order of the fields of Result. They alternate,
// so that other load on the machine affects all of them.
func (b *Bench) measure(ctx context.Context, r Result, trials ...trial) error {
	seconds := make([][]float64, len(trials))
	for round := 0; round <= b.Rounds; round++ {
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
	if len(trials) > 3 {
		r.LinesSeconds, r.ScannerSeconds = median(seconds[2]), median(seconds[3])
		r.LinesRatio, r.ScannerRatio = r.Seconds/r.LinesSeconds, r.Seconds/r.ScannerSeconds
	}
	b.Results = append(b.Results, r)
	return nil
}
