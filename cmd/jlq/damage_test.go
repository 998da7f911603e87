package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/server"
	"example.com/jlq/topic"
)

// The damaged partition has three segments of 300 records. In a topic it is partition 1,
// and the timestamps of partition 0 lie between its own.
const (
	segmentRecords = 300
	firstSegment   = 0
	middleSegment  = segmentRecords
	activeSegment  = 2 * segmentRecords
	damageEpoch    = 1767225600
)

func damageRecord(n int, id string) string {
	return fmt.Sprintf(`{"ts":%d,"id":"%s%03d","amount":%d}`+"\n", damageEpoch+2*n+strings.Index("qr", id), id, n, 1+n%3)
}

var damageRecordBytes = len(damageRecord(0, "r"))

// damageCase is one kind of damage to a partition.
type damageCase struct {
	name  string
	apply func(t *testing.T, dir string)
	codes []int // the exit codes that report it; 4 and 5 if nil

	compressed bool // the sealed segments are compressed first
	early      bool // the first records are affected, or the log has no bounds
	topicOnly  bool

	changed  bool // a record differs but looks intact, so a read may return it with a warning
	shortens bool // records are gone, so a count must fail
	harmless bool // every read must succeed, even with --fail-on-warning
}

func segmentFile(dir string, base int, ext string) string {
	return filepath.Join(dir, fmt.Sprintf("%020d%s", base, ext))
}

func damageCases() (cases []damageCase) {
	type change = func(t *testing.T, dir string)
	truncate := func(base int, ext string, size int) change {
		return func(t *testing.T, dir string) {
			require.NoError(t, os.Truncate(segmentFile(dir, base, ext), int64(size)))
		}
	}
	remove := func(base int, exts ...string) change {
		return func(t *testing.T, dir string) {
			for _, ext := range exts {
				require.NoError(t, os.RemoveAll(segmentFile(dir, base, ext)))
			}
		}
	}
	// A negative position counts from the end of the file.
	overwrite := func(base int, ext string, position int, text string) change {
		return func(t *testing.T, dir string) {
			data, err := os.ReadFile(segmentFile(dir, base, ext))
			require.NoError(t, err)
			copy(data[(position+len(data))%len(data):], text)
			require.NoError(t, os.WriteFile(segmentFile(dir, base, ext), data, 0o600))
		}
	}
	// splice replaces size bytes, and so moves the rest of the file.
	splice := func(base int, ext string, position, size int, text string) change {
		return func(t *testing.T, dir string) {
			data, err := os.ReadFile(segmentFile(dir, base, ext))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(segmentFile(dir, base, ext), slices.Replace(data, position, position+size, []byte(text)...), 0o600))
		}
	}
	// compress refuses a segment that fails its checksums, so they are moved aside.
	compress := func(t *testing.T, dir string) {
		sums := segmentFile(dir, middleSegment, ".crc")
		require.NoError(t, os.Rename(sums, sums+".aside"))
		require.Zero(t, run([]string{"compress", dir}, nil, io.Discard, io.Discard))
		require.NoError(t, os.Rename(sums+".aside", sums))
	}
	reindex := func(t *testing.T, dir string) {
		require.Zero(t, run([]string{"index", "--search", dir}, nil, io.Discard, io.Discard))
	}
	both := func(a, b change) change { return func(t *testing.T, dir string) { a(t, dir); b(t, dir) } }

	half, halfIndex, missing := segmentRecords/2*damageRecordBytes, (segmentRecords/2+1)*8, []int{exitUsage}
	for name, base := range map[string]int{"sealed": middleSegment, "active": activeSegment} {
		add := func(what string, apply change) {
			cases = append(cases, damageCase{name: name + " " + what, apply: apply, shortens: strings.HasPrefix(what, "records")})
		}
		add("records cut in a line", truncate(base, ".jsonl", half+7))
		add("records cut between lines", truncate(base, ".jsonl", half))
		add("records emptied", truncate(base, ".jsonl", 0))
		add("records and index cut", both(truncate(base, ".jsonl", half), truncate(base, ".index", halfIndex)))
		if base == middleSegment {
			cases[len(cases)-1].codes = missing // it looks as if the next segment were missing
		}
		add("records and index cut unevenly", both(truncate(base, ".jsonl", half/2), truncate(base, ".index", halfIndex)))
		add("records and index emptied", both(truncate(base, ".jsonl", 0), truncate(base, ".index", 0)))
		add("index cut", truncate(base, ".index", halfIndex+3))
		add("index missing", remove(base, ".index"))
		add("index ends in zeros", overwrite(base, ".index", halfIndex, strings.Repeat("\x00", halfIndex)))
		add("hole", overwrite(base, ".jsonl", half-512, strings.Repeat("\x00", 1024)))
		add("ends in a hole", overwrite(base, ".jsonl", half, strings.Repeat("\x00", half)))
		for what, apply := range map[string]change{
			"garbage":             overwrite(base, ".jsonl", half+16, "XXXXX"),
			"changed value":       overwrite(base, ".jsonl", half+damageRecordBytes-3, "9"),
			"changed time":        overwrite(base, ".jsonl", half+6*damageRecordBytes+12, "0"),
			"changed and indexed": both(overwrite(base, ".jsonl", half+23, "x"), reindex),
			"NUL byte":            overwrite(base, ".jsonl", half+23, "\x00"),
			"NUL byte unchecked":  both(overwrite(base, ".jsonl", half+23, "\x00"), remove(base, ".crc")),
			"line deleted":        splice(base, ".jsonl", half, damageRecordBytes, ""),
			"line inserted":       splice(base, ".jsonl", half, 0, damageRecord(base+149, "r")),
			"index entries moved": both(splice(base, ".index", 100*8, 8, ""), splice(base, ".index", 200*8, 0, "12345678")),
		} {
			cases = append(cases, damageCase{name: name + " " + what, apply: apply, changed: true})
		}
	}
	all := []string{".jsonl", ".index", ".crc", ".search"}
	cases = append(cases,
		damageCase{name: "first segment missing", apply: remove(firstSegment, all...), shortens: true, codes: missing, early: true},
		damageCase{name: "middle segment missing", apply: remove(middleSegment, all...), shortens: true, codes: missing},
		damageCase{name: "middle records missing", apply: remove(middleSegment, ".jsonl"), shortens: true, codes: missing},
		damageCase{name: "last segment missing", apply: remove(activeSegment, all...), codes: missing, early: true},
		damageCase{name: "last records missing", apply: remove(activeSegment, ".jsonl"), codes: missing, early: true},
		damageCase{name: "changed and compressed", apply: both(overwrite(middleSegment, ".jsonl", half+damageRecordBytes-3, "9"), compress), changed: true},
		damageCase{name: "checksums damaged", harmless: true,
			apply: both(remove(firstSegment, ".crc"), both(overwrite(middleSegment, ".crc", 25, "XX"), truncate(activeSegment, ".crc", 20)))},
		damageCase{name: "bad frame", apply: overwrite(middleSegment, ".jsonl.zst", 200, "XXXXX"), compressed: true},
		damageCase{name: "compressed file cut", apply: truncate(middleSegment, ".jsonl.zst", 200), compressed: true, shortens: true},
		damageCase{name: "bad seek table", apply: overwrite(middleSegment, ".jsonl.zst", -6, "XXXXX"), compressed: true},
		damageCase{name: "partition missing", apply: func(t *testing.T, dir string) { require.NoError(t, os.RemoveAll(dir)) },
			codes: []int{exitUsage, http.StatusNotFound}, early: true, topicOnly: true})
	slices.SortFunc(cases, func(a, b damageCase) int { return strings.Compare(a.name, b.name) })
	return cases
}

// damageReads lists commands, HTTP requests and the reads of goReads. In each, LOG is the log, OUT a new directory, #N
// the record N of the damaged partition, and TN that record's time. These prefixes mark it:
//
//	!  it needs only the first records, so it must succeed if they are intact
//	=  it is strict, so a warning does not excuse a wrong result
//	~  its output describes the files, so only the verdict is compared
var damageReads = []string{
	"cat LOG", "cat -r LOG", "cat LOG --order partition", "cat LOG --offsets", "cat LOG -F log", "cat LOG -F csv",
	"cat LOG --step 20", "cat LOG --step 3", "cat LOG --jq .id", "cat LOG --jq .id|ascii_upcase", "cat LOG --on-bad skip", "cat -r LOG --on-bad skip",
	"cat LOG -o #700:", "cat LOG -o #800:850", "cat LOG -o #-10", "cat LOG -o #-10 -n 2", "cat LOG -o #5:-5", "!cat LOG -o #10:20",
	"cat LOG --since T100", "cat LOG --since T455", "cat LOG --since T755", "cat LOG --since T850", "cat LOG --until T455", "cat LOG --until T850",
	"cat LOG --since T452 --until T458", "cat LOG --since T850 --scan", "cat -r LOG --since T850", "cat LOG -o @T455", "cat LOG -o @T850",
	"cat LOG --since T455 --on-bad skip", "cat LOG --since T850 --on-bad skip", "cat LOG -o @T455 --on-bad skip", "cat LOG -o @T850 --on-bad skip",
	"cat LOG INTACT", "cat INTACT LOG --order time", "!cat INTACT LOG -n 5",
	"!head LOG", "head -n 880 LOG", "!head LOG --where .amount==2",
	"tail LOG", "tail -n 500 LOG", "tail LOG --where .amount==2", "tail LOG --on-bad skip", "tail LOG INTACT", "tail LOG --since T100",
	"!get LOG #5", "get LOG #450", "get LOG #750", "get LOG #899", "get LOG #-1", "get LOG #740:760", "get LOG #749 -C 2", "get LOG @T850",
	"filter LOG .amount>0", "=filter LOG .amount>0 --on-bad fail", "filter LOG .amount>0 --on-bad skip", "filter -r LOG .amount>0",
	`filter LOG .id=="r450"`, `filter LOG .id=="r890"`, "filter LOG .amount==2 -C 1", "!filter LOG .amount==2 -n 3",
	"grep -w r450 LOG", "grep -w r890 LOG", "grep -c amount LOG", "grep -q r890 LOG", "grep -l r890 LOG", "grep -L r890 LOG", "grep -n -C 1 r890 LOG",
	"grep r890 LOG --on-bad skip", "!grep -m 1 r005 LOG",
	"count LOG", "count LOG --next", "count LOG -o #700:", "count LOG --since T455", "count LOG --since T850", "count LOG --until T455",
	"count LOG --where .amount>0", "count LOG --where .amount>0 --on-bad skip", "count LOG --by amount", "count LOG --every 10m",
	"count LOG --stats amount", "count LOG INTACT",
	"sample LOG -n 5 --seed 1", "sample LOG -n 400 --seed 1", "sample LOG -n 5 --seed 1 --shuffle", "sample LOG -p 0.1 --seed 1",
	"sample LOG -n 5 --seed 1 --where .amount==2",
	"seek LOG @T455", "seek LOG @T850", "seek LOG @T100:T850", "seek --check LOG",
	"view --print LOG", "view --print LOG #890", "view --print LOG @T850",
	"stat LOG --json", "~verify LOG",
	"=consume LOG -g g", "=consume LOG -g g --where .amount==2",
	"=mirror LOG OUT",
	"=cat LOG --on-bad fail", "=cat -r LOG --on-bad fail", "=get LOG #450 --on-bad fail", "=tail -n 1800 LOG --on-bad fail",
	"=cat LOG --fail-on-warning", "=get LOG #750 --fail-on-warning", "=grep -w r450 LOG --fail-on-warning",
	"=count LOG --since T455 --fail-on-warning", "=count LOG --stats amount --on-bad skip --fail-on-warning",

	"GO Records", "GO Backward", "GO Get", "GO Pieces", "=GO Records fail", "=GO Backward fail", "=GO Get fail", "=GO Pieces fail",

	"GET ?", "GET /stat",
	"GET /records", "GET /records?reverse=true", "GET /records?since=T850", "GET /records?offset=#800:", "GET /records?on_bad=skip",
	"=GET /records?on_bad=fail", "GET /records?offset=#450:451", "GET /records?where=.amount>0", "GET /records?grep=r890", "!GET /records?limit=5",
	"GET /page?limit=10000", "GET /page?reverse=true", "GET /page?cursor=@T850", "GET /page?offset=#800:", "!GET /page?limit=5",
	"GET /count", "GET /count?since=T850", "GET /count?where=.amount>0", "GET /count?by=amount", "GET /count?by=amount&sample=0.5", "GET /fields",
}

// damageResult is the outcome of a read. The code of an HTTP request is 0 or its status.
type damageResult struct {
	code           int
	output, report string
}

// readDamaged runs one of damageReads on the log in dir.
func readDamaged(t *testing.T, read, dir, intact string, web http.Handler) (r damageResult) {
	log, id := filepath.Join(dir, "log"), ""
	if topic.IsTopic(log, nil) {
		id = "log-1@"
	}
	replace := []string{"LOG", log, "INTACT", filepath.Join(intact, "log"), "OUT", filepath.Join(dir, "out"), "#", id}
	for _, n := range []int{100, 452, 455, 458, 755, 850} {
		replace = append(replace, fmt.Sprint("T", n), time.Unix(int64(damageEpoch+2*n), 0).UTC().Format(time.RFC3339))
	}
	args, replacer := strings.Fields(strings.TrimLeft(read, "!=~")), strings.NewReplacer(replace...)
	for i := range args {
		args[i] = replacer.Replace(args[i])
	}
	var stdout, stderr bytes.Buffer
	switch args[0] {
	case "GET":
		if strings.HasPrefix(args[1], "/page?") { // A page states the present time, which would differ between reads.
			args[1] += "&now=2030-01-01T00:00:00Z"
		}
		return requestDamaged(t, web, args[1])
	case "GO":
		if id != "" {
			log = topic.PartitionPath(log, 1)
		}
		return readDamagedInGo(t, log, goReads[args[1]], len(args) > 2)
	case "consume":
		args[3] = fmt.Sprint("g", len(args)) // a new group for each read
	}
	r.code = run(args, strings.NewReader(""), &stdout, &stderr)
	switch {
	case args[0] == "mirror" && r.code == exitOK:
		require.Zero(t, run([]string{"cat", args[2]}, strings.NewReader(""), &stdout, io.Discard))
	case args[0] == "consume":
		lines := slices.Sorted(strings.Lines(stdout.String())) // partitions take turns
		stdout = *bytes.NewBufferString(strings.Join(lines, ""))
	case args[0] == "stat":
		stdout = *bytes.NewBufferString(recordCount(stdout.String()))
	case read[0] == '~':
		stdout.Reset()
	}
	r.output, r.report = strings.NewReplacer(dir, "", intact, "").Replace(stdout.String()), stderr.String()
	return r
}

// goRead passes the records of a log to visit, until that returns false.
type goRead func(log *reader.Log, visit func(reader.Record, error) bool)

var goReads = map[string]goRead{
	"Records": func(log *reader.Log, visit func(reader.Record, error) bool) { log.Records(0)(visit) },
	"Backward": func(log *reader.Log, visit func(reader.Record, error) bool) {
		log.Backward(reader.UnknownOffset)(visit)
	},
	"Get": func(log *reader.Log, visit func(reader.Record, error) bool) {
		for offset := uint64(0); offset < 3*segmentRecords; offset += 6 { // enough to map each segment
			if data, err := log.Get(offset); !visit(reader.Record{Data: data}, err) {
				return
			}
		}
	},
	"Pieces": func(log *reader.Log, visit func(reader.Record, error) bool) {
		for piece := range log.Pieces(context.Background(), 0, reader.UnknownOffset) {
			for lines, err := range piece {
				if !visit(reader.Record{Data: bytes.TrimSpace(lines.Data)}, err) {
					return
				}
			}
		}
	},
}

func readDamagedInGo(t *testing.T, path string, read goRead, fail bool) (r damageResult) {
	opts := &reader.Options{Notify: func(n *reader.Notice) { r.report += n.Error() }}
	if fail {
		opts.OnMismatch = reader.MismatchFail
	}
	log, err := reader.Open(path, opts)
	if err != nil {
		return damageResult{code: exitInvalid, report: err.Error()}
	}
	var output []byte
	read(log, func(rec reader.Record, err error) bool {
		if err != nil {
			r.code, r.report = exitInvalid, err.Error()
			return false
		}
		output = append(append(output, rec.Data...), '\n')
		return true
	})
	require.NoError(t, log.Close())
	r.output = string(output)
	return r
}

func requestDamaged(t *testing.T, web http.Handler, path string) (r damageResult) {
	w := httptest.NewRecorder()
	defer func() {
		// The server breaks the connection if a reply fails after it has begun.
		if cause := recover(); cause != nil {
			require.Equal(t, http.ErrAbortHandler, cause)
			r.code = http.StatusInternalServerError
		}
	}()
	req := httptest.NewRequestWithContext(context.Background(), http.MethodGet, "http://localhost/v1/logs/log"+path, nil)
	req.Header.Set("Authorization", "Bearer "+damageToken)
	web.ServeHTTP(w, req)
	r.output, r.report = w.Body.String(), strings.Join(w.Header().Values("Jlq-Warning"), "\n")
	r.output = regexp.MustCompile(`(\d:\d+)\.[0-9a-f]{16}`).ReplaceAllString(r.output, "$1.ID") // each log has its own
	if result, warnings, found := strings.Cut(r.output, `,"warnings":`); found {
		r.output = strings.ReplaceAll(result, `,"suspect":true`, "") + "}\n"
		r.report = warnings
	}
	switch {
	case w.Code != http.StatusOK:
		r.code, r.report = w.Code, r.output
	case path == "?" || path == "/stat": // a status lists the problems beside what is known
		if strings.Contains(r.output, `"error":"`) || strings.Contains(r.output, `"problems":["`) {
			r.code = http.StatusInternalServerError
		}
		r.output = recordCount(r.output)
	}
	return r
}

// recordCount returns the number of records in the JSON status of a log.
func recordCount(status string) string {
	_, rest, _ := strings.Cut(status, `"records":`)
	count, _, _ := strings.Cut(rest, ",")
	return count
}

const damageToken = "damage-token-0123456789"

// buildDamageLog creates dir/log.
func buildDamageLog(t *testing.T, dir string, isTopic, compressed, searchIndex bool) {
	log := filepath.Join(dir, "log")
	parts := map[string]string{log: "r"}
	if isTopic {
		require.NoError(t, topic.Create(log, 2, nil))
		parts = map[string]string{topic.PartitionPath(log, 0): "q", topic.PartitionPath(log, 1): "r"}
	}
	for path, id := range parts {
		p, err := partition.Open(path, &partition.Options{Sync: partition.SyncOS, SegmentBytes: int64(segmentRecords * damageRecordBytes)})
		require.NoError(t, err)
		for n := range 3 * segmentRecords {
			_, err := p.Append([]byte(strings.TrimSpace(damageRecord(n, id))))
			require.NoError(t, err)
		}
		require.NoError(t, p.Close())
		require.FileExists(t, segmentFile(path, activeSegment, ".jsonl"))
	}
	if compressed {
		require.Zero(t, run([]string{"compress", log}, nil, io.Discard, io.Discard))
	}
	if searchIndex {
		require.Zero(t, run([]string{"index", "--search", log}, nil, io.Discard, io.Discard))
	}
}

// readAllDamaged runs reads on the log in dir.
func readAllDamaged(t *testing.T, reads []string, dir, intact string) map[string]damageResult {
	web, err := server.New(dir, &server.Options{Token: damageToken})
	require.NoError(t, err)
	defer func() { require.NoError(t, web.Close()) }()
	results := map[string]damageResult{}
	for _, read := range reads {
		results[read] = readDamaged(t, read, dir, intact, web)
	}
	return results
}

// TestDamage runs every kind of read against every kind of damage. Each read must give the
// result of the undamaged log, or report the damage.
func TestDamage(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	for _, shape := range []struct {
		name                 string
		isTopic, searchIndex bool
	}{{"partition", false, false}, {"topic", true, false}, {"indexed partition", false, true}, {"indexed topic", true, true}} {
		t.Run(shape.name, func(t *testing.T) {
			t.Parallel()
			reads := damageReads
			if shape.searchIndex { // other reads do not use it
				searches := regexp.MustCompile(`filter|grep|where|since|until`)
				reads = slices.DeleteFunc(slices.Clone(reads), func(read string) bool { return !searches.MatchString(read) })
			}
			intact := t.TempDir()
			buildDamageLog(t, intact, shape.isTopic, false, shape.searchIndex)
			wants := readAllDamaged(t, reads, intact, intact)
			for read, want := range wants {
				ambiguous := shape.isTopic && strings.HasPrefix(read, "get LOG @")
				if want.code != exitOK && !ambiguous && !strings.Contains(read, "-L") {
					t.Errorf("%s fails on the intact log: %s", read, want.report)
				}
			}
			for _, c := range testplan.Sample(t, damageCases(), 3, 20) {
				// The reader finds a change, so a topic need not repeat each in both kinds of segment.
				if c.topicOnly && !shape.isTopic || c.changed && shape.isTopic && (shape.searchIndex || strings.HasPrefix(c.name, "active")) {
					continue
				}
				t.Run(c.name, func(t *testing.T) {
					dir := t.TempDir()
					buildDamageLog(t, dir, shape.isTopic, c.compressed, shape.searchIndex)
					part := filepath.Join(dir, "log")
					if shape.isTopic {
						part = topic.PartitionPath(part, 1)
					}
					c.apply(t, part)
					results := readAllDamaged(t, reads, dir, intact)
					for _, read := range reads {
						if problem := c.judge(read, results[read], wants[read]); problem != "" {
							got := results[read]
							t.Errorf("%s: %s: code %d, %d bytes instead of %d: %.300q", read, problem, got.code, len(got.output), len(wants[read].output), got.report)
						}
					}
				})
			}
		})
	}
}

// judge returns what is wrong with the result of a read, or "".
func (c damageCase) judge(read string, got, want damageResult) string {
	reported := slices.Contains(append([]int{exitInvalid, exitIndex, http.StatusInternalServerError, http.StatusUnprocessableEntity}, c.codes...), got.code)
	skipped := strings.Contains(read, "skip") && got.code <= exitMissing && strings.Contains(got.report, "skip")
	warned := c.changed && read[0] != '=' && (strings.Contains(got.report, "checksum mismatch") || strings.Contains(got.report, "NUL byte"))
	same := got.code == want.code && got.output == want.output
	switch {
	case c.harmless && read[0] != '~' && (!same || strings.Contains(got.report, "mismatch")):
		return "false alarm"
	case strings.Contains(read, "verify") && !reported && !c.harmless:
		return "verify finds no damage"
	case c.name == "sealed index missing" && read == "count LOG" && !same:
		return "the count needs no index"
	case c.shortens && (read == "count LOG" || read == "GET /count") && !reported:
		return "the count includes lost records"
	case read[0] == '=' && !strings.Contains(read, "--fail-on-warning") && got.code < http.StatusOK && !hasLines(want.output, got.output):
		return "a changed record was delivered"
	case same:
		return ""
	case read[0] == '!' && !c.early:
		return "the read does not depend on the damage"
	case !reported && !skipped && !warned:
		return "wrong result"
	}
	return ""
}

// hasLines reports whether every line of part is a line of whole.
func hasLines(whole, part string) bool {
	known := slices.Sorted(strings.Lines(whole))
	for line := range strings.Lines(part) {
		if _, found := slices.BinarySearch(known, line); !found {
			return false
		}
	}
	return true
}

// A plain file belongs to another program, which may truncate it, as logrotate does. Its
// remaining lines are therefore its records, but a read says that the index is stale.
func TestTruncatedPlainFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "app.jsonl")
	kept := damageRecord(0, "r") + damageRecord(1, "r")
	require.NoError(t, os.WriteFile(path, []byte(kept+damageRecord(2, "r")), 0o600))
	require.Zero(t, run([]string{"index", path}, nil, io.Discard, io.Discard))
	require.NoError(t, os.Truncate(path, int64(len(kept))))
	for read, want := range map[string]string{
		"cat": kept, "tail": kept, "count": "2\n", "cat --where .amount>0": kept, "cat --since 2026-01-01T00:00:00Z": kept, "grep amount": kept,
	} {
		var stdout, stderr bytes.Buffer
		require.Zero(t, run(append(strings.Fields(read), path), nil, &stdout, &stderr), read)
		require.Equal(t, want, stdout.String(), read)
		require.Contains(t, stderr.String(), "index does not match the file", read)
	}
}
