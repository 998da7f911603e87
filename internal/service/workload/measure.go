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
	RatioRange      Spread  `json:"ratio_range,omitzero"`

	// Only a scan has these.
	LinesSeconds   float64 `json:"lines_seconds,omitempty"`
	LinesRatio     float64 `json:"lines_ratio,omitempty"`
	LinesRange     Spread  `json:"lines_ratio_range,omitzero"`
	ScannerSeconds float64 `json:"scanner_seconds,omitempty"`
	ScannerRatio   float64 `json:"scanner_ratio,omitempty"`
	ScannerRange   Spread  `json:"scanner_ratio_range,omitzero"`
	CheckedBytes   int64   `json:"checked_bytes,omitempty"` // the part of Bytes that has checksums
}

// Spread is the lowest and the highest value that a ratio had in any one round.
type Spread [2]float64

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
		s = slices.Sorted(slices.Values(s))
		return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
	}
	compare := func(baseline []float64) (took, ratio float64, spread Spread) {
		ratios := make([]float64, len(baseline))
		for round := range ratios {
			ratios[round] = seconds[0][round] / baseline[round]
		}
		took = median(baseline)
		return took, r.Seconds / took, Spread{slices.Min(ratios), slices.Max(ratios)}
	}
	r.Seconds = median(seconds[0])
	r.RecordsPerSecond, r.BytesPerSecond = float64(r.Records)/r.Seconds, float64(r.Bytes)/r.Seconds
	if len(trials) > 1 {
		r.BaselineSeconds, r.Ratio, r.RatioRange = compare(seconds[1])
	}
	if len(trials) > 3 {
		r.LinesSeconds, r.LinesRatio, r.LinesRange = compare(seconds[2])
		r.ScannerSeconds, r.ScannerRatio, r.ScannerRange = compare(seconds[3])
	}
	b.Results = append(b.Results, r)
	return nil
}
