package main

import (
	"regexp"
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

// largeSteps run once, after the last round, because they take the longest and fill the page cache.
var largeSteps = []step{
	{false, "Serve$/tails", "1x"},
	{false, "LargeMemory$/standard/^(index|filter|stats)$", "1x"},
	{false, "LargeLookup$/id/^(rg|jlq)$", "5x"},
}

// roundSteps lists the steps of a round. The two sides of a ratio are adjacent.
var roundSteps = []step{
	{false, "Query$/./^(index|filter|count|stats|level|jq|literal|export|log|ids300)$", commandTime},
	{false, "Regexp$/standard", "3x"},
	{false, "LongLines$", "5x"},
	{false, "SmallFiles$", "3x"},
	{false, "SmallFileQueries$", "3x"},
	{false, "ManyGroups$", commandTime},
	{false, "Sort$/sort-(top|all)/^(duckdb|jlq-file)$", commandTime},
	{false, "TimeSearch$", "9x"},
	{false, "Latest$/count-trace/^(duckdb|jlq-file)$", commandTime},
	{false, "JQ$/standard/./^(tsv|delete)$", "1x"},
	{false, "Start$/^(empty|jlq)$", "50x"},
	{false, "Viewer$/end/^(jlq-file|less|lnav)$", commandTime},
	{false, "Viewer$/jump/^(jlq|less)$", commandTime},
	{false, "ReadPath$", "5x"},
	{false, "(MergeTopic|FilterGzip)$", "3x"},
	{false, "FirstGets$", "9x"},
	{false, "CursorTree$", "9x"},
	{false, "Cursor(AfterCompression|PartitionInTree)$", "5x"},
	{false, "FollowBesideQuietLogs$", "3x"},
	{false, "Ranges$", "9x"},
	{false, "(Followers|Calls)$", "1x"},
	{false, "Original(Write|Read)$/^(jlq|jlq-os|naive)$", "25x"},
	{false, "(AppendBatch|AppendOne)$/^jlq-(frame|strict)$", "3x"},
	{true, "(AppendBatch|AppendOne)$/^wlog$", "3x"},
	{true, "SyncOne$/^raft-wal$", "3x"},
	{false, "(SyncOne|SyncMany)$/^(fdatasync|jlq)$", "5x"},
	{true, "SyncMany$/^bbolt$", "3x"},
	{false, "Scan$/^(read|lines|scanner|jlq|jlq-first|jlq-group)$", "9x"},
	{false, "ScanCold$", "3x"},
	{false, "Decode$/event/cores=2/^(json|sonic|jlq|jlq-records)$", "1x"},
	{false, "Random$/n/^(jlq|pread)$", "5x"},
	{true, "Random$/n/^tidwall$", "5x"},
	{false, "AppendFile$/standard", "3x"},
	{false, "AuditAppend$/batch=100$", "1x"},
	{false, "Post$/segments=1$/^(jlq|valkey)$", "2x"},
	{false, "Serve$/^(stream|append)$/^(FileServer|jlq|command|post-1000)$", "1x"},
	{false, "(FollowCommand|FollowDurable)$", "2x"},
	{false, "(FetchAck|QueueDurable|ConsumePipe)$", "2x"},
	{false, "Cluster$/^(scan|append-one|append-batch)$/^(jlq|nats.go|local)$", "1x"},
}

// comparison is one workload on which jlq is compared with a peer, which is another program or
// another use of jlq. It becomes a row of a table.
type comparison struct {
	work, against string
	bench         string // the name of the parent benchmark; a "*" in it stands for the name of a kind of test record
	own, peer     string // the names of the sub-benchmarks for jlq and for the peer
	unit          string
}

// shapes are the shapes of record. The chart shows only the first.
var shapes = []string{"standard", "flat", "nested", "long"}

// figure is a measurement that has no peer.
type figure struct {
	title string
	key   key
}

// section is a part of the results page. The manual links to some of the titles.
type section struct {
	title, note string
	charted     bool // the chart has a bar for each comparison
	comparisons []comparison
	figures     []figure
}

var sections = []section{
	{
		title:   "Appends",
		charted: true,
		note:    "A batch has 100 records. Appends without fsync check only the framing unless marked as validated.",
		comparisons: []comparison{
			{"10,000 appends of 11 bytes", "minimal log", "OriginalWrite", "jlq-os", "naive", perRun},
			{"Single append", "Prometheus wlog", "AppendOne", "jlq-frame", "wlog", perRecord},
			{"Batch append", "Prometheus wlog", "AppendBatch", "jlq-frame", "wlog", perRecord},
			{"Batch append, validated", "Prometheus wlog", "AppendBatch", "jlq-strict", "wlog", perRecord},
			{"Fsync append, 1 goroutine", "`write`, `fdatasync`", "SyncOne", "jlq", "fdatasync", perRecord},
			{"Fsync append, 1 goroutine", "raft-wal", "SyncOne", "jlq", "raft-wal", perRecord},
			{"Fsync append, 64 goroutines", "bbolt", "SyncMany", "jlq", "bbolt", perRecord},
			{"`append` of a file", "`dd conv=fsync`", "AppendFile/standard", "jlq", "dd", perRun},
			{"The same with an idempotency key", "`dd conv=fsync`", "AppendFile/standard", "jlq-keyed", "dd", perRun},
		},
		figures: []figure{
			{"Fsyncs of `append` from a busy pipe, per MiB", key{"Calls/pipe", calls}},
		},
	},
	{
		title:   "Reads from Go",
		charted: true,
		note:    "Only jlq compares checksums. A first scan includes opening the log. The peer read+split only reads the file and finds its newlines.",
		comparisons: []comparison{
			{"Scan of 10,000 11-byte records", "minimal log", "OriginalRead", "jlq", "naive", perRun},
			{"First scan", "`bufio.Scanner`", "Scan", "jlq-first", "scanner", perRecord},
			{"First scan", "read+split", "Scan", "jlq-first", "lines", perRecord},
			{"First scan", "`read(2)`", "Scan", "jlq-first", "read", perRecord},
			{"Repeated scan", "`bufio.Scanner`", "Scan", "jlq", "scanner", perRecord},
			{"Scan, not in the page cache", "read+split", "ScanCold", "jlq", "lines", perRecord},
			{"A group that acks every record", "read+split", "Scan", "jlq-group", "lines", perRecord},
			{"Typed scan, 11 fields", "`sonic.Unmarshal`", "Decode/event/cores=2", "jlq", "sonic", perRecord},
			{"Typed scan, 11 fields", "`encoding/json`", "Decode/event/cores=2", "jlq", "json", perRecord},
			{"`Records` and `Decode`, 11 fields", "`sonic.Unmarshal`", "Decode/event/cores=2", "jlq-records", "sonic", perRecord},
			{"Random read, 10,000 records", "tidwall/wal", "Random/n=10000", "jlq", "tidwall", perRecord},
			{"Random read, 1 million", "tidwall/wal", "Random/n=1000000", "jlq", "tidwall", perRecord},
			{"Random read, 1 million", "one `pread`", "Random/n=1000000", "jlq", "pread", perRecord},
		},
		figures: []figure{
			{"System calls of a `Get` in an indexed plain file", key{"Calls/get", calls}},
		},
	},
	{
		title: "Parallel readers and pages",
		note:  "The readers are goroutines that share one `Log`. Each starts at another offset, and together they read every record once.",
		comparisons: []comparison{
			{"2 readers", "one reader", "Ranges", "readers=2", "readers=1", perRecord},
			{"8 readers", "one reader", "Ranges", "readers=8", "readers=1", perRecord},
			{"64 readers", "one reader", "Ranges", "readers=64", "readers=1", perRecord},
			{"`Range` in pages of 100 records", "one scan", "Ranges", "pages", "readers=1", cpuPerRun},
		},
	},
	{
		title:   "Queries",
		charted: true,
		note:    "The peers read a plain file, as do `grep`, `--sort` and `--latest`. Unless marked, other commands read a partition, which was validated on append.",
		comparisons: []comparison{
			{"Numeric filter, plain file", "DuckDB", "Query/*/filter", "jlq-file", "duckdb", perRun},
			{"Numeric filter, partition", "DuckDB", "Query/*/filter", "jlq", "duckdb", perRun},
			{"`cat --level`", "simdjson", "Query/*/level", "jlq", "simdjson", perRun},
			{"`--jq`, select and project", "simdjson", "Query/*/jq", "jlq", "simdjson", perRun},
			{"`--jq` with `@tsv`, a fifth of the log", "jq", "JQ/standard/compute/tsv", "jlq", "jq", perRun},
			{"The same with `del`", "jq", "JQ/standard/edit/delete", "jlq", "jq", perRun},
			{"`count --by`", "DuckDB", "Query/*/count", "jlq", "duckdb", perRun},
			{"`count --by --every --stats`", "DuckDB", "Query/*/stats", "jlq", "duckdb", perRun},
			{"`count --by`, a million groups", "DuckDB", "ManyGroups/groups", "jlq", "duckdb", perRun},
			{"`count --latest`, unique values", "DuckDB", "Latest/latest-count-trace", "jlq-file", "duckdb", perRun},
			{"`--sort`, the first 10", "DuckDB", "Sort/sort-top", "jlq-file", "duckdb", perRun},
			{"`--sort`, all records", "DuckDB", "Sort/sort-all", "jlq-file", "duckdb", perRun},
			{"`cat -F csv`, three fields", "DuckDB CSV", "Query/*/export", "jlq-csv", "duckdb", perRun},
			{"`cat -F log`", "simdjson", "Query/*/log", "jlq", "simdjson", perRun},
			{"`grep`, one literal", "ripgrep", "Query/*/literal", "jlq-file", "rg", perRun},
			{"`grep`, median of 12 regexps", "ripgrep", "Regexp/standard/median", "jlq", "rg", perRun},
			{"`grep`, worst of 12 regexps", "ripgrep", "Regexp/standard/worst", "jlq", "rg", perRun},
			{"`grep -Ff`, 300 IDs", "ripgrep", "Query/*/ids300", "jlq", "rg", perRun},
			{"Start-up", "empty Go program", "Start", "jlq", "empty", perRun},
		},
	},
	{
		title: "Searches by time",
		note:  "`count --since --until` finds one hour in ten million records, of which 300 are ten hours late. Every result is exact.",
		comparisons: []comparison{
			{"A partition", "DuckDB on Parquet", "TimeSearch/partition", "jlq", "duckdb", perRun},
			{"A plain file", "DuckDB on JSON", "TimeSearch/file", "jlq", "duckdb", perRun},
		},
	},
	{
		title: "Long lines and small files",
		note:  "The long lines are a plain file of 300 MB, in which every eighth record has 1 to 7 MB. The small files are a tree of 10,000 files of 25 KB.",
		comparisons: []comparison{
			{"Long lines: `count --since`, the last tenth", "the same with `--where`", "LongLines/since-tenth", "jlq", "filter", perRun},
			{"Long lines: `count --since`, nine tenths", "the same with `--where`", "LongLines/since-most", "jlq", "filter", perRun},
			{"Long lines: `grep`", "ripgrep", "LongLines/grep", "jlq", "rg", perRun},
			{"Long lines: `count`", "`wc -l`", "LongLines/count", "jlq", "wc", perRun},
			{"Long lines: `count --by`", "DuckDB", "LongLines/by", "jlq", "duckdb", perRun},
			{"Small files: `grep --recursive`", "ripgrep", "SmallFiles/grep", "jlq", "rg", perRun},
			{"Small files: `count`", "`rg --count`", "SmallFiles/count", "jlq", "rg", perRun},
			{"Small files: `cat --level error`", "ripgrep", "SmallFiles/level", "jlq", "rg", perRun},
			{"Small files: `count --by level`", "DuckDB", "SmallFileQueries", "by", "duckdb", perRun},
			{"Small files: `count --since`", "`count --by level`", "SmallFileQueries", "since", "by", perRun},
			{"Small files: `tail`", "`grep`", "SmallFileQueries", "tail", "grep", perRun},
		},
	},
	{
		title: "Other ways to read",
		note:  "Each command is compared with a simpler jlq command. A search matches one record unless the row says otherwise.",
		comparisons: []comparison{
			{"`grep`, not in the page cache", "the same on one core", "ReadPath/cold", "jlq", "base", perRun},
			{"`tail -n 5 --grep` without a match", "`grep`", "ReadPath/backward", "jlq", "base", perRun},
			{"`tail -f --grep`, until it waits", "`grep`", "ReadPath/backlog", "jlq", "base", cpuPerRun},
			{"`grep`, topic of 4 partitions", "one partition", "ReadPath/grep4", "jlq", "base", cpuPerRun},
			{"`head --grep`, topic of 4", "one partition", "ReadPath/head4", "jlq", "base", cpuPerRun},
			{"`grep`, topic of 64", "one partition", "ReadPath/grep64", "jlq", "base", cpuPerRun},
			{"`tail -n 10000`, topic of 64", "`cat -r -n 10000`", "ReadPath/tail64", "jlq", "base", cpuPerRun},
			{"`consume --where`", "`cat --where`", "ReadPath/consume", "jlq", "base", cpuPerRun},
			{"`consume` to a pipe", "`jlq cat`", "ConsumePipe", "jlq", "cat", perRun},
			{"`--jq` with `ltrimstr`", "the plain projection", "ReadPath/ltrimstr", "jlq", "base", cpuPerRun},
		},
	},
	{
		title: "Merges, gzip and first reads",
		note:  "Each peer does the least that the work requires. `sort -m` compares bytes, and parses no time.",
		comparisons: []comparison{
			{"`cat` of a topic in time order, 4 partitions", "`sort -m`", "MergeTopic/topic4", "jlq", "sort", perRun},
			{"The same with 64 partitions", "`sort -m`", "MergeTopic/topic64", "jlq", "sort", perRun},
			{"A filter on a gzip file", "decoding alone", "FilterGzip", "jlq", "decode", perRun},
			{"The first 2,500 random reads in a segment", "reading and checking their blocks", "FirstGets", "jlq", "blocks", perRun},
		},
	},
	{
		title: "Cursors",
		note:  "`cat --cursor-file` continues in a tree of 10,000 files, of which ten have grown. The peer only asks for the size of each file.",
		comparisons: []comparison{
			{"With `--recursive`", "`find -printf %s`", "CursorTree", "jlq-recursive", "find", perRun},
			{"With a quoted wildcard", "`find -printf %s`", "CursorTree", "jlq-wildcard", "find", perRun},
		},
	},
	{
		title: "Cursors and followers of a set",
		note:  "The figures are CPU time. Each peer is jlq itself, on the part of the set that the work needs.",
		comparisons: []comparison{
			{"A cursor's run after a compressing rotation", "`count` of the archive", "CursorAfterCompression", "jlq", "count", cpuPerRun},
			{"A filter with a cursor, over a tree that holds a partition", "the same on that partition", "CursorPartitionInTree", "jlq", "alone", cpuPerRun},
			{"Following one busy log beside 200 quiet ones", "the same beside 2", "FollowBesideQuietLogs", "200", "2", cpuPerRun},
		},
	},
	{
		title: "Followers",
		note: "Each follower is a process of `jlq tail -f`, and shares the cores with the writer. The writer pauses for 1 ms before each record.\n" +
			"Unless the writer waits for it, jlq reads such a partition in batches, which delays a record by up to 100 ms. GNU tail wakes for each record.",
		comparisons: []comparison{
			{"Delivery while the writer waits, `SyncOS`", "GNU `tail -f`", "FollowCommand", "jlq", "tail", latency},
			{"The same, durable", "Valkey `XREAD`", "FollowDurable", "jlq", "valkey", latency},
			{"A follower of a busy log, per record", "GNU `tail -f`", "Followers", "jlq=1", "tail=1", cpuPerRecord},
			{"Fsync append beside 1 follower", "GNU `tail -f`", "Followers", "jlq=1", "tail=1", latency},
			{"Fsync append beside 10 followers", "10 of GNU `tail -f`", "Followers", "jlq=10", "tail=10", latency},
			{"Fsync append beside 10 followers", "no follower", "Followers", "jlq=10", "none", latency},
			{"Fsync append beside 100 followers", "100 of GNU `tail -f`", "Followers", "jlq=100", "tail=100", latency},
			{"Fsync append beside 100 followers", "no follower", "Followers", "jlq=100", "none", latency},
			{"Beside 100 followers, 99th percentile", "100 of GNU `tail -f`", "Followers", "jlq=100", "tail=100", tailLatency},
			{"Beside 100 followers, before batching begins", "100 of GNU `tail -f`", "Followers", "jlq=100", "tail=100", firstLatency},
		},
	},
	{
		title: "Search index and memory",
		note:  "The large log has ten times as many records, and is measured once. The memory of `--stats` grows with the numbers that it keeps for exact percentiles.",
		comparisons: []comparison{
			{"One ID in the large log, indexed", "ripgrep", "LargeLookup/id", "jlq", "rg", perRun},
		},
		figures: []figure{
			{"Index build", key{"Query/standard/index", perRun}},
			{"Index size", key{"Query/standard/index", percent}},
			{"Large log: index build", key{"LargeMemory/standard/index", perRun}},
			{"Large log: peak memory of the build", key{"LargeMemory/standard/index", memory}},
			{"Large log: peak memory of the numeric filter", key{"LargeMemory/standard/filter/jlq", memory}},
			{"Large log: peak memory of `--every --stats`", key{"LargeMemory/standard/stats/jlq", memory}},
		},
	},
	{
		title: "Viewer",
		note:  "`jlq browse` and its peers are timed from their start until the record is on the screen. The plain file has no index.",
		comparisons: []comparison{
			{"The end of a plain file", "lnav", "Viewer/end", "jlq-file", "lnav", perRun},
			{"The end of a plain file", "`less +G`", "Viewer/end", "jlq-file", "less", perRun},
			{"The middle record of a partition", "`less +Ng`", "Viewer/jump", "jlq", "less", perRun},
		},
	},
	{
		title: "Audit logs",
		note:  "Each batch has 100 records, and is synced.",
		comparisons: []comparison{
			{"Signed append", "unsigned", "AuditAppend/batch=100", "audit", "plain", perRecord},
			{"The same with a shared writer", "unsigned, shared", "AuditAppend/batch=100", "audit-shared", "plain-shared", perRecord},
		},
	},
	{
		title: "Server",
		note: "Clients are on loopback. Requests for one record come from 32 connections. Valkey syncs before each reply, as jlq does.\n" +
			"The row with live tails times 400 requests. The tails fall behind, because the server limits their reads.",
		comparisons: []comparison{
			{"POST of 1 record", "Valkey `XADD`", "Post/segments=1", "jlq", "valkey", perRecord},
			{"POST of 1,000 records", "`jlq append`", "Serve/append", "post-1000", "command", perRecord},
			{"The same with 500 live tails, 100 of them stalled; one round", "no tail", "Serve/tails", "n=500", "n=0", perRecord},
			{"Stream a log", "`http.FileServer`", "Serve/stream", "jlq", "FileServer", perRecord},
			{"Fetch and ack, 1 record", "Valkey", "FetchAck/records=1", "jlq", "valkey", perRecord},
			{"Fetch and ack, 100 records", "Valkey", "FetchAck/records=100", "jlq", "valkey", perRecord},
			{"Without a server: enqueue, dequeue, ack", "Valkey", "QueueDurable", "jlq", "valkey", perRecord},
		},
	},
	{
		title: "Cluster",
		note: "Three NATS servers sync each write, and share the cores and the disk with the client. Separate hosts add network latency, but have their own cores and disks.\n" +
			"The peer nats.go uses the same servers. The rows against a local log show the cost of replication, not that of the client.",
		comparisons: []comparison{
			{"Single append", "nats.go, publish", "Cluster/append-one", "jlq", "nats.go", perRecord},
			{"Append in batches of 1,000", "nats.go, atomic batch", "Cluster/append-batch", "jlq", "nats.go", perRecord},
			{"Scan", "nats.go, ordered consumer", "Cluster/scan", "jlq", "nats.go", perRecord},
			{"Single append", "a local log", "Cluster/append-one", "jlq", "local", perRecord},
			{"Append in batches of 1,000", "a local log", "Cluster/append-batch", "jlq", "local", perRecord},
			{"Scan", "a local log", "Cluster/scan", "jlq", "local", perRecord},
		},
	},
}

// headlines are the rows of the table in the project's README. Each repeats a row of the sections, in words for a newcomer.
var headlines = []comparison{
	{"Write 10,000 11-byte records, unsynced", "A log without locks or checksums", "OriginalWrite", "jlq-os", "naive", perRun},
	{"Read those", "The same", "OriginalRead", "jlq", "naive", perRun},
	{"First scan, including opening the log", "Go's `bufio.Scanner`", "Scan", "jlq-first", "scanner", perRecord},
	{"First scan, including opening the log", "`read(2)`, without splitting lines", "Scan", "jlq-first", "read", perRecord},
	{"Read by ranges, two parallel readers", "One reader of the same records", "Ranges", "readers=2", "readers=1", perRecord},
	{"Decode into structs", "sonic, a single-threaded JSON decoder", "Decode/event/cores=2", "jlq", "sonic", perRecord},
	{"Random read", "tidwall/wal, a log library", "Random/n=1000000", "jlq", "tidwall", perRecord},
	{"Fsync append, 1 goroutine", "raft-wal, HashiCorp's Raft log", "SyncOne", "jlq", "raft-wal", perRecord},
	{"Fsync append, 64 goroutines", "bbolt, a key-value store", "SyncMany", "jlq", "bbolt", perRecord},
	{"Exact search by time, with late records", "DuckDB on Parquet", "TimeSearch/partition", "jlq", "duckdb", perRun},
	{"Filter", "DuckDB, an SQL engine", "Query/*/filter", "jlq-file", "duckdb", perRun},
	{"`grep`", "ripgrep, a text searcher", "Query/*/literal", "jlq-file", "rg", perRun},
	{"`grep` of 10,000 files of 25 KB", "ripgrep", "SmallFiles/grep", "jlq", "rg", perRun},
}

// runs reports whether the step runs the named benchmark.
func (s step) runs(name string) bool {
	parts := strings.Split(name, "/")
	for i, pattern := range strings.Split("^"+s.bench, "/") {
		if i >= len(parts) || !regexp.MustCompile(pattern).MatchString(parts[i]) {
			return false
		}
	}
	return true
}

// benchmarks returns the names of the benchmarks whose figures the section shows.
func (s *section) benchmarks() (names []string) {
	for _, c := range s.comparisons {
		for _, shape := range shapes {
			names = append(names, c.key(shape, c.own).bench, c.key(shape, c.peer).bench)
		}
	}
	for _, f := range s.figures {
		names = append(names, f.key.bench)
	}
	return names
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
