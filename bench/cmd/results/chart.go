package main

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// The chart paints its own background, so it stays readable where the page and
// the browser have different color schemes.
const chartStyle = `<style>
svg { font: 13px system-ui, sans-serif; --paper: #ffffff; --ink: #1f2328; --dim: #59636e; --grid: #d8dee4; --win: #5aa2e8; --loss: #ee9a4d }
@media (prefers-color-scheme: dark) { svg { --paper: #0d1117; --ink: #e6edf3; --dim: #9198a1; --grid: #30363d; --win: #2f6fbd; --loss: #b5621b } }
text { fill: var(--ink) } .dim { fill: var(--dim) } .end { text-anchor: end } .mid { text-anchor: middle }
.paper { fill: var(--paper) } .win { fill: var(--win) } .loss { fill: var(--loss) }
.grid { stroke: var(--grid) } .range { stroke: var(--ink) }
</style>
`

// Positions in the chart, in pixels.
const (
	chartWidth          = 860
	plotLeft, plotRight = 370, 790
	plotTop, rowHeight  = 56, 24
)

// chart draws each ratio as a bar that starts at 1, on a logarithmic scale.
func chart(s *samples) string {
	var rows []comparison
	low, high := -2.0, 1.0 // the ends of the axis, as powers of two
	for _, section := range sections {
		for _, c := range section.comparisons {
			if ratio := c.ratio(s, shapes[0]); section.charted && len(ratio) > 0 {
				rows = append(rows, c)
				least, greatest := ratio.spread()
				low, high = min(low, math.Floor(math.Log2(least))), max(high, math.Ceil(math.Log2(greatest)))
			}
		}
	}
	x := func(ratio float64) float64 { return plotLeft + (math.Log2(ratio)-low)/(high-low)*(plotRight-plotLeft) }
	bottom := plotTop + len(rows)*rowHeight

	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img">`, chartWidth, bottom+34)
	b.WriteString(chartStyle)
	line(`<rect class="paper" width="100%%" height="100%%" rx="6"/>`)
	line(`<text x="16" y="24" font-weight="600">jlq's time divided by the peer's</text>`)
	line(`<text class="dim" x="16" y="43">Bar: median. Line: range of the rounds.</text>`)
	line(`<text class="dim end" x="%.1f" y="43">← faster</text><text class="dim" x="%.1f" y="43">slower →</text>`, x(1)-8, x(1)+8)
	for power := low; power <= high; power++ {
		label := fmt.Sprint(math.Exp2(power))
		if power < 0 {
			label = fmt.Sprint("1/", math.Exp2(-power))
		}
		line(`<path class="grid" d="M%.1f %dV%d"/><text class="dim mid" x="%.1[1]f" y="%[4]d">%s</text>`, x(math.Exp2(power)), plotTop, bottom, bottom+18, label)
	}
	plain := func(markdown string) string { return html.EscapeString(strings.ReplaceAll(markdown, "`", "")) }
	for i, c := range rows {
		ratio, y, class := c.ratio(s, shapes[0]), plotTop+i*rowHeight+rowHeight/2, "win"
		if ratio.median() > 1 {
			class = "loss"
		}
		least, greatest := ratio.spread()
		line(`<text x="16" y="%d">%s</text><text class="dim" x="240" y="%[1]d">%[3]s</text>`, y+4, plain(c.work), plain(c.against))
		line(`<path class="%s" d="M%.1f %dH%.1fv16H%.1[2]fz"/>`, class, x(1), y-8, x(ratio.median()))
		line(`<path class="range" d="M%.1f %dH%.1f"/>`, x(least), y, x(greatest))
		line(`<text class="end" x="%d" y="%d">%s</text>`, chartWidth-16, y+4, number(ratio.median()))
	}
	line(`</svg>`)
	return b.String()
}
