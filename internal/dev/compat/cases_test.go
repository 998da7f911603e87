package compat

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// prose marks a command whose stdout is text for people and may be reworded.
// Only its exit code is compared.
const prose = "~"

// volatile matches the --json keys that hold a clock reading or prose. Only the
// type of their values is compared.
var volatile = regexp.MustCompile(`\.(last_append|created|time|reason|age_seconds|problem|problems\[\d+\])$`)

// logID matches the random ID of a log, which differs between two logs with the same records.
var logID = regexp.MustCompile(`^[0-9a-f]{16}$`)

// The main read commands run once with each of these options.
var (
	basicOptions = []string{"", "--since 2026-03-02T08:03 --until 2026-03-02T08:09"}
	allOptions   = append([]string{"-o 190:210", "-o -20", "-o @2026-03-02T08:05:00Z:", "--on-bad skip"}, basicOptions...)
)

// latestReads also has the commands that only the latest release accepts.
var latestReads = append([]string{
	"count --by level --every 5m --stats amount log",
	"count --by service,msg --top 3 log",
	"cat --level warn log input",
	"count --by service --distinct order --share .amount>100 log",
	"head -n 5 --sort amount log",
	"cat --where .amount>300 --related trace_id log",
}, reads(allOptions)...)

// reads returns the commands that leave a log unchanged. Arguments are separated by spaces.
func reads(options []string) []string {
	return slices.Concat(
		product(
			[]string{
				"cat log", "cat -r --ids log", "tail -n 7 log", "tail -n 7 --where .amount>100 log", "head -n 7 --where .amount>100 log",
				"count --where .amount>100 log", `filter log .level=="debug"`, `filter -r log .level=="debug"`,
				"grep --offsets payment log", "sample -n 5 --seed 1 log",
			},
			options,
		),
		product(
			[]string{"head -n 30 log"},
			[]string{"-F json", "-F pretty", "-F log", "-F csv --fields ts,msg,amount", "-F tsv --fields ts,user.id", `-F %i,%o,%S,%{msg}\n`, "--jq {order,amount}"},
		),
		[]string{
			"get log 0 250 -1",
			"get -C 1 log log-0@5",
			"cat --step 50 --order partition log",
			"filter -r -n 5 -C 1 log .amount>300",
			"filter --on-bad fail log exists(.order)",
			"count log",
			"count --since 2026-03-02T08:05 log",
			"count --next log",
			"sample -n 5 --seed 3 --where .amount>100 log",
			"cat -r --step 50 log",
			"grep -r -m 5 payment log",
			"grep -c -i -v PAYMENT log",
			"grep -E -a -H -C 1 -m 3 refused log",
			"grep --only-matching -w thermos|gloves log",
			"sample -p 0.1 --seed 2 log",
			"seek log @2026-03-02T08:05:00Z",
			prose + "seek --check log",
			"stat --json log",
			"stat --fields --json log",
			"verify --json log",
			"topic show --json log",
			"group show --json log early",
			"group list --json log",
			"dead list --json log",
		},
	)
}

// changes run on each fixture after the reads, in order.
var changes = []string{
	`consume -g early --where .service=="mail" log`,
	"append --ack log more",
	prose + "repair --execute log",
	prose + "roll log",
	prose + "trim --keep-segments 2 --force --execute log",
	"cat --ids log",
	prose + "verify log",
}

func product(commands, flags []string) (all []string) {
	for _, command := range commands {
		for _, f := range flags {
			all = append(all, command+" "+f)
		}
	}
	return all
}

// fixture describes how to create a log named "log" from the file "input".
type fixture struct {
	name   string
	input  func(lines [][]byte) // changes the sample records; may be nil
	plain  bool                 // the log starts as a copy of the input
	setup  []string
	damage func(records []byte) []byte // changes the last segment of the last partition; may be nil
	gzip   bool                        // compresses a plain log
	remove string                      // pattern of files to delete
}

const (
	appendSegments = "append --segment-records 200 log input"
	createTopic    = "topic create -p 3 log"
	appendKeyed    = "append --key service --segment-records 200 log input"
)

var fixtures = []fixture{
	{name: "file", plain: true},
	{name: "indexed-file", plain: true, setup: []string{"index log"}},
	{name: "unordered-file", plain: true, input: disorder},
	{name: "damaged-file", plain: true, input: func(lines [][]byte) {
		lines[3], lines[195], lines[200] = []byte("\n"), []byte("panic: payment\r\n"), []byte("{\"level\":\"debug\",\n")
	}},
	{name: "partition", setup: []string{appendSegments, "consume -g early -n 100 log", "consume -g early -n 1 --max-attempts 1 --exec false log"}},
	{name: "trimmed-partition", setup: []string{appendSegments, "trim --before 200 --execute log"}},
	{name: "unordered-partition", input: disorder, setup: []string{appendSegments}},
	{name: "torn-partition", setup: []string{appendSegments}, damage: func(b []byte) []byte { return append(b, `{"ts":`...) }},
	{name: "damaged-partition", setup: []string{appendSegments}, damage: zeroSector},
	{name: "missing-segment", setup: []string{appendSegments}, remove: "log/*200.*"},
	{name: "topic", setup: []string{createTopic, appendKeyed}},
	{name: "unordered-topic", input: disorder, setup: []string{createTopic, appendKeyed}},
	{name: "damaged-topic", setup: []string{createTopic, "append log/0 more", "append log/2 input"}, damage: zeroSector},
	{name: "topic-without-timestamps", setup: []string{createTopic, "append log/0 input", "append log/1 untimed"}},
	{name: "gzip-file", plain: true, gzip: true},
}

func zeroSector(records []byte) []byte {
	clear(records[1000:1512])
	return records
}

// disorder moves some records out of time order and removes the timestamp of others.
func disorder(lines [][]byte) {
	for i := 0; i+9 < len(lines); i += 13 {
		lines[i], lines[i+9] = lines[i+9], lines[i]
		lines[i+4] = bytes.Replace(lines[i+4], []byte(`"ts"`), []byte(`"xx"`), 1)
	}
}

// create writes the fixture with binary and returns its directory.
func (f fixture) create(t *testing.T, binary string) string {
	dir := t.TempDir()
	write := func(name string, data []byte) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	sample, err := os.ReadFile(filepath.Join(root, "testdata/sample/shop.jsonl"))
	require.NoError(t, err)
	lines := slices.Collect(bytes.Lines(sample))
	if f.input != nil {
		f.input(lines)
	}
	input := slices.Concat(lines[:500]...)
	write("input", input)
	write("more", lines[500])
	write("untimed", bytes.ReplaceAll(slices.Concat(lines[:50]...), []byte(`"ts"`), []byte(`"xx"`)))
	if f.gzip {
		input = []byte(tool(t, dir, "gzip", "-nc", "input"))
	}
	if f.plain {
		write("log", input)
	}
	for _, command := range f.setup {
		r := run(t, binary, dir, strings.Fields(command))
		require.Zero(t, r.code, "%s: %s", command, r.stderr)
	}
	if f.damage != nil {
		last := "log/00000000000000000400.jsonl"
		if slices.Contains(f.setup, createTopic) {
			last = "log/2/00000000000000000000.jsonl"
		}
		records, err := os.ReadFile(filepath.Join(dir, last))
		require.NoError(t, err)
		write(last, f.damage(records))
	}
	if f.remove != "" {
		files, err := filepath.Glob(filepath.Join(dir, f.remove))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			require.NoError(t, os.Remove(file))
		}
	}
	return dir
}
