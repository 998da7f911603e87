package main

import (
	"cmp"
	"fmt"
	"math"
	"strings"
)

// viewerComparisons name their benchmarks without the parent, which depends on the size of the log.
var viewerComparisons = []comparison{
	{"The end of a plain file", "`jlq tail`", "", "end/jlq-file", "end/tail-file", perRun, 2},
	{"", "lnav", "", "end/jlq-file", "end/lnav", perRun, 0.05},
	{"", "`less +G`", "", "end/jlq-file", "end/less", perRun, 0},
	{"", "`less -n +G`", "", "end/jlq-file", "end/less-n", perRun, 0},
	{"The end of a partition", "`jlq tail`", "", "end/jlq", "end/tail", perRun, 2},
	{"", "lnav", "", "end/jlq", "end/lnav", perRun, 0.05},
	{"Its middle record, by offset", "`jlq tail`", "", "jump/jlq", "end/tail", perRun, 2},
	{"", "lnav `:goto N`", "", "jump/jlq", "jump/lnav", perRun, 0.05},
	{"", "`less +Ng`", "", "jump/jlq", "jump/less", perRun, 0},
}

// Other targets of the viewer. The CPU target allows for the timers of the Go runtime.
const viewerMegabytes, idlePercent = 100, 0.1

// writeViewer writes the section on jlq browse.
func (p page) writeViewer(b *strings.Builder) {
	s, size := p.samples, float64(p.config.records)*256/1e6
	logs := []struct{ bench, size string }{{"Viewer", number(size) + " MB"}, {"LargeViewer", number(10*size) + " MB"}}

	b.WriteString("\n## Viewer\n\n`jlq browse` and its peers are timed from their start until the record is on a terminal of 80×24." + `
The plain file has no index. The larger log is measured in one round. ">" marks a peer that was stopped at the time limit.

| Log | First screen | Against | jlq | Peer | Ratio | Target |
|--:|---|---|--:|--:|--:|--:|
`)
	for _, log := range logs {
		for _, c := range viewerComparisons {
			c.bench = log.bench
			own, peer, ratio := c.key("", c.own), c.key("", c.peer), c.ratio(s, shapes[0])
			peerText, ratioText := withUnit(s.of(peer), perRun), cmp.Or(withUnit(ratio, ""), "not run")
			if len(s.of(key{peer.bench, stopped})) > 0 {
				peerText, ratioText = "> "+peerText, "< "+number(math.Ceil(1000*ratio.median())/1000)
			}
			writeRow(b, log.size, c.work, c.against, withUnit(s.of(own), perRun), peerText, ratioText, c.targetCell(ratio))
		}
	}

	fmt.Fprintf(b, `
Memory and CPU are measured after the histogram is complete. The targets are %d MB and no CPU use, taken as at most %v%% of a core.

| Log | Form | Histogram complete | Peak memory | CPU, idle | CPU, following a quiet log |
|--:|---|--:|--:|--:|--:|
`, viewerMegabytes, idlePercent)
	for _, log := range logs {
		for _, form := range []struct{ title, bench string }{{"Plain file", "/idle/jlq-file"}, {"Partition", "/idle/jlq"}} {
			of := func(unit string) series { return s.of(key{log.bench + form.bench, unit}) }
			var peak series
			if _, mib := of(memory).spread(); mib > 0 {
				peak = series{mib * (1 << 20) / 1e6}
			}
			cpu := func(unit string) string { return withUnit(of(unit), percent) + missedMark(of(unit), idlePercent) }
			writeRow(b, log.size, form.title, withUnit(of(perRun), perRun), withUnit(peak, "MB")+missedMark(peak, viewerMegabytes),
				cpu("%cpu"), cpu("%cpu-following"))
		}
	}
}
