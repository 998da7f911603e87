package main

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The page and its chart are written to one directory.
const pageFile, chartFile = "RESULTS.md", "results.svg"

// page holds what the results page shows of a completed benchmark run.
type page struct {
	config  config
	machine machine
	start   time.Time
	samples *samples
}

// markdown returns the page.
func (p page) markdown() string {
	var b strings.Builder
	m, vectors := p.machine, "without"
	if m.avx2 {
		vectors = "with"
	}
	fmt.Fprintf(&b, `# Benchmark results

Each ratio is jlq's time divided by the peer's, so below 1 is faster. It is the median of the rounds, followed by their range.
Milliseconds are for a whole command or run, and nanoseconds are per record. Microseconds are median latencies, unless marked otherwise.
Commands read %s records of about 250 bytes from the page cache. The columns Flat, Nested and Long give the ratio for other shapes of record.
The [method](README.md#method) describes the records, and [where the peers' work differs](README.md#fairness).

One run of `+"`go run ./bench/cmd/results -rounds %d`"+` generated this page on %s.

* Machine: %s, %d cores %s AVX2, %s, %s.
* Build: %s.
* Peers: %s.

![The ratios of appends, reads and queries, on a logarithmic scale](%s)
`, thousands(int64(p.config.records)), p.config.rounds, p.start.UTC().Format(time.DateOnly),
		m.cpu, m.cores, vectors, m.kernel, m.fileSystem, m.build, strings.Join(m.peers, ", "), chartFile)
	for _, s := range sections {
		p.writeSection(&b, s)
	}
	return b.String()
}

func (p page) writeSection(b *strings.Builder, s section) {
	fmt.Fprintf(b, "%s\n%s\n\n", s.heading(), s.note)
	p.writeComparisons(b, s.comparisons)
	if len(s.figures) > 0 {
		b.WriteString("\n| Measurement | Result |\n|---|--:|\n")
	}
	for _, f := range s.figures {
		writeRow(b, f.title, cmp.Or(withUnit(p.samples.of(f.key), f.key.unit), notRun))
	}
}

func (s *section) heading() string { return "\n## " + s.title + "\n" }

// replaceSection returns the page of an earlier run, with the one section that this run has measured replaced or added.
func (p page) replaceSection(old string) string {
	var b strings.Builder
	introduction, _, _ := strings.Cut(old, "\n## ")
	b.WriteString(introduction)
	for _, s := range sections {
		if s.title == p.config.section.title {
			s.note += fmt.Sprintf("\nA separate run measured this section on %s, with %s on %s.", p.start.UTC().Format(time.DateOnly), p.machine.build, p.machine.cpu)
			p.writeSection(&b, s)
		} else if _, rest, found := strings.Cut(old, s.heading()); found {
			text, _, _ := strings.Cut(rest, "\n## ")
			b.WriteString(s.heading() + text)
		}
	}
	return b.String()
}

// notRun stands for a figure whose benchmark was skipped or failed.
const notRun = "not run"

// writeComparisons writes a table. It has columns for other shapes and for memory only if a row needs them.
func (p page) writeComparisons(b *strings.Builder, rows []comparison) {
	peak := func(c comparison) string {
		return withUnit(p.samples.of(key{c.key(shapes[0], c.own).bench, memory}), memory)
	}
	hasShapes := slices.ContainsFunc(rows, func(c comparison) bool { return strings.Contains(c.bench, "*") })
	hasMemory := slices.ContainsFunc(rows, func(c comparison) bool { return peak(c) != "" })
	headings := []string{"Work", "Against", "jlq", "Ratio (range)"}
	if hasShapes {
		headings = append(headings, "Flat", "Nested", "Long")
	}
	if hasMemory {
		headings = append(headings, "Peak memory")
	}
	writeRow(b, headings...)
	b.WriteString("|---|---|" + strings.Repeat("--:|", len(headings)-2) + "\n")
	for _, c := range rows {
		ratio := cmp.Or(withRange(c.ratio(p.samples, shapes[0])), notRun)
		if len(p.samples.of(key{c.key(shapes[0], c.peer).bench, stopped})) > 0 {
			ratio += ", peer stopped"
		}
		cells := []string{c.work, c.against, p.ownTime(c), ratio}
		if hasShapes {
			for _, shape := range shapes[1:] {
				cells = append(cells, withUnit(c.ratio(p.samples, shape), ""))
			}
		}
		if hasMemory {
			cells = append(cells, peak(c))
		}
		writeRow(b, cells...)
	}
}

func (p page) ownTime(c comparison) string {
	return withUnit(p.samples.of(c.key(shapes[0], c.own)), c.unit)
}

// readme returns the text of the project's README, with the rows of its performance table replaced. After a run of one
// section, it replaces only the rows that the run has measured.
func (p page) readme(text string) (string, error) {
	const heading = "| Work | jlq | Peer | Ratio |\n|---|--:|---|--:|\n"
	table := regexp.MustCompile(regexp.QuoteMeta(heading) + `(\|.*\n)*`)
	if !table.MatchString(text) {
		return "", fmt.Errorf("README.md needs a table that starts with %q", heading)
	}
	var rows strings.Builder
	for _, c := range headlines {
		ratio := c.ratio(p.samples, shapes[0])
		if p.config.section != nil && !slices.Contains(p.config.section.benchmarks(), c.key(shapes[0], c.own).bench) {
			row := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(c.work) + ` \|[^|]*\| ` + regexp.QuoteMeta(c.against) + ` \|.*\n`)
			rows.WriteString(row.FindString(table.FindString(text)))
			continue
		}
		cell := cmp.Or(withUnit(ratio, ""), notRun)
		if ratio.median() > 1 && cell != number(1) {
			cell = "**" + cell + "**"
		}
		writeRow(&rows, c.work, p.ownTime(c), c.against, cell)
	}
	return table.ReplaceAllLiteralString(text, heading+rows.String()), nil
}

func writeRow(b *strings.Builder, cells ...string) {
	b.WriteString(strings.ReplaceAll("| "+strings.Join(cells, " | ")+" |\n", "  ", " "))
}

// withUnit formats the median of s, which may be empty. For memory it formats the maximum.
func withUnit(s series, unit string) string {
	if len(s) == 0 {
		return ""
	}
	if unit == memory {
		_, mib := s.spread()
		return number(mib*(1<<20)/1e6) + " MB"
	}
	return number(s.median()) + map[string]string{
		perRun: " ms", perRecord: " ns", latency: " µs", tailLatency: " µs", firstLatency: " µs",
		cpuPerRun: " ms CPU", cpuPerRecord: " µs CPU", percent: "%",
	}[unit]
}

// withRange formats the median, minimum and maximum: "0.52 (0.48–0.61)". A single round has no range.
func withRange(s series) string {
	if len(s) < 2 {
		return withUnit(s, "")
	}
	least, greatest := s.spread()
	return fmt.Sprintf("%s (%s–%s)", number(s.median()), number(least), number(greatest))
}

// number formats a value that is not negative, with two or three significant digits unless it is large.
func number(v float64) string {
	switch {
	case v < 0.1:
		return fmt.Sprintf("%.3f", v)
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	default:
		return thousands(int64(math.Round(v)))
	}
}

// thousands groups the digits of v, which is not negative.
func thousands(v int64) string {
	if v < 1000 {
		return fmt.Sprint(v)
	}
	return fmt.Sprintf("%s,%03d", thousands(v/1000), v%1000)
}
