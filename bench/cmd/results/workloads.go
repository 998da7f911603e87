package main

// workload is a benchmark function, run as a whole.
type workload struct {
	bench string
	peers bool // the peers have it too
	parts []part
}

// part is a table of the page.
type part struct {
	prefix string // of the contestants' names: "Random/n=10000"
	title  string
	text   string
	unit   string
	bases  []string // contestants that the others are compared with
	also   []string // units that have a column of their own
	beside bool     // creating and closing the log are reported
	terms  map[string]terms
}

// terms say what is and is not the same about a contestant.
type terms struct {
	durable string // what an acknowledged record survives
	visible string // to whom, when the call returns
	note    string
	unfair  bool // not to be compared with jlq without reading the note
}

const (
	perRecord = "ns/rec"
	perRun    = "ms/run"
	bytesRate = "GB/s"
	memory    = "MiB"
	half      = "p50-µs" // half of the records took no longer
	nearlyAll = "p99-µs"

	storedBytes  = "B/rec"
	extraBytes   = "extra-B/rec"
	proofBytes   = "B/proof"
	timesSmaller = "times-smaller"
)

var workloads = []workload{
	{"AppendBatch", true, []part{{
		prefix: "AppendBatch", unit: perRecord, bases: []string{"naive", "write"}, beside: true, terms: appendTerms,
		title: "Append in batches of 100, no fsync",
		text:  "One goroutine appends 100,000 JSON records averaging 255 bytes (155 to 355), 25.6 MB in total.",
	}}},
	{"AppendLong", false, []part{{
		prefix: "AppendLong", unit: perRecord, bases: []string{"naive", "write"}, beside: true, terms: appendTerms,
		title: "Append a million records in batches of 100",
		text:  "256 MB. jlq's time includes a background sync every 64 MiB; the others do not sync.",
	}}},
	{"AppendLarge", false, []part{{
		prefix: "AppendLarge", unit: perRecord, bases: []string{"check", "write"}, beside: true, terms: appendTerms,
		title: "Append in batches of 10,000, no fsync",
		text:  "The same 100,000 records. Each 2.56 MB batch is validated on all processors.",
	}}},
	{"Stream", false, []part{{
		prefix: "Stream", unit: perRecord, also: []string{bytesRate}, bases: []string{"check", "copy"}, beside: true, terms: streamTerms,
		title: "Append the lines of a file",
		text:  "The same 100,000 records, 25.6 MB, read from a file in the page cache through io.ReaderFrom.",
	}}},
	{"AppendOne", true, []part{{
		prefix: "AppendOne", unit: perRecord, bases: []string{"wlog", "write"}, beside: true, terms: appendTerms,
		title: "Append one by one, no fsync",
		text:  "50,000 JSON records, each of which is visible in the process when its call returns, except where buffered.",
	}}},
	{"SyncOne", true, []part{{
		prefix: "SyncOne", unit: perRecord, bases: []string{"fdatasync"}, beside: true, terms: syncTerms,
		title: "Append with fsync, one goroutine",
		text:  "500 JSON records, each synced before its call returns.",
	}}},
	{"SyncEight", true, []part{{
		prefix: "SyncEight", unit: perRecord, bases: []string{"raft-wal"}, beside: true, terms: syncManyTerms,
		title: "Append with fsync, 8 goroutines",
		text:  "1,600 JSON records, each synced before its call returns. Peers without group commit append 400.",
	}}},
	{"SyncMany", true, []part{{
		prefix: "SyncMany", unit: perRecord, bases: []string{"raft-wal"}, beside: true, terms: syncManyTerms,
		title: "Append with fsync, 64 goroutines",
		text:  "6,400 JSON records, each synced before its call returns. Peers without group commit append 1,600. The figure is elapsed time divided by the number of records.",
	}}},
	{"Scan", true, []part{{
		prefix: "Scan", unit: perRecord, bases: []string{"naive", "read"}, terms: scanTerms,
		title: "Scan",
		text:  "A million JSON records in the page cache, 256 MB, read in order; the loop adds the length and the last byte of each.",
	}}},
	{"ScanThree", false, []part{{
		prefix: "ScanThree", unit: perRecord, bases: []string{"jlq-alone"}, terms: scanTerms,
		title: "Three readers at once",
		text:  "Three goroutines each read a million records from one open log. The figure is elapsed time divided by the total records read.",
	}}},
	{"Random", true, []part{{
		prefix: "Random/n=10000", unit: perRecord, bases: []string{"mapped"}, terms: randomTerms,
		title: "Random read among 10,000 records",
		text:  "250,000 reads into a caller-supplied buffer, with warm caches.",
	}, {
		prefix: "Random/n=1000000", unit: perRecord, bases: []string{"mapped"}, terms: randomTerms,
		title: "Random read among 1,000,000 records",
		text:  "The same reads across 256 MB. No record is read twice, so memory latency dominates.",
	}}},
	{"RandomCold", false, []part{{
		prefix: "RandomCold", unit: perRecord, bases: []string{"naive-pread"}, terms: coldTerms,
		title: "Random read among 1,000,000 records, cold",
		text:  "2,000 reads after evicting the log from the page cache. A virtual machine's host may still cache it.",
	}}},
	{"RandomCut", false, []part{{
		prefix: "RandomCut", unit: perRecord, bases: []string{"jlq-whole"}, terms: cutTerms,
		title: "Random read after truncation",
		text:  "250,000 reads among the first 500,000 of 1,000,000 mapped records. The benchmark checks that reading a truncated record fails.",
	}}},
	{"FollowHere", false, []part{{
		prefix: "FollowHere", unit: half, also: []string{nearlyAll}, bases: []string{"channel"}, terms: followTerms,
		title: "From append to a follower in the same process",
		text:  "300 records, one per millisecond, timed from the append call until the follower receives the record.",
	}}},
	{"AppendFollowed", false, []part{{
		prefix: "AppendFollowed", unit: perRecord, bases: []string{"none"}, terms: herdTerms,
		title: "Append with followers",
		text:  "20,000 single appends. Followers in the same process read every record from memory.",
	}}},
	{"AppendTail", false, []part{{
		prefix: "AppendTail", unit: perRecord, bases: []string{"none"}, terms: tailTerms,
		title: "Cost of the tail cache, batches",
		text:  "Batches of 100 are encoded directly into the cache. This avoids a copy but causes more CPU cache misses than a reused buffer.",
	}}},
	{"AppendTailOne", false, []part{{
		prefix: "AppendTailOne", unit: perRecord, bases: []string{"none"}, terms: tailTerms,
		title: "Cost of the tail cache, single appends",
		text:  "20,000 records.",
	}}},
	{"FollowOther", false, []part{{
		prefix: "FollowOther", unit: half, also: []string{nearlyAll}, bases: []string{"notify"}, terms: followTerms,
		title: "From append to a follower in another process",
		text:  "300 records, one per millisecond, timed from the append call until the other process receives the record.",
	}}},
	{"GroupConsume", false, []part{{
		prefix: "GroupConsume", unit: perRecord, bases: []string{"scan"}, beside: true, terms: consumeTerms,
		title: "Consume a million records through a group",
		text:  "256 MB in the page cache, one partition, one member; each record is acked.",
	}}},
	{"TopicMerge", false, []part{{
		prefix: "TopicMerge", unit: perRecord, bases: []string{"scans"}, terms: mergeTerms,
		title: "Read a topic as one log",
		text:  "The million records in four partitions, in the page cache.",
	}}},
	{"Commit", false, []part{{
		prefix: "Commit", unit: perRecord, bases: []string{"n=1/replace"}, terms: commitTerms,
		title: "Commit on request",
		text:  "For each commit, one record of each of n partitions was acked.",
	}}},
	{"Rebalance", false, []part{{
		prefix: "Rebalance", unit: perRun, terms: rebalanceTerms,
		title: "Rebalance eight partitions",
		text:  "Time from a member joining or leaving until the assignment is balanced.",
	}}},
	{"Consumers", false, []part{{
		prefix: "Consumers", unit: perRecord, bases: []string{"processes=1"}, terms: consumersTerms,
		title: "Processes that share a topic",
		text:  "A million records in eight partitions, timed from when the assignment is balanced. The figure is elapsed time divided by the number of records. The core count above limits scaling.",
	}}},
	{"QueueInTurn", true, []part{{
		prefix: "QueueInTurn", unit: perRecord, bases: []string{"dque"}, beside: true, terms: queueTerms,
		title: "Queue: fill it, then empty it",
		text:  "One goroutine enqueues 100,000 JSON records, then dequeues and acknowledges each. Slow peers get 10,000. The time per record covers both phases.",
	}}},
	{"QueueByOne", true, []part{{
		prefix: "QueueByOne", unit: perRecord, bases: []string{"dque"}, beside: true, terms: queueTerms,
		title: "Queue: one in, one out",
		text:  "The same, each record dequeued and acknowledged as soon as it was enqueued.",
	}}},
	{"QueueBeside", true, []part{{
		prefix: "QueueBeside", unit: perRecord, bases: []string{"dque"}, beside: true, terms: queueTerms,
		title: "Queue: one goroutine in, one out",
		text:  "One goroutine enqueues while another dequeues.",
	}}},
	{"QueueSync", true, []part{{
		prefix: "QueueSync", unit: perRecord, bases: []string{"dque"}, beside: true, terms: queueTerms,
		title: "Queue: one in, one out, with fsync",
		text:  "500 records, each of which survives a power loss once it is enqueued.",
	}}},
	{"Index", false, []part{{
		prefix: "Index", unit: perRun, also: []string{bytesRate}, bases: []string{"wc", "read"}, terms: indexTerms,
		title: "Index a file of 236 MB",
		text:  "921,875 lines in the page cache.",
	}}},
	{"Verify", false, []part{{
		prefix: "Verify", unit: perRecord, also: []string{bytesRate}, bases: []string{"check", "read"}, terms: verifyTerms,
		title: "Verify a log of 256 MB",
		text:  "A million JSON records in the page cache. jlq validates blocks on all processors and checks line boundaries against the index.",
	}}},
	{"AuditAppend", false, []part{auditAppends("100"), auditAppends("4000")}},
	{"Audit", false, []part{{
		prefix: "Audit/verify", unit: perRecord, also: []string{bytesRate}, bases: []string{"sha256", "sha256-one"}, terms: auditVerifyTerms,
		title: "Verify an audit log of 256 MB",
		text:  "A million JSON records in the page cache.",
	}, {
		prefix: "Audit/verify-1k", unit: perRecord, also: []string{bytesRate}, bases: []string{"sha256", "sha256-one"}, terms: auditVerifyTerms,
		title: "Verify an audit log with records of 1 kB",
		text:  "The same data as 250,000 records, each an array of four.",
	}, {
		prefix: "Audit/size", unit: storedBytes, also: []string{extraBytes}, bases: []string{"plain"},
		title: "Disk space of an audit log",
		text:  "The total size of all files for a million JSON records, with and without audit.",
	}, {
		prefix: "Audit/prove", unit: perRun, also: []string{proofBytes},
		title: "Prove one of a million records",
		text:  "The proof of the first record, which has the longest path. Its size includes the signed checkpoint.",
	}}},
	{"Compress", false, []part{
		compresses("sample", "The sample log: 3,000 records, 695 kB."),
		compresses("json", "100,000 JSON records, 25.6 MB. Their random IDs and words compress less well."),
	}},
	{"Compressed", false, []part{{
		prefix: "Compressed/get", unit: perRecord, bases: []string{"frame"}, terms: compressedGetTerms,
		title: "Random read in a compressed segment",
		text:  "1,000 reads among a million JSON records in the page cache.",
	}, {
		prefix: "Compressed/scan", unit: perRecord, also: []string{bytesRate}, bases: []string{"zstdcat"}, terms: compressedScanTerms,
		title: "Scan a compressed segment",
		text:  "Each command prints a million JSON records to `wc -l`. Times include startup, and rates refer to the uncompressed size.",
	}}},
	{"Serve", false, []part{{
		prefix: "Serve/stream", unit: perRecord, also: []string{bytesRate}, bases: []string{"FileServer"}, terms: serveTerms,
		title: "Stream a log over HTTP",
		text:  "A million JSON records in the page cache, on loopback. The client is another process and counts the lines.",
	}, {
		prefix: "Serve/append", unit: perRecord, bases: []string{"command"}, terms: serveTerms,
		title: "Append over HTTP",
		text:  "A million JSON records, with an fsync for each batch. One client waits for each response before it sends the next batch.",
	}, {
		prefix: "Serve/page", unit: perRecord, bases: []string{"n=100000"},
		title: "Get a page of 100 records over HTTP",
		text:  "1,000 pages at random offsets in a log of n short records. Times are per page.",
	}, {
		prefix: "Serve/tails", unit: perRecord, also: []string{memory}, bases: []string{"n=0"}, terms: serveTerms,
		title: "Append beside live tails",
		text:  "20,000 JSON records in batches of 1,000, beside n tails. Memory is the server's peak.",
	}}},
	{"Cluster", false, []part{{
		prefix: "Cluster/mirror", unit: perRecord, bases: []string{"nats.go"}, terms: clusterMirrorTerms,
		title: "Mirror a local log to a cluster",
		text:  "100,000 JSON records. Three servers on loopback share the processors and the disk, and fsync each write. The client is connected to the stream's leader.",
	}, {
		prefix: "Cluster/scan", unit: perRecord, bases: []string{"nats.go", "local"}, terms: clusterScanTerms,
		title: "Scan a log on a cluster",
		text:  "100,000 JSON records on the same servers.",
	}, {
		prefix: "Cluster/append-one", unit: perRecord, bases: []string{"local"}, terms: clusterAppendTerms,
		title: "Append to a cluster one by one",
		text:  "500 JSON records from one goroutine.",
	}, {
		prefix: "Cluster/append-batch", unit: perRecord, bases: []string{"local"}, terms: clusterAppendTerms,
		title: "Append to a cluster in batches of 1,000",
		text:  "100,000 JSON records from one goroutine.",
	}, {
		prefix: "Cluster/memory", unit: perRun, also: []string{memory},
		title: "Memory of commands on a cluster",
		text:  "`jlq mirror` copies n JSON records to the cluster, and `jlq cat` reads them. MiB is the peak memory of the command.",
	}}},
	{"Filter", false, []part{{
		prefix: "Filter/level", unit: perRecord, also: []string{bytesRate}, bases: []string{"naive", "read"}, terms: filterTerms,
		title: "Filter a log of 256 MB by .level == \"error\"",
		text:  "A million JSON records in the page cache, one in eight of which matches.",
	}, {
		prefix: "Filter/amount", unit: perRecord, also: []string{bytesRate}, bases: []string{"naive", "read"}, terms: filterTerms,
		title: "Filter a log of 256 MB by .amount > 990",
		text:  "One record in a hundred matches. No substring search can preselect them.",
	}}},
	{"FilterSource", false, []part{{
		prefix: "FilterSource/stdin", unit: perRecord, also: []string{bytesRate}, bases: []string{"jq", "unfiltered"}, terms: sourceTerms,
		title: "Filter 256 MB from a pipe",
		text:  "`cat` writes a million JSON records to the command, which prints those with .level == \"error\" to `wc -l`. Times include startup.",
	}, {
		prefix: "FilterSource/gzip", unit: perRecord, also: []string{bytesRate}, bases: []string{"jq", "unfiltered"}, terms: sourceTerms,
		title: "Filter 256 MB from a gzip file",
		text:  "The same records and filter. jq and ripgrep read from `gzip -dc`. Rates refer to the uncompressed size.",
	}}},
	{"CountBy", false, []part{
		countsBy("level", "--by level"),
		countsBy("top", "--by user.id --top 10"),
		countsBy("every", "--every 1m --by level"),
		countsBy("stats", "--by level --stats amount"),
	}},
	{"Grep", false, []part{
		greps("rare", `A string that is rare among a million records: "id":774526,`),
		greps("frequent", `A string in one record of eight: "level":"error"`),
		greps("case", "Two words, ignoring case: -i 'GATEWAY PAYMENT'"),
		greps("count", `Counting matches: -c '"level":"error"'`),
		greps("invert", `Inverted match: -v '"level":"info"'`),
		greps("regexp-text", `A regular expression with required literals: "level":"(error|warn)".*frank`),
		greps("regexp", "A regular expression with almost no literals: [0-9]{5}f[0-9]{3}"),
	}},
	{"OpenAfterKill", false, []part{{
		prefix: "OpenAfterKill", unit: perRun, bases: []string{"n=100000/jlq"}, terms: killTerms,
		title: "Open after a kill",
		text:  "A process appends to a log of n records under SyncOS and kills itself; the next one opens it to write.",
	}}},
	{"OpenSegments", false, []part{{
		prefix: "OpenSegments", unit: perRun, bases: []string{"list"}, terms: segmentTerms,
		title: "Open a log of 10,000 segments",
		text:  "The directory holds 20,000 files. The time includes determining the record count.",
	}}},
	{"Commands", false, []part{
		commands("n=100000", "Commands on 100,000 records", "Records are 34 bytes. Each command runs as a process. Times include startup; MiB is peak memory."),
		commands("n=1000000", "Commands on 1,000,000 records", ""),
		commands("n=10000000", "Commands on 10,000,000 records", "Only the commands that do not scan the whole log."),
	}},
	{"Start", false, []part{{
		prefix: "Start", unit: perRun, bases: []string{"empty"}, terms: startTerms,
		title: "Command startup",
		text:  "Total run time of a trivial command on a cached log of ten records.",
	}}},
	{"OriginalWrite", false, []part{{
		prefix: "OriginalWrite", unit: perRun, bases: []string{"write", "naive"}, beside: true, terms: appendTerms,
		title: "The original's workloads: write",
		text:  "10,000 single appends of 11 bytes without fsync. Creating and closing the log are timed separately; jlq syncs in both.",
	}}},
	{"OriginalRead", false, []part{{
		prefix: "OriginalRead", unit: perRun, bases: []string{"naive"}, terms: scanTerms,
		title: "The original's workloads: read",
		text:  "The same 10,000 records, from an open log.",
	}}},
	{"OriginalRead3", false, []part{{
		prefix: "OriginalRead3", unit: perRun, bases: []string{"naive"}, terms: scanTerms,
		title: "The original's workloads: three readers at once",
		text:  "Each of three goroutines reads every record.",
	}}},
	{"OriginalSeries", false, []part{{
		prefix: "OriginalSeries", unit: perRun, bases: []string{"naive"}, beside: true, terms: appendTerms,
		title: "The original's workloads: write, then read",
	}}},
	{"OriginalParallel", false, []part{{
		prefix: "OriginalParallel", unit: perRun, bases: []string{"naive"}, beside: true, terms: appendTerms,
		title: "The original's workloads: write while reading",
		text:  "One goroutine follows the log while another appends; the time ends when the reader has the last record.",
	}}},
}

// auditAppends is the table for one batch size.
func auditAppends(size string) part {
	return part{
		prefix: "AuditAppend/batch=" + size, unit: perRecord, bases: []string{"plain", "plain-shared"}, terms: auditAppendTerms,
		title: "Append to an audit log in batches of " + size,
		text:  "100,000 JSON records under SyncAlways. The time includes Close, which signs the last records.",
	}
}

// compresses is the table for one data set.
func compresses(name, text string) part {
	return part{
		prefix: "Compress/" + name, unit: storedBytes, also: []string{timesSmaller, perRun}, bases: []string{"zstd"}, terms: compressTerms,
		title: "Compress a segment: " + name,
		text:  text + " Sizes are those of the records file; the index is not compressed. Times include startup.",
	}
}

// countsBy is the table for one grouped count.
func countsBy(name, flags string) part {
	return part{
		prefix: "CountBy/" + name, unit: perRecord, also: []string{bytesRate}, bases: []string{"duckdb"}, terms: countTerms,
		title: "Count 256 MB in groups: " + name,
		text:  "The equivalent of `jlq count " + flags + "` on a million JSON records in the page cache.",
	}
}

// greps is the table for one search.
func greps(name, text string) part {
	return part{
		prefix: "Grep/" + name, unit: perRun, also: []string{memory}, bases: []string{"rg"}, terms: grepTerms,
		title: "Search 256 MB: " + name,
		text:  text + ". The command runs as a process on a log in the page cache. Times include startup.",
	}
}

// commands is the table for one size of log.
func commands(size, title, text string) part {
	return part{
		prefix: "Commands/" + size, unit: perRun, also: []string{memory}, terms: commandTerms, title: title, text: text,
	}
}
