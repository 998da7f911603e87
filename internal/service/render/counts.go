package render

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

// CountsJSON writes one JSON object for each group.
func CountsJSON(w io.Writer, c *query.Counts) error {
	return writeGroups(w, c, (*query.Counts).AppendJSON)
}

// CountsTSV writes one line of tab-separated columns for each group.
func CountsTSV(w io.Writer, c *query.Counts) error {
	plain := plainCells(c)
	return writeGroups(w, c, func(part *query.Counts, line []byte, i int) []byte {
		for column, value := range part.Row(i) {
			line = append(append(line, plain(column, value)...), '\t')
		}
		return line[:len(line)-1]
	})
}

// writeGroups writes a line for each group. It calls appendLine concurrently.
func writeGroups(w io.Writer, c *query.Counts, appendLine func(part *query.Counts, dst []byte, i int) []byte) error {
	type batch struct {
		part query.Counts
		text []byte
	}
	groups := private.Of(c)
	size := min(groups.Len()/64+1, 1024) // even a few groups are divided, because percentiles are slow
	for b := range inorder.EachN(context.Background(), 0, inorder.Starts(groups.Len(), size), func(_ context.Context, start int, b *batch) {
		groups.Slice(&b.part, start, min(start+size, groups.Len()))
		b.text = b.text[:0]
		for i := range b.part.Groups {
			b.text = append(appendLine(&b.part, b.text, i), '\n')
		}
	}) {
		if _, err := w.Write(b.text); err != nil {
			return err
		}
	}
	return nil
}

// plainCells returns a function that removes the quotes of a string in c.Row. A string keeps
// them if it would look like another value of its column, as "1" does beside 1.
func plainCells(c *query.Counts) func(column int, value string) string {
	count := slices.Index(c.Columns, "count")
	const hasString, hasOther = 1, 2
	kinds := make([]uint8, len(c.Columns))
	private.Of(c).EachValues(func(values []string) {
		for i, value := range values {
			if column := count - len(values) + i; value[0] == '"' {
				kinds[column] |= hasString
			} else {
				kinds[column] |= hasOther
			}
		}
	})
	others := make([]map[string]bool, len(c.Columns))
	for column, kind := range kinds {
		if kind == hasString|hasOther {
			others[column] = map[string]bool{}
			private.Of(c).EachValues(func(values []string) {
				if value := values[len(values)-count+column]; value[0] != '"' {
					others[column][value] = true
				}
			})
		}
	}
	return func(column int, value string) string {
		if value[0] != '"' {
			return value
		}
		text := value[1 : len(value)-1]
		plain := text
		if strings.Contains(text, `\`) {
			unescaped := jsonl.AppendUnescaped(nil, []byte(text))
			text, plain = string(unescaped), string(recordfmt.AppendTSV(nil, unescaped))
		}
		if others[column] != nil && others[column][text] {
			return value
		}
		return plain
	}
}

// CountsTable writes the groups of g as a table with bars, for a terminal of the given
// width. To fit, it shortens values, drops the bars, abbreviates the statistics and
// finally hides some of them. It never cuts a time or a count.
func CountsTable(w io.Writer, c *query.Counts, g *query.Grouping, width int) error {
	const minBar, maxBar = 10, 50
	const noBar = -2 // without a bar, no space follows the last column
	count := slices.Index(c.Columns, "count")
	plain, layout := plainCells(c), timeLayout(c, g.Every)
	abbreviate := false
	// Rows are formatted again for each pass, instead of being kept.
	row := func(i int) []string {
		cells := c.Row(i)
		for column, cell := range cells {
			switch cell = plain(column, cell); {
			case column > count && c.Columns[column] == "distinct":
				if c.Groups[i].Estimated {
					cell = "~" + cell
				}
			case column > count && c.Columns[column] == "share":
				cell = percentage(c.Groups[i].Matches, c.Groups[i].Count)
			case column > count:
				cell = shortNumber(cell, abbreviate)
				field, statistic := (column-count-1)/len(tally.Statistics), (column-count-1)%len(tally.Statistics)
				isPercentile := strings.HasPrefix(tally.Statistics[statistic], "p")
				if s := c.Groups[i].Summaries[field]; isPercentile && s != nil && s.Estimated {
					cell = "~" + cell
				}
			case column == 0 && c.Groups[i].HasTime:
				cell = c.Groups[i].Time.Format(layout)
			case cell == "" || cell != strings.TrimSpace(cell):
				cell = `"` + cell + `"`
			}
			cells[column] = ui.Visible(cell)
		}
		return cells
	}
	heading, widths := make([]string, len(c.Columns)), make([]int, len(c.Columns))
	for column, name := range c.Columns {
		heading[column] = ui.Visible(name)
	}
	var largest, shown uint64
	for _, group := range c.Groups {
		largest, shown = max(largest, group.Count), shown+group.Count
	}

	// measure sets the widths and returns the room for a bar.
	measure := func() int {
		for column, name := range heading {
			widths[column] = ui.Width(name)
		}
		for i := range c.Groups {
			for column, cell := range row(i) {
				widths[column] = max(widths[column], ui.Width(cell))
			}
		}
		room := width
		for _, n := range widths {
			room -= n + 2
		}
		for values := widths[count-len(g.By) : count]; len(values) > 0; room++ {
			// Only a long value gives way to the bar.
			widest := slices.Max(values)
			if room >= minBar || room >= noBar && widest <= width/3 || widest <= max(4, width/4/len(values)) {
				break
			}
			values[slices.Index(values, widest)]--
		}
		return room
	}
	room := measure()
	var hidden []string // the statistics for which there is no room
	isHidden := make([]bool, len(c.Columns))
	if g.Stats != "" && room < noBar {
		abbreviate = true
		room = measure()
		dispensable := []string{"min", "p99", "p50", "max", "p95", "sum"}
		fields := (len(c.Columns) - count - 1) / len(tally.Statistics) // distinct and share are too few to count as a field
		if fields > 1 {                                                // Several fields are mostly summarized for their totals.
			dispensable[len(dispensable)-1] = "mean"
		}
		for _, name := range dispensable {
			if room >= noBar {
				break
			}
			hidden = append(hidden, name)
			for field := range fields {
				column := count + 1 + field*len(tally.Statistics) + slices.Index(tally.Statistics[:], name)
				isHidden[column] = true
				room += widths[column] + 2
			}
		}
	}
	if room = min(room, maxBar); room < 3 || count == 0 {
		room = 0
	}

	var err error
	writeLine := func(text string) {
		if err == nil {
			_, err = io.WriteString(w, strings.TrimRight(text, " ")+"\n")
		}
	}
	writeRow := func(cells []string, n uint64) {
		line := ""
		for column, cell := range cells {
			if isHidden[column] {
				continue
			}
			cell = ui.Fit(cell, widths[column])
			if space := strings.Repeat(" ", widths[column]-ui.Width(cell)); column < count {
				line += cell + space + "  "
			} else {
				line += space + cell + "  "
			}
		}
		writeLine(line + bar(n, largest, room))
	}
	writeRow(heading, 0)
	clock := tally.NewClock(g.Every, cmp.Or(g.Zone, time.Local))
	for i, group := range c.Groups {
		// The buckets that Top removed are not empty.
		if i > 0 && group.HasTime && (c.Omitted == 0 || len(g.By) > 0) {
			starts, n := emptyBuckets(clock, c.Groups[i-1].Time, group.Time)
			for _, start := range starts {
				cells := make([]string, count+1)
				cells[0], cells[count] = start.Format(layout), "0"
				writeRow(cells, 0)
			}
			if n > 0 {
				writeLine(fmt.Sprintf("… %.0f empty buckets", n))
			}
		}
		writeRow(row(i), group.Count)
		if err != nil {
			return err
		}
	}
	if c.Omitted > 0 && c.Elements > 0 {
		writeLine(fmt.Sprintf("… %s with %s", ui.Count(c.Omitted, "more group"), ui.Count(c.Elements-shown, "element")))
	} else if c.Omitted > 0 {
		writeLine(fmt.Sprintf("… %s with %s", ui.Count(c.Omitted, "more group"), ui.Records(c.Records-shown)))
	}
	if hidden != nil {
		writeLine("… no room for " + strings.Join(hidden, ", ") + "; use --json")
	}
	return err
}

// emptyBuckets returns the buckets between two others or, if they are many, their number.
func emptyBuckets(clock tally.Clock, from, to time.Time) (starts []time.Time, n float64) {
	const maxListed = 3
	for at := clock.Start(to.Add(-1)); at.After(from); at = clock.Start(at.Add(-1)) {
		if starts = slices.Insert(starts, 0, at); len(starts) > maxListed {
			// Time.Sub is limited to 292 years.
			seconds := float64(to.Unix()-from.Unix()) + float64(to.Nanosecond()-from.Nanosecond())/1e9
			return nil, math.Round(seconds/clock.Every.Seconds()) - 1
		}
	}
	return starts, 0
}

// timeLayout returns the shortest layout that distinguishes the buckets.
func timeLayout(c *query.Counts, every time.Duration) string {
	layout := "2006-01-02 15:04"
	switch {
	case every%(24*time.Hour) == 0:
		return time.DateOnly
	case every%time.Millisecond != 0:
		layout += ":05.000000000"
	case every%time.Second != 0:
		layout += ":05.000"
	case every%time.Minute != 0:
		layout += ":05"
	}
	for _, g := range c.Groups {
		_, first := c.Groups[0].Time.Zone()
		if _, offset := g.Time.Zone(); g.HasTime && offset != first {
			return layout + " -07:00" // an hour may occur twice
		}
	}
	return layout
}

// shortNumber rounds a statistic to two decimal places or, below 10, four significant digits.
// If abbreviate is set, it keeps three significant digits, as in 1.39M.
func shortNumber(text string, abbreviate bool) string {
	if text == "null" {
		return "-"
	}
	v, ok := new(big.Float).SetPrec(128).SetString(text) // a sum can exceed a float64
	if !ok {
		return text
	}
	f, _ := v.Float64()
	if abbreviate {
		for _, unit := range []string{"", "k", "M", "G", "T"} {
			if math.Abs(f) < 999.5 {
				return fmt.Sprintf("%.3g%s", f, unit)
			}
			f /= 1000
		}
		return v.Text('g', 3)
	}
	if math.Abs(f) < 10 || math.Abs(f) >= 1e21 {
		return v.Text('g', 4)
	}
	return strings.TrimSuffix(strings.TrimRight(v.Text('f', 2), "0"), ".")
}

// percentage formats a share. Only none and all are shown as 0.0% and 100.0%.
func percentage(part, whole uint64) string {
	switch p := 100 * float64(part) / float64(whole); {
	case whole == 0:
		return "-"
	case part > 0 && p < 0.1:
		return "<0.1%"
	case part < whole && p > 99.9:
		return ">99.9%"
	default:
		return fmt.Sprintf("%.1f%%", p)
	}
}

// bar draws n, on a scale where largest fills the width. Only zero is invisible.
func bar(n, largest uint64, width int) string {
	if n == 0 || width == 0 {
		return ""
	}
	eighths := max(1, int(math.Round(float64(n)/float64(largest)*float64(8*width))))
	return strings.Repeat("█", eighths/8) + [...]string{"", "▏", "▎", "▍", "▌", "▋", "▊", "▉"}[eighths%8]
}
