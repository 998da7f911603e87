package main

const (
	processDeath = "process death"
	powerLoss    = "power loss"
	nothingYet   = "nothing until flushed"
	everyone     = "all processes immediately"
	ownProcess   = "this process immediately, others within 2 ms"
	onlyProcess  = "this process only"
)

var appendTerms = map[string]terms{
	"write":           {processDeath, "–", "lower bound: no index, no check, no copy of the records", false},
	"jlq-frame-file":  {processDeath, ownProcess, "jlq-frame on a plain file, which has no checksums", false},
	"jlq-strict-file": {processDeath, ownProcess, "jlq-strict on a plain file, which has no checksums", false},
	"jlq-frame":       {processDeath, ownProcess, "SyncOS, Validate: Frame", false},
	"jlq-strict":      {processDeath, ownProcess, "SyncOS, strict JSON validation", false},
	"jlq-os":          {processDeath, ownProcess, "SyncOS, Validate: Frame", false},
	"jlq-buffered":    {nothingYet + " (256 KiB or 10 ms)", "this process immediately", "SyncBuffered, Validate: Frame", false},
	"jlq-strict-one":  {processDeath, ownProcess, "the same with GOMAXPROCS=1", false},
	"check":           {"–", "–", "jlq's strict check of each record on one goroutine; nothing is stored", false},
	"naive":           {processDeath, everyone, "two files through bufio, flushed after each call; frame check; no lock, no rollback, no recovery", false},
	"naive-64k":       {processDeath, everyone, "naive with 64 KiB buffers, larger than a batch", false},
	"naive-json":      {processDeath, everyone, "the same as naive with json.Valid and utf8.Valid", false},
	"naive-buffered":  {nothingYet, "nobody until flushed", "naive, flushed only when its 4 KiB buffers fill", false},
	"tidwall":         {processDeath, onlyProcess, "NoSync, binary format; no check of the records, no checksum", false},
	"tidwall-json":    {processDeath, onlyProcess, "NoSync, JSON format: each record is an escaped string in an object; nothing is checked", false},
	"wlog":            {processDeath, everyone, "no offsets, so no random access; CRC per record, 32 KiB pages", true},
	"bbolt":           {processDeath, onlyProcess, "NoSync; one transaction per call; a B+tree sorts arbitrary keys, which a log does not need", true},
	"badger":          {processDeath, onlyProcess, "no sync, compression or conflict detection; one transaction per call; sorts arbitrary keys, which a log does not need", true},
	"etcd-wal":        {processDeath, everyone, "SetUnsafeNoFsync; CRC per record; no lookup by offset; reading loads the whole log into memory", true},
	"jetstream":       {processDeath, "every client of the server", "in-process NATS server and client; batches are published asynchronously; also routes, numbers, timestamps and deduplicates messages", true},
}

var streamTerms = map[string]terms{
	"copy":           {processDeath, "–", "lower bound: read(2) and write(2) in blocks of 256 KiB, no parsing", false},
	"check":          {"–", "–", "the same reads plus in-place strict validation on one goroutine; nothing is stored", false},
	"jlq-frame":      {processDeath, ownProcess, "ReadFrom, SyncOS, Validate: Frame", false},
	"jlq-strict":     {processDeath, ownProcess, "ReadFrom, SyncOS, strict JSON validation", false},
	"jlq-strict-one": {processDeath, ownProcess, "the same with GOMAXPROCS=1", false},
}

var syncTerms = map[string]terms{
	"fdatasync":    {powerLoss, "–", "lower bound: one write(2) and one fdatasync(2) for each record", false},
	"jlq":          {powerLoss, "all processes immediately", "SyncAlways, strict JSON validation", false},
	"tidwall":      {powerLoss, onlyProcess, "fsync for each call", false},
	"tidwall-json": {powerLoss, onlyProcess, "fsync for each call", false},
	"wlog":         {powerLoss, everyone, "Log, then Sync", false},
	"raft-wal":     {powerLoss, onlyProcess, "always syncs; segments are allocated in advance, so a sync seldom has metadata to write", false},
	"bbolt":        {powerLoss, onlyProcess, "a transaction for each record; it syncs data, then its meta page", true},
	"badger":       {powerLoss, onlyProcess, "SyncWrites; a transaction for each record, an msync of its mapped log", true},
	"etcd-wal":     {powerLoss, everyone, "Save of one entry; segments are allocated in advance, so a sync seldom has metadata to write", false},
	"jetstream":    {powerLoss, "every client of the server", "SyncAlways of the server", true},
}

var syncManyTerms = map[string]terms{
	"jlq":       {powerLoss, everyone, "SyncAlways, strict JSON validation; waiting appends share an fdatasync", false},
	"tidwall":   {powerLoss, onlyProcess, "requires sequential indexes, so the goroutines are serialized, each with its fsync", true},
	"wlog":      {powerLoss, everyone, "each goroutine calls Log, then Sync for itself", true},
	"raft-wal":  {powerLoss, onlyProcess, "requires sequential indexes, so the goroutines are serialized (raft normally supplies batches)", true},
	"bbolt":     {powerLoss, onlyProcess, "DB.Batch with MaxBatchSize equal to the number of goroutines, so it never waits for more", false},
	"badger":    {powerLoss, onlyProcess, "SyncWrites: waiting transactions are batched, but each is synced separately", true},
	"etcd-wal":  {powerLoss, everyone, "requires sequential indexes, so the goroutines are serialized (etcd normally supplies batches)", true},
	"jetstream": {powerLoss, "every client of the server", "SyncAlways of the server, which syncs each message", true},
}

var scanTerms = map[string]terms{
	"read":         {note: "lower bound: read(2) in blocks of 256 KiB, no parsing"},
	"jlq":          {note: "Records; every line checked against the index"},
	"jlq-alone":    {note: "one goroutine"},
	"jlq-next":     {note: "Reader.Next, without the iterator"},
	"naive":        {note: "reads index and records through bufio and checks each line; allocates a slice per record"},
	"naive-reuse":  {note: "naive with one reused buffer; as in jlq, a record is valid until the next read"},
	"naive-lines":  {note: "bufio.Scanner on the records file; no checks and no offsets"},
	"tidwall":      {note: "Read for each offset, NoCopy; all segments are kept in memory after the first pass", unfair: true},
	"tidwall-json": {note: "the same in the JSON format; all segments are kept in memory after the first pass (100,000 records)", unfair: true},
	"wlog":         {note: "its Reader; checks a CRC"},
	"raft-wal":     {note: "GetLog for each offset: it has no scan (100,000 records)", unfair: true},
	"bbolt":        {note: "a cursor over mapped pages; only one byte of each record is read", unfair: true},
	"badger":       {note: "an iterator that fetches values in advance"},
	"etcd-wal":     {note: "ReadAll: all entries into memory at once; checks a CRC (100,000 records)", unfair: true},
	"jetstream":    {note: "an ordered consumer of the client: each record is a message through the protocol (100,000 records)", unfair: true},
}

var coldTerms = map[string]terms{
	"jlq":         {note: "GetInto; uses pread(2) until there are enough reads to justify a mapping"},
	"naive-pread": {note: "one pread(2) of the index, one of the records; checks the line"},
	"mapped":      {note: "two loads from mapped files; the kernel also reads neighbouring pages"},
}

var cutTerms = map[string]terms{
	"jlq-whole": {note: "the unmodified file"},
	"jlq-cut":   {note: "another program truncated the mapped file to half its size"},
}

var followTerms = map[string]terms{
	"channel":    {note: "lower bound: the line through an unbuffered channel, no file"},
	"pipe":       {note: "lower bound: the line through a pipe, no file"},
	"notify":     {note: "lower bound: one write(2) and a reader woken by fsnotify; no validation or detection of partial lines"},
	"jlq-always": {note: "SyncAlways: the record is on the disk before it is seen", unfair: true},
	"jlq-os":     {note: "SyncOS: other processes see a record once the index is written (every 2 ms); this process sees it immediately"},

	"jlq-buffered": {note: "SyncBuffered: seen in the process before it is written", unfair: true},
}

var herdTerms = map[string]terms{
	"none":    {note: "no followers"},
	"one":     {note: "one follower"},
	"hundred": {note: "100 followers that share the writer's processors"},
}

var tailTerms = map[string]terms{
	"none": {note: "`TailCache: -1`"},
	"jlq":  {note: "the default, 2 MiB"},
}

var segmentTerms = map[string]terms{
	"list":      {note: "lower bound: a sorted directory listing"},
	"jlq-read":  {note: "OpenReader and Bounds"},
	"jlq-write": {note: "Open: locks, recovers the last segment, syncs the directory"},
}

var startTerms = map[string]terms{
	"empty":       {note: "lower bound: a Go program whose main does nothing"},
	"jlq":         {note: "`get LOG 5` with sonic, as in releases; sonic initializes its native code at every start"},
	"jlq-version": {note: "`version`: startup without opening a log"},
	"jlq-nosonic": {note: "`get LOG 5`, built with the tag jlq_nosonic"},
}

var commandTerms = map[string]terms{
	"open":   {note: "in process: OpenReader, Bounds, one Get, the last 10, Close"},
	"count":  {note: "`count LOG`"},
	"tail":   {note: "`tail -n 10 LOG`"},
	"head":   {note: "`head LOG`"},
	"get":    {note: "`get LOG N` in the middle"},
	"range":  {note: "`cat -o N:N+10 LOG` in the middle"},
	"since":  {note: "`count -o @TIME: LOG`, a binary search for the middle"},
	"cat":    {note: "`cat LOG`: reads every record"},
	"verify": {note: "`verify LOG`: reads every record"},
	"repair": {note: "`repair LOG` on an undamaged log: reads every record"},
	"stat":   {note: "`stat LOG`"},
	"append": {note: "`append --sync os` to a new log: reads and validates every record"},
	"index":  {note: "`index FILE`: reads every record"},
}

var randomTerms = map[string]terms{
	"mapped":        {note: "lower bound: two loads from mapped files and a copy, without checks or fault handling"},
	"mapped-serial": {note: "the same loads, each dependent on the previous one: the lower bound when the processor cannot overlap reads"},
	"jlq":           {note: "GetInto in a process other than the writer; checks the line"},
	"naive":         {note: "reads lines from the start of the file (200 reads)"},
	"naive-pread":   {note: "one pread(2) of the index, one of the records; checks the line"},
	"tidwall":       {note: "keeps all segments in memory, so it needs as much memory as the log's size", unfair: true},
	"tidwall-json":  {note: "the same in the JSON format, which it unescapes (20,000 reads)", unfair: true},
	"raft-wal":      {note: "GetLog, then a copy (20,000 reads)"},
	"bbolt":         {note: "a read transaction per record, then a copy"},
	"badger":        {note: "a read transaction per record, then a copy"},
	"jetstream":     {note: "one round trip to the in-process server (20,000 reads)", unfair: true},
}

var indexTerms = map[string]terms{
	"read": {note: "lower bound: read(2) in blocks of 256 KiB, no parsing"},
	"jlq":  {note: "index.BuildFile; writes 7.4 MB of index, syncs and renames it"},
	"wc":   {note: "`wc -l` of this machine, including startup; writes nothing"},
}

var verifyTerms = map[string]terms{
	"read":    {note: "lower bound: read(2) in blocks of 256 KiB, no parsing"},
	"check":   {note: "the same reads plus in-place strict validation on one goroutine; no index check or report"},
	"jlq":     {note: "Verify, on every processor"},
	"jlq-one": {note: "Verify with GOMAXPROCS=1"},
}

var auditAppendTerms = map[string]terms{
	"plain":        {note: "an ordinary partition"},
	"audit":        {note: "hashes each record and signs in the background"},
	"plain-shared": {note: "an ordinary partition with Options.Shared"},
	"audit-shared": {note: "a shared writer syncs the hashes and replaces the checkpoint for every batch"},
}

var auditVerifyTerms = map[string]terms{
	"sha256":     {note: "each processor reads an equal part of the records file and hashes it as one message"},
	"sha256-one": {note: "the same with GOMAXPROCS=1"},
	"jlq":        {note: "audit.Verify on every processor: two hashes per record, one for the leaf and one for the tree"},
	"jlq-one":    {note: "the same with GOMAXPROCS=1"},
}

var serveTerms = map[string]terms{
	"FileServer": {note: "http.FileServer sends the records file with sendfile(2) and checks nothing"},
	"copy":       {note: "lower bound for a server that looks at the bytes: read(2) and write(2) in blocks of 256 KiB"},
	"jlq":        {note: "`jlq serve`; lines are checked against the index"},
	"command":    {note: "`jlq append` reads a file, in batches of about 4,000 records"},
	"post-1000":  {note: "batches of 1,000 records"},
	"post-4000":  {note: "batches of 4,000 records"},
	"n=500":      {note: "100 clients never read, and 400 read every record on the same processors"},
}

var clusterMirrorTerms = map[string]terms{
	"nats.go": {note: "reads the lines and publishes atomic batches of 1,000, each with an expected last sequence; no retries"},
	"jlq":     {note: "mirror.Copy to an empty log, including opening both logs"},
}

var clusterScanTerms = map[string]terms{
	"nats.go": {note: "an ordered consumer with 4,096 messages in flight"},
	"jlq":     {note: "Records"},
	"local":   {note: "Records on a local log in the page cache"},
}

var clusterAppendTerms = map[string]terms{
	"local": {note: "a local log with SyncAlways"},
	"jlq":   {note: "three replicas with `sync_interval: always`"},
}

var compressTerms = map[string]terms{
	"jlq":  {note: "`jlq compress`: independent frames and a seek table, synced and read back"},
	"zstd": {note: "`zstd` at its default level: one frame, so no random access; no sync", unfair: true},
}

var compressedGetTerms = map[string]terms{
	"frame": {note: "decodes one frame of the same file from memory"},
	"jlq":   {note: "GetInto"},
}

var compressedScanTerms = map[string]terms{
	"zstdcat": {note: "the C decoder on the same file"},
	"jlq":     {note: "`jlq cat`; lines are checked against the index"},
	"jlq-one": {note: "the same with GOMAXPROCS=1"},
}

var filterTerms = map[string]terms{
	"read":     {note: "lower bound: read(2) in blocks of 256 KiB, no parsing"},
	"naive":    {note: "bufio.Scanner and encoding/json into a struct of the two fields, one goroutine; amounts are floats"},
	"jlq":      {note: "a partition, on all processors; records were validated on append and are parsed only as far as the filter needs"},
	"jlq-one":  {note: "the same with GOMAXPROCS=1"},
	"jlq-bare": {note: "the same data as a plain file, so every line is also validated"},
	"duckdb":   {note: "`count(*)` over read_json with explicit column types, in a long-lived node process, on all cores; does not return the matching lines"},

	"duckdb-inferred": {note: "the same, the types inferred from the first 20,480 records"},
}

var sourceTerms = map[string]terms{
	"unfiltered": {note: "`cat` or `gzip -dc` alone, without a filter"},
	"jlq":        {note: "`jlq filter`, which validates every line"},
	"jq":         {note: "`jq -c select(…)`"},
	"rg":         {note: "ripgrep searches for the text and does not parse JSON", unfair: true},
	"duckdb":     {note: "`count(*)` over read_json with one typed column, in a long-lived node process; does not return the matching lines", unfair: true},
}

var countTerms = map[string]terms{
	"jlq":      {note: "Source.CountBy on a partition, on all processors; sums are exact, and percentiles are within 0.5%"},
	"jlq-bare": filterTerms["jlq-bare"],
	"duckdb":   {note: "GROUP BY over read_json with explicit column types, in a long-lived node process, on all cores; percentiles by approx_quantile"},
	"jq":       {note: "a pipeline of `jq -r`, `sort` and `uniq -c`, with LC_ALL=C"},
}

var grepTerms = map[string]terms{
	"rg":       {note: "ripgrep on the records file, which it maps; one thread, as for any one file"},
	"jlq":      {note: "jlq grep on the partition, on every processor; lines are checked against the index"},
	"jlq-bare": {note: "the same on the records file alone"},
}

var killTerms = map[string]terms{
	"n=100000/jlq":          {note: "1,000 records appended by the killed process"},
	"n=1000000/jlq":         {note: "1,000 records appended by the killed process"},
	"n=10000000/jlq":        {note: "1,000 records appended by the killed process"},
	"n=100000/jlq-unsynced": {note: "200,000 unsynced records (51 MB), which recovery rewrites and syncs"},
}

var consumeTerms = map[string]terms{
	"scan":              {"–", "–", "Records: reading alone", false},
	"scan-next":         {"–", "–", "Reader.Next: reading alone, without an iterator", false},
	"jlq":               {"–", "–", "Messages with one Ack per record; the final commit is timed separately", false},
	"jlq-autoack":       {"–", "–", "the same, acknowledged implicitly by requesting the next message", false},
	"jlq-commits":       {powerLoss + ", after a commit", "–", "the same with a commit each second, as by default", false},
	"jlq-nothing-saved": {"–", "–", "the same with NoCommit: no group, claim or in-flight marker", false},
}

var commitTerms = map[string]terms{
	"n=1/replace": {powerLoss, "all processes immediately", "lower bound: a small file replaced durably (write, fsync, rename, fsync of the directory)", false},
	"n=1/jlq":     {powerLoss, "all processes immediately", "CommitSync: locks, reads and compares the file, keeps the previous version, and marks the next record as in flight", false},
	"n=100/jlq":   {powerLoss, "all processes immediately", "the same for a hundred partitions at once", false},
}

var rebalanceTerms = map[string]terms{
	"join":  {"–", "–", "a second member joins; ends when each has four partitions", false},
	"leave": {"–", "–", "a second member leaves; ends when the first has all eight partitions", false},
	"kill":  {"–", "–", "a second member's process is killed; ends when the first has all eight partitions", false},
}

var mergeTerms = map[string]terms{
	"scans":        {note: "each partition is scanned, one after the other"},
	"naive":        {note: "bufio.Scanner over the files, one after the other"},
	"by-partition": {note: "one partition after the other, as one range"},
	"by-time":      {note: "merged by the timestamp parsed from each record"},
	"backward":     {note: "the same in reverse"},
}

var consumersTerms = map[string]terms{
	"processes=1": {"–", "–", "one process has all partitions", false},
	"processes=2": {"–", "–", "four each", false},
	"processes=4": {"–", "–", "two each", false},
}

var queueTerms = map[string]terms{
	"jlq-os":             {processDeath, "this process immediately", "SyncOS; at least once: acks are committed each second; strict JSON validation", false},
	"jlq-buffered":       {nothingYet, "this process immediately", "the same with SyncBuffered", false},
	"jlq-bytes-os":       {processDeath, "this process immediately", "as jlq-os with the Bytes codec: base64 in an object", false},
	"jlq-always":         {powerLoss, "this process immediately", "jlq-os with SyncAlways", false},
	"dque":               {processDeath, onlyProcess, "gob; files of 50 items, each held in memory; at most once (dequeuing deletes the item); the fsync workload syncs on enqueue and dequeue", true},
	"vm-persistentqueue": {nothingYet, onlyProcess, "in memory, spilling to buffered files; at most once; never syncs, and writes metadata every second", true},
	"jetstream":          {processDeath, "every client of the server", "in-process NATS server and client; a durable consumer acknowledges each message; SyncAlways in the fsync workload", true},
}
