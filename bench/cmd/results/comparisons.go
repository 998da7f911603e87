package main

import (
	"fmt"
	"strings"
)

// step is one run of a benchmark binary.
type step struct {
	peers     bool   // the benchmark is in the module bench/peers, instead of in bench
	bench     string // the value of -test.bench, without "Benchmark"
	benchtime string
}

// commandTime repeats the short commands, which vary the most, and runs the long ones once.
const commandTime = "200ms"

// largeSteps run once, because they take the longest.
var largeSteps = []step{
	{false, "LargeMemory$/standard", "1x"},
	{false, "LargeViewer$", "1s"},
	{false, "ReaderHeap$", "1x"},
}

// roundSteps lists the steps of a round. The two sides of a ratio are adjacent.
var roundSteps = []step{
	{false, "Query$/standard", commandTime},
	{false, "Query$/flat", commandTime},
	{false, "Query$/nested", commandTime},
	{false, "Query$/long", commandTime},
	{false, "Regexp$", "3x"},
	{false, "CursorPipe$", "3x"},
	{false, "ManyGroups$", commandTime},
	{false, "Histogram$", "12x"},
	{false, "LargeLookup$", commandTime},
	{false, "Start$/^(empty|jlq)$", "100x"},
	{false, "Viewer$", "500ms"},
	{false, "(AppendBatch|AppendOne)$/^jlq-(frame|strict)$", "3x"},
	{true, "(AppendBatch|AppendOne)$/^wlog$", "3x"},
	{true, "SyncOne$/^raft-wal$", "3x"},
	{false, "(SyncOne|SyncMany)$/^(fdatasync|jlq)$", "5x"},
	{true, "SyncMany$/^bbolt$", "3x"},
	{false, "Scan$/^(read|lines|scanner|jlq|jlq-first|jlq-group)$", "15x"},
	{false, "ScanCold$", "3x"},
	{false, "Decode$/event/cores=2/^(json|sonic|jlq|jlq-records)$", "3x"},
	{false, "Decode$/(standard|flat|nested|long)/cores/^(sonic|jlq)$", "1x"},
	{false, "FirstGet$", "15x"},
	{false, "Random$/n/^(jlq|pread)$", "5x"},
	{true, "Random$/n/^tidwall$", "5x"},
	{false, "RandomSegments$", "3x"},
	{false, "AppendFile$", "2x"},
	{false, "Post$", "2x"},
	{false, "(FollowCommand|FollowDurable)$", "2x"},
	{false, "(FetchAck|QueueDurable|ConsumePipe)$", "3x"},
}

// comparison is one workload on which jlq is compared with another program. It becomes a row of the results
// table and a bar of the chart.
type comparison struct {
	work, against string
	bench         string // the name of the parent benchmark; a "*" in it stands for the name of a kind of test record
	own, peer     string // the names of the sub-benchmarks for jlq and for the other program
	unit          string
	target        float64 // the highest acceptable ratio of jlq's time to the other's; 0 if there is no target
}

// shapes are the shapes of record. Targets and the chart refer to the first.
var shapes = []string{"standard", "flat", "nested", "long"}

var comparisons = []comparison{
	{"Follow, `SyncOS`", "GNU `tail -f`", "FollowCommand", "jlq", "tail", latency, 4},
	{"Follow, durable", "Valkey `XREAD`", "FollowDurable", "jlq", "valkey", latency, 1.2},
	{"Fetch and ack, 1 record", "Valkey", "FetchAck/records=1", "jlq", "valkey", perRecord, 2.5},
	{"Fetch and ack, 100 records", "Valkey", "FetchAck/records=100", "jlq", "valkey", perRecord, 1},
	{"Queue: enqueue, dequeue, ack", "Valkey", "QueueDurable", "jlq", "valkey", perRecord, 1.2},
	{"`consume` to a pipe", "`jlq cat`", "ConsumePipe", "jlq", "cat", perRun, 1.5},
	{"`cat --cursor-file` to a pipe", "`jlq cat`", "CursorPipe/*/partition", "jlq", "cat", perRun, 1.3},
	{"The same, plain file", "`jlq cat`", "CursorPipe/*/file", "jlq", "cat", perRun, 0},
	{"The same, partition with `--jq`", "`jlq cat --jq`", "CursorPipe/*/jq", "jlq", "cat", perRun, 0},

	{"First scan", "`bufio.Scanner`", "Scan", "jlq-first", "scanner", perRecord, 0},
	{"First scan", "read+split", "Scan", "jlq-first", "lines", perRecord, 1.15},
	{"First scan", "`read(2)`", "Scan", "jlq-first", "read", perRecord, 0},
	{"Repeated scan", "`bufio.Scanner`", "Scan", "jlq", "scanner", perRecord, 0},
	{"Repeated scan", "read+split", "Scan", "jlq", "lines", perRecord, 1.15},
	{"Repeated scan", "`read(2)`", "Scan", "jlq", "read", perRecord, 1.25},
	{"Scan, not in the page cache", "read+split", "ScanCold", "jlq", "lines", perRecord, 0},
	{"`Records` and `Decode`, 11 fields", "`sonic.Unmarshal`", "Decode/event/cores=2", "jlq-records", "sonic", perRecord, 1.25},
	{"Typed scan, 11 fields", "`sonic.Unmarshal`", "Decode/event/cores=2", "jlq", "sonic", perRecord, 0.75},
	{"Typed scan, 11 fields", "`encoding/json`", "Decode/event/cores=2", "jlq", "json", perRecord, 0.16},
	{"Typed scan, two cores", "`sonic.Unmarshal`", "Decode/*/cores=2", "jlq", "sonic", perRecord, 0},
	{"Typed scan, one core", "`sonic.Unmarshal`", "Decode/*/cores=1", "jlq", "sonic", perRecord, 0},
	{"A group that acks every record", "read+split", "Scan", "jlq-group", "lines", perRecord, 1.8},
	{"First `Get` in a segment", "jlq, no checksums", "FirstGet", "jlq", "jlq-unchecked", perRecord, 1.15},
	{"Random read, 10,000 records", "tidwall/wal", "Random/n=10000", "jlq", "tidwall", perRecord, 1},
	{"Random read, 1 million", "tidwall/wal", "Random/n=1000000", "jlq", "tidwall", perRecord, 0},
	{"Random read, 1 million", "one `pread`", "Random/n=1000000", "jlq", "pread", perRecord, 0.4},
	{"Random read, 300 segments", "one `pread`", "RandomSegments/segments=300", "jlq", "pread", perRecord, 1},
	{"Random read, 3,000 segments", "one `pread`", "RandomSegments/segments=3000", "jlq", "pread", perRecord, 1},

	{"Single append", "Prometheus wlog", "AppendOne", "jlq-frame", "wlog", perRecord, 1},
	{"Batch append", "Prometheus wlog", "AppendBatch", "jlq-frame", "wlog", perRecord, 0},
	{"Batch append, validated", "Prometheus wlog", "AppendBatch", "jlq-strict", "wlog", perRecord, 0},
	{"Fsync append, 1 goroutine", "`write`, `fdatasync`", "SyncOne", "jlq", "fdatasync", perRecord, 1.1},
	{"Fsync append, 1 goroutine", "raft-wal", "SyncOne", "jlq", "raft-wal", perRecord, 0},
	{"Fsync append, 64 goroutines", "bbolt", "SyncMany", "jlq", "bbolt", perRecord, 0},
	{"`append` of a file", "`dd conv=fsync`", "AppendFile/*", "jlq", "dd", perRun, 1.4},
	{"POST of 1 record", "net/http, library", "Post/segments=1", "jlq", "floor", perRecord, 0},
	{"POST of 1 record", "Valkey `XADD`", "Post/segments=1", "jlq", "valkey", perRecord, 2},
	{"The same, 300 segments", "Valkey `XADD`", "Post/segments=300", "jlq", "valkey", perRecord, 2},

	{"Numeric filter, plain file", "DuckDB", "Query/*/filter", "jlq-file", "duckdb", perRun, 0.6},
	{"Numeric filter, partition", "DuckDB", "Query/*/filter", "jlq", "duckdb", perRun, 0.35},
	{"`cat --level`", "simdjson", "Query/*/level", "jlq", "simdjson", perRun, 1.2},
	{"`--jq`, select and project", "simdjson", "Query/*/jq", "jlq", "simdjson", perRun, 3},
	{"`count --by`", "DuckDB", "Query/*/count", "jlq", "duckdb", perRun, 0.5},
	{"`count --by --every --stats`", "DuckDB", "Query/*/stats", "jlq", "duckdb", perRun, 0.7},
	{"`count --by`, a million groups", "DuckDB", "ManyGroups/groups", "jlq", "duckdb", perRun, 0.9},
	{"Histogram by level, repeated", "DuckDB, Parquet", "Histogram", "jlq", "duckdb", perRun, 1},
	{"`cat -F csv`, three fields", "DuckDB CSV", "Query/*/export", "jlq-csv", "duckdb", perRun, 0.7},
	{"`cat -F log`", "simdjson", "Query/*/log", "jlq", "simdjson", perRun, 1.8},
	{"`grep`, one literal", "ripgrep", "Query/*/literal", "jlq-file", "rg", perRun, 0.9},
	{"`grep -i`, one literal", "ripgrep", "Query/*/case", "jlq-file", "rg", perRun, 0.9},
	{"`grep`, median of 12 regexps", "ripgrep", "Regexp/*/median", "jlq", "rg", perRun, 1.5},
	{"`grep`, worst of 12 regexps", "ripgrep", "Regexp/*/worst", "jlq", "rg", perRun, 2},
	{"`grep -c`, topic of 4", "one partition", "Query/*/topic", "jlq", "jlq-partition", perRun, 1.3},
	{"`grep -Ff`, 300 IDs", "ripgrep", "Query/*/ids300", "jlq", "rg", perRun, 1},
	{"`grep -Ff`, 10,000 IDs", "ripgrep", "Query/*/ids10000", "jlq", "rg", perRun, 1},
	{"One ID, search index", "`jlq get`", "Query/*/id", "jlq", "jlq-get", perRun, 1.7},
	{"One ID in 10 million", "ripgrep", "LargeLookup/id", "jlq", "rg", perRun, 0.1},
	{"Start-up", "empty Go program", "Start", "jlq", "empty", perRun, 0},
}

// key names one side's figure for a shape.
func (c comparison) key(shape, side string) key {
	return key{strings.Replace(c.bench, "*", shape, 1) + "/" + side, c.unit}
}

// ratio returns jlq's time divided by the peer's, for each round.
func (c comparison) ratio(s *samples, shape string) series {
	if shape != shapes[0] && !strings.Contains(c.bench, "*") {
		return nil
	}
	return s.ratio(c.key(shape, c.own), c.key(shape, c.peer))
}

// targetCell returns the target, if there is one, and whether ratio misses it.
func (c comparison) targetCell(ratio series) string {
	if c.target == 0 {
		return ""
	}
	return fmt.Sprint(c.target) + missedMark(ratio, c.target)
}

func missedMark(s series, target float64) string {
	if s.median() > target {
		return ", **missed**"
	}
	return ""
}
