package bench

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// task is work that several commands do. Each must give the answer of the first
// one that is installed.
type task struct {
	name     string
	commands []command
}

// command is a command line. See [dataset.variable] for the variables in args.
type command struct {
	name   string
	output outputKind
	args   []string
}

// outputKind says how much of a command's output can be compared.
type outputKind int

const (
	exactOutput outputKind = iota // every byte
	csvOutput                     // the cells, because programs quote differently
	lineCount                     // only the number of lines
	countOutput                   // the first three cells of each line, because programs format statistics differently
)

func jlqCommand(name string, output outputKind, args ...string) command {
	return command{name, output, append([]string{"$jlq"}, args...)}
}

func ripgrep(args ...string) command {
	return command{"rg", exactOutput, append(append([]string{"rg", "--no-config"}, args...), "$file")}
}

// duckDB runs a query, in which the word "records" is the plain file with only
// the given columns. DuckDB then neither samples the file nor converts other fields.
func duckDB(output outputKind, columns, sql string) command {
	sql = strings.Replace(sql, "records", "read_ndjson('$file', columns = {"+columns+"})", 1)
	if output != csvOutput { // an export keeps the order of the records, as jlq does
		sql = "SET preserve_insertion_order = false; " + sql
	}
	return command{"duckdb", output, append(duckDBArgs(), "-c", sql)}
}

// simdjson runs the program in testdata, which is compiled on first use.
func simdjson(question string) command {
	return command{"simdjson", exactOutput, []string{"$simdjson", question, "$file"}}
}

// grepTask searches the partition and the plain file with arguments that jlq and ripgrep take alike.
func grepTask(name string, args ...string) task {
	grep := func(name, log string) command {
		return jlqCommand(name, exactOutput, slices.Concat([]string{"grep"}, args, []string{log})...)
	}
	return task{name, []command{ripgrep(args...), grep("jlq", "$partition"), grep("jlq-file", "$file")}}
}

var lookup = task{"id", []command{
	ripgrep("-F", "$id"),
	jlqCommand("jlq-get", exactOutput, "get", "$indexed", "$middle"),
	jlqCommand("jlq", exactOutput, "filter", "$indexed", `.trace == "$id"`),
}}

var tasks = []task{
	{"filter", []command{
		duckDB(exactOutput, "amount: 'DOUBLE'", "SELECT count(*) FROM records WHERE amount > 990"),
		jlqCommand("jlq-file", exactOutput, "count", "--where", ".amount > 990", "$file"),
		jlqCommand("jlq", exactOutput, "count", "--where", ".amount > 990", "$partition"),
	}},
	{"count", []command{
		duckDB(exactOutput, "level: 'VARCHAR'", "SELECT level, count(*) FROM records GROUP BY 1 ORDER BY 2 DESC, 1"),
		jlqCommand("jlq", exactOutput, "count", "--by", "level", "$partition"),
	}},
	{"stats", []command{
		duckDB(countOutput, "ts: 'TIMESTAMP', level: 'VARCHAR', amount: 'DOUBLE'", `SELECT strftime(minute, '%Y-%m-%dT%H:%M:%SZ'), * EXCLUDE minute FROM (
			SELECT date_trunc('minute', ts) AS minute, level, count(*), sum(amount), min(amount), avg(amount), max(amount),
			quantile_disc(amount, [0.5, 0.95, 0.99]) FROM records GROUP BY 1, 2) ORDER BY 1, 3 DESC, 2`),
		jlqCommand("jlq", countOutput, "count", "--by", "level", "--every", "1m", "--stats", "amount", "$partition"),
	}},
	{"level", []command{simdjson("level"), jlqCommand("jlq", exactOutput, "cat", "--level", "error", "$partition")}},
	{"jq", []command{
		simdjson("project"),
		jlqCommand("jlq", exactOutput, "cat", "--jq", "select(.amount > 500) | {ts, level, amount}", "$partition"),
	}},
	grepTask("literal", "-F", "$id"),
	grepTask("case", "-F", "-i", "$ID"),
	{"export", []command{
		// As text, the timestamps need no conversion.
		duckDB(csvOutput, "ts: 'VARCHAR', level: 'VARCHAR', msg: 'VARCHAR'", "COPY (FROM records) TO '/dev/stdout' (FORMAT csv, USE_TMP_FILE false)"),
		jlqCommand("jlq-csv", csvOutput, "cat", "-F", "csv", "--fields", "ts,level,msg", "$partition"),
	}},
	{"log", []command{simdjson("log"), jlqCommand("jlq", exactOutput, "cat", "-F", "log", "--zone", "UTC", "$partition")}},
	{"topic", []command{
		jlqCommand("jlq-partition", exactOutput, "grep", "-c", "-F", `"level":"error"`, "$partition"),
		jlqCommand("jlq", exactOutput, "grep", "-c", "-F", `"level":"error"`, "$topic4"),
	}},
	{"ids300", []command{ripgrep("-F", "-f", "$ids300"), jlqCommand("jlq", exactOutput, "grep", "-F", "-f", "$ids300", "$file")}},
	{"ids10000", []command{ripgrep("-F", "-f", "$ids10000"), jlqCommand("jlq", exactOutput, "grep", "-F", "-f", "$ids10000", "$file")}},
	lookup,
}

// BenchmarkQuery runs whole commands on 256 MB of standard records and 128 MB of each other shape.
func BenchmarkQuery(b *testing.B) {
	f := newFixtures(b)
	for _, s := range shapes {
		b.Run(s.name, func(b *testing.B) {
			d := newDataset(f, s, *queryRecords)
			b.Run("index", d.runSearchIndex)
			d.run(b, tasks...)
		})
	}
}

// BenchmarkManyGroups counts by a field that is unique. It is not one of the tasks, because a count
// holds at most a million groups, and its memory grows with them.
func BenchmarkManyGroups(b *testing.B) {
	newDataset(newFixtures(b), shapes[0], *queryRecords).run(b, task{"groups", []command{
		duckDB(exactOutput, "trace: 'VARCHAR'", "SELECT trace, count(*) FROM records GROUP BY 1 ORDER BY 2 DESC, 1"),
		jlqCommand("jlq", exactOutput, "count", "--by", "trace", "$partition"),
	}})
}

// BenchmarkLargeLookup finds one ID among ten times as many standard records.
func BenchmarkLargeLookup(b *testing.B) { largeDataset(b, newFixtures(b), shapes[0]).run(b, lookup) }

// BenchmarkLargeMemory runs jlq's side of BenchmarkQuery at ten times the size.
func BenchmarkLargeMemory(b *testing.B) {
	for _, s := range shapes {
		b.Run(s.name, func(b *testing.B) {
			d := largeDataset(b, newFixtures(b), s)
			b.Run("index", d.runSearchIndex)
			for _, t := range tasks {
				for _, c := range t.commands {
					if c.args[0] == "$jlq" {
						b.Run(t.name+"/"+c.name, func(b *testing.B) { d.measure(b, c) })
					}
				}
			}
		})
	}
}

func largeDataset(b *testing.B, f fixtures, s shape) dataset {
	if !*big {
		b.Skip("needs -big and 8 GB of disk")
	}
	return newDataset(f, s, 10**queryRecords)
}

// run checks the answer of each command and then measures it.
func (d dataset) run(b *testing.B, tasks ...task) {
	for _, t := range tasks {
		for _, c := range t.commands {
			b.Run(t.name+"/"+c.name, func(b *testing.B) {
				d.check(b, t, c)
				d.measure(b, c)
			})
		}
	}
}

func (d dataset) measure(b *testing.B, c command) {
	args := d.expand(b, c.args)
	// A fixture that few commands use can leave the page cache between two rounds. The first run then reads it from the
	// disk, and takes long enough to be the only run.
	for _, arg := range args {
		if strings.HasPrefix(arg, string(d.fixtures)) {
			loadIntoCache(b, arg)
		}
	}
	runJLQ(b, args[0], args[1:], nil)
}

// loadIntoCache reads the file at root, or all files beneath it.
func loadIntoCache(tb testing.TB, root string) {
	require.NoError(tb, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, f)
		return errors.Join(err, f.Close())
	}))
}

// runSearchIndex builds the search index from nothing, and leaves it as $indexed.
func (d dataset) runSearchIndex(b *testing.B) {
	from, to := d.partition(b), filepath.Join(string(d.fixtures), d.name("indexed"))
	runJLQ(b, d.jlq(b), []string{"index", "--search", to}, func() error { return linkFiles(from, to) })
	require.NoError(b, os.WriteFile(to+".done", nil, 0o600))
	b.ReportMetric(100*float64(treeSize(b, to)-treeSize(b, from))/float64(treeSize(b, d.file(b))), "%size")
}

func treeSize(tb testing.TB, root string) (size int64) {
	require.NoError(tb, filepath.Walk(root, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += info.Size()
		}
		return err
	}))
	return size
}

func (c command) installed() bool {
	if c.args[0] == "$simdjson" {
		return hasSimdjson()
	}
	_, err := exec.LookPath(c.args[0])
	return err == nil || c.args[0] == "$jlq"
}

// check fails if c gives another answer than the first installed command of t.
func (d dataset) check(tb testing.TB, t task, c command) {
	if !c.installed() {
		tb.Skip(c.args[0] + " is not installed")
	}
	for _, first := range t.commands {
		if first.installed() {
			wantLines, wantSum := d.answer(tb, t, first)
			lines, sum := d.answer(tb, t, c)
			require.Positive(tb, lines, "%s prints nothing", c.name)
			require.Equal(tb, wantLines, lines, "lines of %s and %s", first.name, c.name)
			if c.output != lineCount {
				require.Equal(tb, wantSum, sum, "%s and %s give different answers", first.name, c.name)
			}
			return
		}
	}
}

// answer returns the length and the hash of a command's output. They are kept as
// a fixture, so that later rounds need not run the command twice.
func (d dataset) answer(tb testing.TB, t task, c command) (lines int, sum string) {
	path := d.get(tb, d.name(t.name+"-"+c.name+".answer"), func(path string) {
		args := d.expand(tb, c.args)
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		require.NoError(tb, err)
		require.NoError(tb, cmd.Start())
		lines, sum, err := digest(out, c.output)
		require.NoError(tb, errors.Join(err, out.Close(), cmd.Wait()), "%q", args)
		require.NoError(tb, os.WriteFile(path, fmt.Appendf(nil, "%d %x", lines, sum), 0o600))
	})
	text, err := os.ReadFile(path)
	require.NoError(tb, err)
	_, err = fmt.Sscan(string(text), &lines, &sum)
	require.NoError(tb, err)
	return lines, sum
}

// digest counts and hashes the lines of r. For CSV it counts the rows after the heading.
func digest(r io.Reader, kind outputKind) (lines int, sum []byte, err error) {
	hash := sha256.New()
	if kind != csvOutput {
		text := bufio.NewReader(r)
		for {
			line, err := text.ReadBytes('\n')
			if len(line) > 0 {
				lines++
			}
			if cells := bytes.SplitAfterN(line, []byte("\t"), 4); kind == countOutput && len(cells) == 4 {
				line = bytes.Join(cells[:3], nil)
			}
			hash.Write(line)
			if err == io.EOF {
				return lines, hash.Sum(nil), nil
			}
			if err != nil {
				return 0, nil, err
			}
		}
	}
	for rows := csv.NewReader(r); ; lines++ {
		row, err := rows.Read()
		if err == io.EOF {
			return lines - 1, hash.Sum(nil), nil
		}
		if err != nil {
			return 0, nil, err
		}
		hash.Write([]byte(strings.Join(row, "\x00") + "\x00"))
	}
}

func TestDigest(t *testing.T) {
	of := func(text string, kind outputKind) string {
		lines, sum, err := digest(strings.NewReader(text), kind)
		require.NoError(t, err)
		return fmt.Sprintf("%d %x", lines, sum)
	}
	require.Equal(t, of("a,b\n1,é\n", csvOutput), of("a,b\n1,\"é\"\n", csvOutput))
	require.NotEqual(t, of("a,b\n1,23\n", csvOutput), of("a,b\n12,3\n", csvOutput))
	require.NotEqual(t, of("é\n", exactOutput), of("\"é\"\n", exactOutput))
	require.Regexp(t, "^1 ", of("a,b\n1,\"two\nlines\"\n", csvOutput))
	require.Equal(t, of("a\tb\t1\t0.5\n", countOutput), of("a\tb\t1\t0.6\n", countOutput))
	require.NotEqual(t, of("a\tb\t1\t0.5\n", countOutput), of("a\tb\t2\t0.5\n", countOutput))
	require.Regexp(t, "^2 ", of("two\nlines\n", lineCount))
}
