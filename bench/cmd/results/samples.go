package main

import (
	"bufio"
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// Units that the benchmarks report.
const (
	perRecord    = "ns/rec"
	perRun       = "ms/run"
	latency      = "p50-µs"
	memory       = "MiB"
	tailLatency  = "p99-µs"
	firstLatency = "first-µs"
	cpuPerRun    = "cpu-ms"
	cpuPerRecord = "cpu-µs"
	calls        = "calls"
	percent      = "%size"
	stopped      = "stopped" // present if the time is a lower bound
)

// key identifies a measurement by its benchmark and one of the units that the benchmark reports.
type key struct {
	bench, unit string // such as "Scan/jlq" and "ns/rec"
}

// samples holds one figure of each kind for each round.
type samples struct {
	rounds int
	values map[key]map[int]float64
}

func newSamples(rounds int) *samples {
	return &samples{rounds: rounds, values: make(map[key]map[int]float64)}
}

// parse takes in the output of a benchmark run. A line of it is
//
//	BenchmarkScan/jlq-2    3    0.00002 allocs/rec    26.9 ms/run    26.9 ns/rec
func (s *samples) parse(round int, out string) error {
	for sc := bufio.NewScanner(strings.NewReader(out)); sc.Scan(); {
		fields := strings.Fields(sc.Text())
		if len(fields) < 4 || !strings.HasPrefix(fields[0], "Benchmark") {
			continue
		}
		bench := benchName(fields[0], runtime.GOMAXPROCS(0))
		for i := 2; i+1 < len(fields); i += 2 {
			value, err := strconv.ParseFloat(fields[i], 64)
			if err != nil {
				return fmt.Errorf("benchmark output %q: %w", sc.Text(), err)
			}
			s.add(round, key{bench, fields[i+1]}, value)
			// A benchmark that alternates jlq and jq reports both sides in one line.
			if side, ok := strings.CutSuffix(fields[i+1], "-"+perRun); ok {
				s.add(round, key{bench + "/" + side, perRun}, value)
			}
		}
	}
	return nil
}

// benchName strips what the testing package adds to the name.
func benchName(field string, procs int) string {
	name := strings.TrimPrefix(field, "Benchmark")
	if procs > 1 {
		name = strings.TrimSuffix(name, "-"+strconv.Itoa(procs))
	}
	return name
}

func (s *samples) add(round int, k key, value float64) {
	if s.values[k] == nil {
		s.values[k] = make(map[int]float64)
	}
	s.values[k][round] = value
}

// of returns the figure of each round that has it.
func (s *samples) of(k key) series {
	var out series
	for round := range s.rounds {
		if v, ok := s.values[k][round]; ok {
			out = append(out, v)
		}
	}
	return out
}

// ratio divides one figure by another, for each round that has both.
func (s *samples) ratio(of, to key) series {
	var out series
	for round := range s.rounds {
		if num, den := s.values[of][round], s.values[to][round]; num > 0 && den > 0 {
			out = append(out, num/den)
		}
	}
	return out
}

// rankRegexps copies the figures of two patterns of each shape to the names "median" and "worst".
// It ranks the patterns over all rounds, because the worst of a single round is often only disturbed.
func (s *samples) rankRegexps() {
	peer := func(own key) key { return key{own.bench, "rg-ms"} }
	for _, shape := range shapes {
		parent := "Regexp/" + shape + "/"
		var patterns []key
		for k := range s.values {
			if strings.HasPrefix(k.bench, parent) && k.unit == perRun {
				patterns = append(patterns, k)
			}
		}
		if len(patterns) == 0 {
			continue
		}
		slices.SortFunc(patterns, func(a, b key) int { return cmp.Compare(s.ratio(a, peer(a)).median(), s.ratio(b, peer(b)).median()) })
		for rank, k := range map[string]key{"median": patterns[len(patterns)/2], "worst": patterns[len(patterns)-1]} {
			s.values[key{parent + rank + "/jlq", perRun}] = s.values[k]
			s.values[key{parent + rank + "/rg", perRun}] = s.values[peer(k)]
		}
	}
}

// series is a figure over the rounds.
type series []float64

// median returns the middle one, 0 where there is none.
func (s series) median() float64 {
	if len(s) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(s))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// spread returns the least and the greatest.
func (s series) spread() (least, greatest float64) {
	if len(s) == 0 {
		return 0, 0
	}
	return slices.Min(s), slices.Max(s)
}
