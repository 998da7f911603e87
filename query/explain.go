package query

import (
	"errors"
	"fmt"
	"sort"
	"strings"

	"example.com/jlq/internal/skipindex"
	"example.com/jlq/reader"
)

// explainPlan reports the plan and, for each input, what is read and how.
func (r *run) explainPlan() {
	say := func(path, text string) { r.notify(Event{Kind: Explained, Path: path, Err: errors.New(text)}) }
	text := "plan: " + r.access.name
	if r.byTime && r.Order == BySource {
		text += ", merging the partitions of each topic by time"
	} else if r.byTime {
		text += fmt.Sprintf(", merging %d logs by time", len(r.inputs))
	}
	for _, s := range r.stages {
		text += ", then " + s.name
	}
	say(r.source.path, text)
	if r.Follow {
		return
	}
	for _, in := range r.inputs {
		say(in.path, "range: "+in.describeRange())
		if r.access.does&doesScan != 0 {
			method, _ := in.scanMethod(nil)
			say(in.path, "read: "+method)
		}
		if r.matches() || r.timed() {
			say(in.path, "search index: "+in.describeIndex())
		}
	}
}

func (in *input) describeRange() string {
	switch n := len(in.spans); {
	case in.source.streamed:
		return "a stream, read from its start"
	case in.sequential():
		return "each record is tested by its timestamp"
	case len(in.byteRanges) > 0:
		return fmt.Sprintf("bytes %d:%d", in.byteRanges[0].From, in.byteRanges[len(in.byteRanges)-1].To)
	case n == 0:
		return "no records"
	case n > 1:
		return fmt.Sprintf("%d spans in offsets %d:%d", n, in.spans[0].From, in.spans[n-1].To)
	case in.spans[0].To == unlimited:
		return fmt.Sprintf("offsets %d:end", in.spans[0].From)
	}
	return fmt.Sprintf("offsets %d:%d", in.spans[0].From, in.spans[0].To)
}

func (in *input) describeIndex() string {
	switch {
	case in.source.streamed:
		return "not used, because the input is a stream"
	case in.noIndex != "":
		return "not used, because " + in.noIndex
	case in.index == nil || len(in.index.Blocks) == 0:
		return "not used, because it has no valid blocks"
	}
	var uses []string
	if in.timedByIndex {
		uses = append(uses, "time")
	}
	unusable := in.wordsUnusable()
	if unusable == "" {
		uses = append(uses, "words ("+in.run.words().String()+")")
	}
	if uses == nil {
		if !in.run.matches() {
			unusable = "it does not cover the timestamps of this log"
		}
		return "not used, because " + unusable
	}

	overlaps := func(spans []reader.Span, b *skipindex.Block) bool {
		i := sort.Search(len(spans), func(i int) bool { return spans[i].To > b.From })
		return i < len(spans) && spans[i].From < b.To
	}
	read, skipped, invalid, total := in.readSpans(), 0, 0, 0
	for i := range in.index.Blocks {
		// A block outside the range counts only if the index has determined the range.
		if b := &in.index.Blocks[i]; in.timedByIndex || overlaps(in.spans, b) {
			if total++; !overlaps(read, b) {
				skipped++
			} else if b.Lacks && b.Flags&skipindex.Invalid != 0 && in.run.reportsInvalid() {
				invalid++
			}
		}
	}
	text := fmt.Sprintf("skipped %d of %d blocks by %s", skipped, total, strings.Join(uses, " and "))
	if invalid > 0 {
		text += fmt.Sprintf("; reading %d to report their invalid lines, which grep -w would skip", invalid)
	}
	if in.index.Uncovered > 0 {
		text += fmt.Sprintf("; %d bytes are not indexed", in.index.Uncovered)
	}
	return text
}
