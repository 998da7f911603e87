package query

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// This file uses the search index to skip blocks. A block is skipped only if reading it
// would affect neither the results, nor their order, nor the reports of bad records.

// trialRecords is the most records that a query with First or Last tests to find out whether it can finish without
// loading the search index or starting workers.
var trialRecords uint64 = 1000

// noWordsIndexed is the reason why a query cannot skip blocks by their words if the log keeps only their times.
const noWordsIndexed = "it has only times; run 'jlq index --search' to add words"

// loadIndex sets in.index if the log has a search index that the query can use.
func (in *input) loadIndex() (err error) {
	r := in.run
	switch {
	case r.Follow || !r.timed() && !r.matches():
		return nil
	case r.NoSearchIndex:
		in.noIndex = "it is turned off"
	case !skipindex.Exists(in.log):
		in.noIndex = "the log has none"
	case r.timed():
	case r.words() == nil:
		in.noIndex = r.noWords()
	case in.endsEarly():
		in.noIndex = "the query reaches its limit within the first records"
	}
	if in.noIndex != "" {
		return nil
	}
	within := reader.Span{To: unlimited}
	if from, to := in.bounds(); !r.timed() { // With Times, all blocks are needed, because a record can inherit a timestamp from before the range.
		if from.Kind == AtOffset {
			within.From = from.N
		}
		if to.Kind == AtOffset {
			within.To = to.N
		}
	}
	in.index, err = skipindex.Load(in.ctx, in.log, skipindex.Lookup{Within: within, Times: r.Times, Need: r.words()})
	if in.index == nil {
		return err
	}
	if !in.index.Words && len(in.index.Ignored) == 0 { // Nobody asked for this index, so its limits are no news.
		if !r.timed() {
			in.index, in.noIndex = nil, noWordsIndexed
		}
		return nil
	}
	if in.index.OldTimes && r.timed() && !r.Times.Scan {
		in.warn(notice.SearchIndexIgnored, fmt.Errorf("%s: the time range does not use the search index, which an earlier release built; run 'jlq index --search %s' to rebuild it",
			in.path, human.ShellPath(in.path)))
	} else if in.index.OtherTimeField && r.timed() && !r.Times.Scan {
		built := notice.Remedyf("without %s", notice.Option("time-field", ""))
		if field := in.index.TimeField; !jsonl.IsDefaultField(field) {
			built = notice.Remedyf("with %s", jsonl.TimeOptions(field))
		} else if r.timeField().Layout() != "" {
			built = notice.Remedyf("%s and %s", built, notice.Option("time-layout", ""))
		}
		in.warn(notice.SearchIndexIgnored, notice.Errorf("%s: the time range does not use the search index, which was built %s; run the query %[2]s, or %s",
			in.path, built, notice.Add(notice.Switch("scan"))))
	} else if in.indexLacksForms() && private.Of(in.log).Location().Can(store.Segments) {
		in.warn(notice.SearchIndexIgnored, fmt.Errorf("%s: the text search does not use the search index, which an earlier release built; run 'jlq index --search %s' to rebuild it",
			in.path, human.ShellPath(in.path)))
	}
	if len(in.index.Ignored) == 0 {
		return nil
	}
	first, others := in.index.Ignored[0], ""
	if n := len(in.index.Ignored) - 1; n > 0 {
		others = fmt.Sprintf(" and %d more", n)
	}
	advice := fmt.Sprintf("run 'jlq index --search %s' to rebuild it", human.ShellPath(in.path))
	if !private.Of(in.log).Location().Can(store.Segments) {
		advice = fmt.Sprintf("run 'jlq verify %s'", human.ShellPath(in.path))
	}
	in.warn(notice.SearchIndexIgnored, fmt.Errorf("%s: ignoring this search index file%s: %w; %s", first.Path, others, first.Err, advice))
	return nil
}

// indexLacksForms reports whether the query cannot skip some blocks by any of its words, only because their filters lack
// the words of decoded text.
func (in *input) indexLacksForms() bool {
	need := in.run.words()
	return need != nil && need.WithoutForms() == nil && skipindex.LacksForms(in.index.Blocks)
}

// noWords returns the reason why the query has no words to look up in a search index, for
// Query.Explain.
func (r *run) noWords() string {
	if r.relation != nil {
		return "the related values cannot be looked up: there are none or too many, a function computes them, or one has no word"
	}
	return "the query requires no whole word, as == and grep -w do"
}

// endsEarly reports whether a query with First or Last finds all its matches among the first records
// that it reads. The cost of loading the search index grows with the log, so it would dominate such a
// query.
func (in *input) endsEarly() bool {
	r := in.run
	if r.Take.kind != takeFirst && r.Take.kind != takeLast || r.Take.n > trialRecords || !r.wholeRange() || r.JQ != nil || r.sorter != nil || r.rereads() {
		return false
	}
	log := in.log.View(in.ctx, peekOptions())
	trial := log.Records(reader.Earliest)
	if r.Reverse || r.Take.kind == takeLast {
		trial = log.Tail(trialRecords).Records()
	}
	var tried, matches uint64
	for rec, err := range trial {
		tried++
		if err != nil || tried > trialRecords || matches >= r.Take.n {
			break // The query itself reports any error.
		}
		ok := r.Grep.selects(rec.Data)
		if ok && r.Filter != nil {
			ok, err = r.Filter.compiled.From(jsonl.Origin{Name: in.name}).Match(rec.Data)
		}
		if ok && err == nil {
			matches++
		}
	}
	return matches >= r.Take.n
}

// neededWords returns the words that every match contains, or nil if there are none.
func (r *run) neededWords() *words.Need {
	if r.relation != nil {
		return r.relation.need
	}
	var parts []*words.Need
	if r.Filter != nil {
		parts = append(parts, r.Filter.compiled.Words())
	}
	if r.Grep != nil {
		need := grep.Words(r.Grep.source.patterns, r.Grep.source.opts)
		if r.Grep.source.ignoresColors { // The index joins a word to the end of the color code before it, as in 31merror.
			need = words.Any(need, words.Template(`\u001b`))
		}
		if w := r.frontEnd.patterns; w != nil {
			need = w.OrMissed(need)
		}
		parts = append(parts, need)
	}
	return words.All(parts...)
}

// skipBlocks sets in.skipped to the spans that the search index shows need not be read. in.spans must already hold the
// offsets of the query's range.
func (in *input) skipBlocks() {
	r := in.run
	if in.index == nil || len(in.spans) == 0 {
		return
	}
	whole := reader.Span{From: in.spans[0].From, To: in.spans[len(in.spans)-1].To}
	if in.sequential() && in.loadBounds() != nil {
		return // The read reports this error.
	}
	byTime := in.sequential() && in.timesIndexed()
	if byTime {
		whole.From, in.window.sawTime = in.start, true
	}
	parts := in.parts(whole)
	if in.wordsUnusable() == "" {
		// A query that reports invalid lines must read every block that has one. So must one with context in a partition,
		// where that line may be an erased record. It is no context, so the margins below would be too narrow.
		readsInvalid := r.reportsInvalid() || r.Context != nil && !in.source.plain
		for i, p := range parts {
			parts[i].skip = p.block != nil && p.block.Lacks && !(readsInvalid && p.block.Flags&skipindex.Invalid != 0)
		}
		in.sampleFields(parts)
	}
	if byTime {
		in.skipByTime(parts)
		keepInherited(parts)
	}
	if r.merged {
		keepMergeKeys(parts, r.Reverse)
		if r.Take.kind == takeLast {
			keepMergeKeys(parts, true)
		}
	}

	for _, p := range parts {
		if p.skip {
			in.skipped = appendSpan(in.skipped, p.Span)
		}
	}
	if c := r.Context; c != nil && !byTime {
		// Read a margin at each end of a skipped span, for the context of nearby matches. The margin has one record more
		// than the context, so that the query notices the omitted records and sets Record.Gap.
		margin := min(max(c.Before, c.After), unlimited/4) + 1
		for i, s := range in.skipped {
			in.skipped[i] = reader.Span{From: s.From + margin, To: s.To - min(margin, s.To)}
		}
		in.skipped = slices.DeleteFunc(in.skipped, func(s reader.Span) bool { return s.From >= s.To })
	}
}

// wordsUnusable returns the reason why the query cannot skip blocks by their words, or "".
func (in *input) wordsUnusable() string {
	switch r := in.run; {
	case r.words() == nil:
		return r.noWords()
	case !in.index.Words:
		return noWordsIndexed
	case r.Take.kind == takeFraction:
		return "sampling a fraction cannot skip blocks"
	case in.byteRanges != nil:
		return "too much of the file is not indexed"
	case r.Context != nil && (r.merged || r.timed() || r.Filter != nil && r.Grep != nil):
		return "context records may lie in skipped blocks"
	case r.merged && in.index.OtherTimeField, in.sequential() && !in.timesIndexed():
		return "it lacks the timestamps that the query uses"
	}
	return ""
}

// part is a span of a log: a block of the search index, or records that must be read.
type part struct {
	reader.Span
	block *skipindex.Block // the block that covers exactly this span, or nil if the records must be read
	skip  bool
}

// parts divides s into the blocks of the search index that lie wholly within it and may be skipped,
// and the spans between them.
func (in *input) parts(s reader.Span) (parts []part) {
	for i := range in.index.Blocks {
		b := &in.index.Blocks[i]
		if b.From < s.From || b.To > s.To || in.mustRead(*b) {
			continue
		}
		if s.From < b.From {
			parts = append(parts, part{Span: reader.Span{From: s.From, To: b.From}})
		}
		parts, s.From = append(parts, part{Span: reader.Span{From: b.From, To: b.To}, block: b}), b.To
	}
	if s.From < s.To {
		parts = append(parts, part{Span: s})
	}
	return parts
}

func (r *resolver) mustRead(b skipindex.Block) bool {
	return b.MustRead(private.Of(r.log).RecordLimit())
}

// sampleFields runs the filter on the first records that will be skipped, only so that the filter can warn of fields
// that no record has. Otherwise a misspelled field would go unnoticed when every block is skipped.
func (in *input) sampleFields(parts []part) {
	const sampleRecords = 128
	f := in.run.Filter
	i := slices.IndexFunc(parts, func(p part) bool { return p.skip })
	if f == nil || f.watch == nil || in.run.timed() || i < 0 {
		return
	}
	log := in.log.View(in.ctx, peekOptions())
	for rec, err := range log.Range(parts[i].From, min(parts[i].To, parts[i].From+sampleRecords)) {
		if err == nil {
			_, err = f.match(rec.Data, false, nil)
		}
		if err != nil {
			return // The sample affects only warnings, so its error is ignored.
		}
	}
}

// keepMergeKeys marks the parts that determine the order of a merge as not to be skipped. A merge of logs orders each
// record by the latest timestamp among it and the earlier records of its log. A reverse merge uses the earliest
// timestamp among it and the later records. Any record can supply that timestamp, whether it matches the query or not.
// In reverse, a last record without a timestamp counts as the earliest, so the last block is kept too.
func keepMergeKeys(parts []part, reverse bool) {
	order := slices.All(parts)
	if reverse {
		order = slices.Backward(parts)
	}
	// bounds returns the least and the most extreme value that the extreme timestamp of b can have.
	bounds := func(b *skipindex.Block) (least, most time.Time) {
		if reverse {
			return b.Min.Add(b.Margin), b.Min
		}
		return b.Max.Add(-b.Margin), b.Max
	}
	beyond := func(a, b time.Time) bool { return reverse && a.Before(b) || !reverse && a.After(b) }
	var extreme, last *part
	var reached time.Time // the block of extreme has a timestamp that is at least this extreme
	var rivals []*part    // the blocks with inexact times since the last part that is read
	for i, p := range order {
		if !p.skip && extreme != nil {
			extreme.skip = false
			for _, rival := range rivals {
				if _, most := bounds(rival.block); beyond(most, reached) {
					rival.skip = false
				}
			}
			rivals = rivals[:0]
		}
		if !p.skip && last != nil {
			last.skip = false
		} else if reverse && last == nil && p.block != nil {
			last = &parts[i]
		}
		if p.block == nil || p.block.Flags&skipindex.Timed == 0 {
			continue
		}
		if least, _ := bounds(p.block); extreme == nil || !beyond(reached, least) {
			extreme, reached = &parts[i], least
		}
		if p.block.Margin > 0 {
			rivals = append(rivals, &parts[i])
		}
	}
}

// A query can apply Query.Times with the earliest and latest time of each block in the search index.
// That is exact even if the log is out of order. A record without a timestamp inherits that of its
// predecessor.

// between returns the offsets of the records in Query.Times. With a search index, it tests only the
// records of blocks that lie partly within the time range, and those that the index does not cover.
func (in *input) between() ([]reader.Span, error) {
	const maxMixed = 8 << 20 // Blocks that are partly in range are read twice, which pays up to this many bytes.
	r := in.run
	in.notes.Zones = in.zonesOf(in.index)
	if r.Follow {
		if err := in.loadZones(r.Times); err != nil {
			return nil, err
		}
	} else if readsTwice := !r.countsByOffsets(r.bulk); readsTwice && in.notes.Zones != nil && in.log.View(in.ctx, peekOptions()).CheckEnd() == nil {
		mixed := int64(0)
		for _, b := range in.index.Blocks {
			if b.Flags&skipindex.Timed != 0 && b.From >= in.start {
				if all, none := holds(&r.Times, &b, r.Times.Holds(b.Min)); !all && !none {
					mixed += b.End - b.Position
				}
			}
		}
		// If too many bytes would be read twice, test each record in a single pass instead. The query allows that if
		// in.notes.Scattered is not nil. The log must also have no damaged or oversized records, because such a pass
		// would meet those outside the range too.
		if mixed > maxMixed && in.notes.Scattered != nil && !slices.ContainsFunc(in.index.Blocks, in.mustRead) {
			return nil, errSequential
		}
	}
	spans, err := in.log.Between(in.ctx, &r.Times)
	in.timedByIndex = in.notes.Zoned
	return spans, err
}

// skipByTime sets the field skip of each part (a span of the log) that, according to the search index, has no record in
// Query.Times. It is for an input whose records are each tested for their time as they are read.
func (in *input) skipByTime(parts []part) {
	times := &in.run.Times
	if times.Scan {
		return
	}
	inTime := times.Since.IsZero() // inTime is set while the previous record may be in the range.
	for i, p := range parts {
		if p.block == nil {
			inTime = true
			continue
		}
		// A block with a doubtful time is read wherever it lies, so that the query reports it.
		if _, none := holds(times, p.block, inTime); none && p.block.Flags&skipindex.Doubtful == 0 {
			parts[i].skip = true
		}
		if p.block.Flags&skipindex.Timed != 0 {
			inTime = !outside(times, p.block.Last.Add(-p.block.Margin), p.block.Last)
		}
	}
	in.timedByIndex = true
}

// keepInherited clears the field skip of each part (a span of the log) before one that is read and may start with a
// record without a timestamp. Such a record takes the time of the record before it.
func keepInherited(parts []part) {
	for i := len(parts) - 1; i > 0; i-- {
		if p := parts[i]; !p.skip && (p.block == nil || p.block.Flags&skipindex.Inherits != 0) {
			parts[i-1].skip = false
		}
	}
}

// holds reports whether all or none of the records of b lie within times. Records without a timestamp at the start of
// the block b take the time of the record before b, and inherited says whether that time lies within times.
func holds(times *reader.TimeRange, b *skipindex.Block, inherited bool) (all, none bool) {
	all, none = true, true
	if b.Flags&skipindex.Timed != 0 {
		all = times.Holds(b.Min) && times.Holds(b.Max)
		none = outside(times, b.Min, b.Max)
	}
	if b.Flags&skipindex.Inherits != 0 {
		all, none = all && inherited, none && !inherited
	}
	return all, none
}

// outside reports whether times holds no instant from earliest to latest.
func outside(times *reader.TimeRange, earliest, latest time.Time) bool {
	return !times.Since.IsZero() && latest.Before(times.Since) || !times.Until.IsZero() && !earliest.Before(times.Until)
}

// timesIndexed reports whether the search index has the timestamps that the query uses.
func (in *input) timesIndexed() bool { return in.hasTimes(in.index) }

// hasTimes reports whether index, which may be nil, has the timestamps of the query's time field for at least one
// usable block. A block is usable if none of its records was trimmed, or may be damaged or oversized.
func (r *resolver) hasTimes(index *skipindex.Index) bool {
	timed := func(b skipindex.Block) bool {
		return b.Flags&skipindex.Timed != 0 && b.From >= r.start && !r.mustRead(b)
	}
	return index != nil && !index.OtherTimeField && slices.ContainsFunc(index.Blocks, timed)
}

// loadZones sets r.notes.Zones to the earliest and latest time of each block of the search index, if there is one, as a
// search for the range times needs them. It does nothing if they were loaded before, in a form that suits any time
// range.
func (r *resolver) loadZones(times reader.TimeRange) error {
	if r.notes.Zones != nil && !r.zonesVary || r.noSearchIndex || !skipindex.Exists(r.log) {
		return nil
	}
	index, err := skipindex.Load(r.ctx, r.log, skipindex.Lookup{Within: reader.Span{To: unlimited}, Times: times})
	r.notes.Zones = r.zonesOf(index)
	return err
}

// zonesOf returns the time bounds of the usable blocks of a search index, in the form that a search by
// time takes. It returns nil if the index lacks the timestamps, or if Times.Scan is set.
func (r *resolver) zonesOf(index *skipindex.Index) []timesearch.Zone {
	if index == nil || r.times.Scan || r.loadBounds() != nil || !r.hasTimes(index) {
		return nil
	}
	r.zonesVary = index.Summarized
	return index.Zones(reader.Span{From: r.start, To: r.next}, private.Of(r.log).RecordLimit())
}

// appendSpan appends s to spans, which are in ascending order. If s starts where the last span ends, it extends that
// span.
func appendSpan(spans []reader.Span, s reader.Span) []reader.Span {
	if last := len(spans) - 1; last >= 0 && spans[last].To == s.From {
		spans[last].To = s.To
		return spans
	}
	return append(spans, s)
}

// without returns the parts of spans that lie outside holes. Both are ascending.
func without(spans, holes []reader.Span) (rest []reader.Span) {
	if len(holes) == 0 {
		return spans
	}
	for _, s := range spans {
		i := sort.Search(len(holes), func(i int) bool { return holes[i].To > s.From })
		for ; i < len(holes) && holes[i].From < s.To; i++ {
			if s.From < holes[i].From {
				rest = append(rest, reader.Span{From: s.From, To: holes[i].From})
			}
			s.From = holes[i].To
		}
		if s.From < s.To {
			rest = append(rest, s)
		}
	}
	return rest
}
