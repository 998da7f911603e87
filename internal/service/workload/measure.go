package workload

import (
	"context"
	"slices"
	"time"
)

// Bench times workloads and collects their results. It is not safe for concurrent use.
type Bench struct {
	Rounds int // timed runs of each workload, after one warm-up run; at least 1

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
	BaselineSeconds  float64 `json:"baseline_seconds,omitempty"`
	Ratio            float64 `json:"ratio,omitempty"`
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
	b.Results = append(b.Results, r)
	return nil
}
