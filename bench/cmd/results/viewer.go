package main

import (
	"cmp"
	"math"
	"strings"
)

// viewerComparisons name their benchmarks without the parent, which depends on the size of the log.
var viewerComparisons = []comparison{
	{"The end of a plain file", "`jlq tail`", "", "end/jlq-file", "end/tail-file", perRun},
	{"", "lnav", "", "end/jlq-file", "end/lnav", perRun},
	{"", "`less +G`", "", "end/jlq-file", "end/less", perRun},
	{"", "`less -n +G`", "", "end/jlq-file", "end/less-n", perRun},
	{"The end of a partition", "`jlq tail`", "", "end/jlq", "end/tail", perRun},
	{"", "lnav", "", "end/jlq", "end/lnav", perRun},
	{"Its middle record, by offset", "`jlq tail`", "", "jump/jlq", "end/tail", perRun},
	{"", "lnav `:goto N`", "", "jump/jlq", "jump/lnav", perRun},
	{"", "`less +Ng`", "", "jump/jlq", "jump/less", perRun},
}

// writeViewer writes the section on jlq browse.
func (p page) writeViewer(b *strings.Builder) {
	s, size := p.samples, float64(p.config.records)*256/1e6
	logs := []struct{ bench, size string }{{"Viewer", number(size) + " MB"}, {"LargeViewer", number(10*size) + " MB"}}

	b.WriteString("\n## Viewer\n\n`jlq browse` and its peers are timed from their start until the record is on a terminal of 80×24." + `
The plain file has no index. The larger log is measured in one round. ">" marks a peer that was stopped at the time limit.

| Log | First screen | Against | jlq | Peer | Ratio |
|--:|---|---|--:|--:|--:|
`)
	for _, log := range logs {
		for _, c := range viewerComparisons {
			c.bench = log.bench
			own, peer, ratio := c.key("", c.own), c.key("", c.peer), c.ratio(s, shapes[0])
			peerText, ratioText := withUnit(s.of(peer), perRun), cmp.Or(withUnit(ratio, ""), "not run")
			if len(s.of(key{peer.bench, stopped})) > 0 {
				peerText, ratioText = "> "+peerText, "< "+number(math.Ceil(1000*ratio.median())/1000)
			}
			writeRow(b, log.size, c.work, c.against, withUnit(s.of(own), perRun), peerText, ratioText)
		}
	}

	b.WriteString(`
Memory and CPU are measured after the histogram is complete. CPU use is a percentage of one core.

| Log | Form | Histogram complete | Peak memory | CPU, idle | CPU, following a quiet log |
|--:|---|--:|--:|--:|--:|
`)
	for _, log := range logs {
		for _, form := range []struct{ title, bench string }{{"Plain file", "/idle/jlq-file"}, {"Partition", "/idle/jlq"}} {
			of := func(unit string) series { return s.of(key{log.bench + form.bench, unit}) }
			var peak series
			if _, mib := of(memory).spread(); mib > 0 {
				peak = series{mib * (1 << 20) / 1e6}
			}
			writeRow(b, log.size, form.title, withUnit(of(perRun), perRun), withUnit(peak, "MB"),
				withUnit(of("%cpu"), percent), withUnit(of("%cpu-following"), percent))
		}
	}
}
