package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// render writes the section of the page.
func (r *run) render(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "## Soak\n\n%s\n\n| | |\n|---|---|\n", r.summary())
	for _, row := range r.rows() {
		fmt.Fprintf(&b, "| %s | %s |\n", row[0], row[1])
	}
	b.WriteString("\n| process | private memory: min | max | last | growth | with mapped files: max | descriptors: max | last |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|\n")
	for _, p := range []*proc{r.writer, r.others[0], r.others[1]} {
		b.WriteString(p.row())
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (r *run) summary() string {
	return fmt.Sprintf("`go run ./bench/soak`: %s records of about 60 bytes under `--sync %s`, segments of %s, %s kept, "+
		"the writer killed %d times, two followers in its process, one follower and one random reader in separate processes. "+
		"Every acknowledged record survived each kill and reached each follower once and in order, unless retention removed it first; "+
		"none was lost, duplicated or altered.",
		thousands(r.ledger.end), r.Sync, size(r.SegmentBytes), size(r.KeepBytes), r.tally.kills)
}

func (r *run) rows() [][2]string {
	t := &r.tally
	made, dropped := t.segments()
	busy := t.busy + t.life
	rows := [][2]string{
		{"time", fmt.Sprintf("%s to write, %s until all readers finished", seconds(t.took), seconds(t.read))},
		{"records per second", fmt.Sprintf("%s overall, %s while appending", rate(r.ledger.end, t.read), rate(r.ledger.end, busy))},
		{"seed", fmt.Sprint(r.Seed)},
		{"segments", fmt.Sprintf("%d, %d of them dropped; the log begins at %s", made, dropped, thousands(t.start))},
		{"peak disk usage", size(t.maxDisk)},
		{"opening after a kill", fmt.Sprintf("%s, %d of %d needed recovery; creating the log took %s", spread(t.opens), t.recovered, t.kills, milliseconds(t.create))},
	}
	for k, at := range r.ledger.at {
		where := "in the writer's process"
		if k == followers-1 {
			where = "in a separate process"
		}
		rows = append(rows, [2]string{fmt.Sprintf("follower %d, %s", k+1, where),
			fmt.Sprintf("%s read, %s trimmed before being read, in %d gaps", thousands(at.Next-at.Overtaken), thousands(at.Overtaken), at.Jumps)})
	}
	return append(rows, [2]string{"random reader", fmt.Sprintf("%s reads, %s of them for a record that was just trimmed", thousands(t.reads), thousands(t.gone))})
}

// row is the line of a process.
func (p *proc) row() string {
	if len(p.trace) == 0 {
		return fmt.Sprintf("| %s | not sampled here | | | | | | |\n", p.name)
	}
	own, mapped, open := p.trace.of(anon), p.trace.of(all), p.trace.of(files)
	last := len(own) - 1
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %d | %d |\n", p.name,
		size(slices.Min(own)), size(slices.Max(own)), size(own[last]), size(growth(own)), size(slices.Max(mapped)),
		slices.Max(open), open[last])
}

func spread(times []time.Duration) string {
	if len(times) == 0 {
		return "none"
	}
	sorted := slices.Sorted(slices.Values(times))
	return fmt.Sprintf("%s (%s–%s)", milliseconds(sorted[len(sorted)/2]), milliseconds(sorted[0]), milliseconds(sorted[len(sorted)-1]))
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%.1f ms", d.Seconds()*1e3) }

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func rate(n uint64, d time.Duration) string { return thousands(uint64(float64(n) / d.Seconds())) }

func size(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

// thousands groups the digits of v.
func thousands(v uint64) string {
	if v < 1000 {
		return fmt.Sprint(v)
	}
	return fmt.Sprintf("%s,%03d", thousands(v/1000), v%1000)
}
