package main

import "strings"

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
}

// shapes are the shapes of record. The chart shows only the first.
var shapes = []string{"standard", "flat", "nested", "long"}

var comparisons = []comparison{
	{"Follow, `SyncOS`", "GNU `tail -f`", "FollowCommand", "jlq", "tail", latency},
	{"Follow, durable", "Valkey `XREAD`", "FollowDurable", "jlq", "valkey", latency},
	{"Fetch and ack, 1 record", "Valkey", "FetchAck/records=1", "jlq", "valkey", perRecord},
	{"Fetch and ack, 100 records", "Valkey", "FetchAck/records=100", "jlq", "valkey", perRecord},
	{"Queue: enqueue, dequeue, ack", "Valkey", "QueueDurable", "jlq", "valkey", perRecord},
	{"`consume` to a pipe", "`jlq cat`", "ConsumePipe", "jlq", "cat", perRun},
	{"`cat --cursor-file` to a pipe", "`jlq cat`", "CursorPipe/*/partition", "jlq", "cat", perRun},
	{"The same, plain file", "`jlq cat`", "CursorPipe/*/file", "jlq", "cat", perRun},
	{"The same, partition with `--jq`", "`jlq cat --jq`", "CursorPipe/*/jq", "jlq", "cat", perRun},

	{"First scan", "`bufio.Scanner`", "Scan", "jlq-first", "scanner", perRecord},
	{"First scan", "read+split", "Scan", "jlq-first", "lines", perRecord},
	{"First scan", "`read(2)`", "Scan", "jlq-first", "read", perRecord},
	{"Repeated scan", "`bufio.Scanner`", "Scan", "jlq", "scanner", perRecord},
	{"Repeated scan", "read+split", "Scan", "jlq", "lines", perRecord},
	{"Repeated scan", "`read(2)`", "Scan", "jlq", "read", perRecord},
	{"Scan, not in the page cache", "read+split", "ScanCold", "jlq", "lines", perRecord},
	{"`Records` and `Decode`, 11 fields", "`sonic.Unmarshal`", "Decode/event/cores=2", "jlq-records", "sonic", perRecord},
	{"Typed scan, 11 fields", "`sonic.Unmarshal`", "Decode/event/cores=2", "jlq", "sonic", perRecord},
	{"Typed scan, 11 fields", "`encoding/json`", "Decode/event/cores=2", "jlq", "json", perRecord},
	{"Typed scan, two cores", "`sonic.Unmarshal`", "Decode/*/cores=2", "jlq", "sonic", perRecord},
	{"Typed scan, one core", "`sonic.Unmarshal`", "Decode/*/cores=1", "jlq", "sonic", perRecord},
	{"A group that acks every record", "read+split", "Scan", "jlq-group", "lines", perRecord},
	{"First `Get` in a segment", "jlq, no checksums", "FirstGet", "jlq", "jlq-unchecked", perRecord},
	{"Random read, 10,000 records", "tidwall/wal", "Random/n=10000", "jlq", "tidwall", perRecord},
	{"Random read, 1 million", "tidwall/wal", "Random/n=1000000", "jlq", "tidwall", perRecord},
	{"Random read, 1 million", "one `pread`", "Random/n=1000000", "jlq", "pread", perRecord},
	{"Random read, 300 segments", "one `pread`", "RandomSegments/segments=300", "jlq", "pread", perRecord},
	{"Random read, 3,000 segments", "one `pread`", "RandomSegments/segments=3000", "jlq", "pread", perRecord},

	{"Single append", "Prometheus wlog", "AppendOne", "jlq-frame", "wlog", perRecord},
	{"Batch append", "Prometheus wlog", "AppendBatch", "jlq-frame", "wlog", perRecord},
	{"Batch append, validated", "Prometheus wlog", "AppendBatch", "jlq-strict", "wlog", perRecord},
	{"Fsync append, 1 goroutine", "`write`, `fdatasync`", "SyncOne", "jlq", "fdatasync", perRecord},
	{"Fsync append, 1 goroutine", "raft-wal", "SyncOne", "jlq", "raft-wal", perRecord},
	{"Fsync append, 64 goroutines", "bbolt", "SyncMany", "jlq", "bbolt", perRecord},
	{"`append` of a file", "`dd conv=fsync`", "AppendFile/*", "jlq", "dd", perRun},
	{"POST of 1 record", "net/http, library", "Post/segments=1", "jlq", "floor", perRecord},
	{"POST of 1 record", "Valkey `XADD`", "Post/segments=1", "jlq", "valkey", perRecord},
	{"The same, 300 segments", "Valkey `XADD`", "Post/segments=300", "jlq", "valkey", perRecord},

	{"Numeric filter, plain file", "DuckDB", "Query/*/filter", "jlq-file", "duckdb", perRun},
	{"Numeric filter, partition", "DuckDB", "Query/*/filter", "jlq", "duckdb", perRun},
	{"`cat --level`", "simdjson", "Query/*/level", "jlq", "simdjson", perRun},
	{"`--jq`, select and project", "simdjson", "Query/*/jq", "jlq", "simdjson", perRun},
	{"`count --by`", "DuckDB", "Query/*/count", "jlq", "duckdb", perRun},
	{"`count --by --every --stats`", "DuckDB", "Query/*/stats", "jlq", "duckdb", perRun},
	{"`count --by`, a million groups", "DuckDB", "ManyGroups/groups", "jlq", "duckdb", perRun},
	{"Histogram by level, repeated", "DuckDB, Parquet", "Histogram", "jlq", "duckdb", perRun},
	{"`cat -F csv`, three fields", "DuckDB CSV", "Query/*/export", "jlq-csv", "duckdb", perRun},
	{"`cat -F log`", "simdjson", "Query/*/log", "jlq", "simdjson", perRun},
	{"`grep`, one literal", "ripgrep", "Query/*/literal", "jlq-file", "rg", perRun},
	{"`grep -i`, one literal", "ripgrep", "Query/*/case", "jlq-file", "rg", perRun},
	{"`grep`, median of 12 regexps", "ripgrep", "Regexp/*/median", "jlq", "rg", perRun},
	{"`grep`, worst of 12 regexps", "ripgrep", "Regexp/*/worst", "jlq", "rg", perRun},
	{"`grep -c`, topic of 4", "one partition", "Query/*/topic", "jlq", "jlq-partition", perRun},
	{"`grep -Ff`, 300 IDs", "ripgrep", "Query/*/ids300", "jlq", "rg", perRun},
	{"`grep -Ff`, 10,000 IDs", "ripgrep", "Query/*/ids10000", "jlq", "rg", perRun},
	{"One ID, search index", "`jlq get`", "Query/*/id", "jlq", "jlq-get", perRun},
	{"One ID in 10 million", "ripgrep", "LargeLookup/id", "jlq", "rg", perRun},
	{"Start-up", "empty Go program", "Start", "jlq", "empty", perRun},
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
