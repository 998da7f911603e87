package main

import (
	"fmt"
	"strconv"

	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/service/workload"
)

// benchTable lays out jlq's own figures.
func benchTable(results []workload.Result) *ui.Table {
	t := ui.NewTable("lrrrrr")
	t.Add("workload", "readers", "records", "ms", "ns/record", "speed")
	for _, r := range results {
		t.Add(r.Workload, strconv.Itoa(r.Readers), ui.Int(r.Records), benchFigure(r.Seconds*1e3),
			fmt.Sprintf("%.0f", 1e9/r.RecordsPerSecond), ui.Bytes(int64(r.BytesPerSecond))+"/s")
	}
	t.Note("A higher speed and a lower time are better.")
	return t
}

// baselineTable compares each workload with its baselines. It is a table of its own so that both fit 80 columns.
func baselineTable(results []workload.Result) *ui.Table {
	t := ui.NewTable("llrrrl")
	t.Add("workload", "baseline", "speed", "ratio", "range", "faster")
	for _, r := range results {
		add := func(name string, seconds, ratio float64, spread workload.Spread) {
			if seconds == 0 {
				return
			}
			lowest, highest := spread[0], spread[1]
			faster := "too close to call"
			if highest < 1 {
				faster = "jlq"
			} else if lowest > 1 {
				faster = "baseline"
			}
			t.Add(r.Workload, name, ui.Bytes(int64(float64(r.Bytes)/seconds))+"/s", benchFigure(ratio),
				benchFigure(lowest)+" to "+benchFigure(highest), faster)
		}
		add("read(2)", r.BaselineSeconds, r.Ratio, r.RatioRange)
		add("read+split", r.LinesSeconds, r.LinesRatio, r.LinesRange)
		add("bufio.Scanner", r.ScannerSeconds, r.ScannerRatio, r.ScannerRange)
	}
	t.Note("The ratio is jlq's time divided by the baseline's. Its range covers all rounds.")
	return t
}

// benchFigure gives a larger figure fewer decimals, to keep its column narrow.
func benchFigure(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}
