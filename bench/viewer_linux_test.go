package bench

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// screenLimit ends the wait for a record. It is then a lower bound of a peer's time.
const screenLimit = 20 * time.Second

// BenchmarkViewer runs jlq browse and its peers on a terminal, with 256 MB of standard records.
func BenchmarkViewer(b *testing.B) {
	newDataset(newFixtures(b), shapes[0], *queryRecords).runViewers(b)
}

// BenchmarkLargeViewer is BenchmarkViewer at ten times the size.
func BenchmarkLargeViewer(b *testing.B) { largeDataset(b, newFixtures(b), shapes[0]).runViewers(b) }

func (d dataset) runViewers(b *testing.B) {
	show := func(name string, offset int, args ...string) {
		b.Run(name, func(b *testing.B) { d.runFirstScreen(b, offset, args) })
	}
	last, middle := d.records-1, d.records/2
	show("end/tail-file", last, "$jlq", "tail", "$file")
	show("end/jlq-file", last, "$jlq", "browse", "$file")
	show("end/jlq", last, "$jlq", "browse", "$partition")
	show("end/tail", last, "$jlq", "tail", "$partition")
	show("jump/jlq", middle, "$jlq", "browse", "$partition", "$middle")
	show("end/less-n", last, "less", "-n", "+G", "$file")
	show("end/less", last, "less", "+G", "$file")
	show("jump/less", middle, "less", fmt.Sprintf("+%dg", middle+1), "$file")
	show("end/lnav", last, "lnav", "-I", "testdata/lnav", "$file")
	show("jump/lnav", middle, "lnav", "-I", "testdata/lnav", "-c", ":goto $middle", "$file")
	b.Run("idle/jlq-file", func(b *testing.B) { d.runIdleViewer(b, d.file(b)) })
	b.Run("idle/jlq", func(b *testing.B) { d.runIdleViewer(b, d.partition(b)) })
}

// runFirstScreen times a command from its start until it shows the record at offset.
func (d dataset) runFirstScreen(b *testing.B, offset int, args []string) {
	if !(command{args: args}).installed() {
		b.Skip(args[0] + " is not installed")
	}
	isPeer := args[0] != "$jlq"
	args, want := d.expand(b, args), d.rowPattern(b, offset)
	var m Meter
	for b.Loop() {
		func() {
			t := startOnTerminal(b, args)
			defer t.close()
			took, shown := t.await(want, screenLimit)
			m.add("ms/run", millis(took))
			if !shown {
				require.True(b, isPeer, "%s does not show %s:\n%s", t.cmd, want, t.text())
				// A peer that has come to rest shows the wrong place, which says nothing about its speed.
				if t.cpuPercent(200*time.Millisecond) <= 10 {
					b.Skipf("%s is idle, but does not show %s:\n%s", t.cmd, want, t.text())
				}
				m.add("stopped", 1)
			}
		}()
	}
	m.Report(b)
}

// rowPattern matches what every viewer shows of a record in one row: its time to the millisecond,
// and the start of its message.
func (d dataset) rowPattern(tb testing.TB, offset int) *regexp.Regexp {
	record, err := exec.Command(d.jlq(tb), "get", d.partition(tb), fmt.Sprint(offset)).Output()
	require.NoError(tb, err)
	parts := regexp.MustCompile(`T([\d:]+\.\d{3}).*"msg":"([^"\\]{1,16})`).FindStringSubmatch(string(record))
	require.NotNil(tb, parts, "%s", record)
	return regexp.MustCompile(regexp.QuoteMeta(parts[1]) + ".*" + regexp.QuoteMeta(strings.TrimSpace(parts[2])))
}

// runIdleViewer waits until the histogram has all records, and then measures the viewer at rest.
func (d dataset) runIdleViewer(b *testing.B, log string) {
	const limit, pause, period = 5 * time.Minute, 250 * time.Millisecond, 2 * time.Second
	args := []string{d.jlq(b), "browse", log}
	var m Meter
	for b.Loop() {
		func() {
			t := startOnTerminal(b, args)
			defer t.close()
			took, shown := t.await(regexp.MustCompile(fmt.Sprintf(`(?m)^all +%d `, d.records)), limit)
			require.True(b, shown, "no histogram:\n%s", t.text())
			m.add("ms/run", millis(took))
			time.Sleep(pause)
			m.add("%cpu", t.cpuPercent(period))

			_, err := t.pty.WriteString("F")
			require.NoError(b, err)
			_, shown = t.await(regexp.MustCompile("following"), limit)
			require.True(b, shown, "not following:\n%s", t.text())
			time.Sleep(pause)
			m.add("%cpu-following", t.cpuPercent(period))
			m.add("MiB", t.peakMiB())
		}()
	}
	m.Report(b)
}
