package query

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/reader"
)

// plan describes how a query reads its inputs and transforms the rows. Query.Explain prints the same
// value that is run, so the two cannot disagree.
type plan struct {
	access accessPath
	stages []stage // applied in this order to the rows of access

	byTime bool // some inputs are interleaved by timestamp
	merged bool // the inputs go through a merge, either to interleave them by time or to apply FirstOfEach

	first uint64 // the most matches to deliver, or unlimited
	bulk  bool   // one row may stand for many matches, because neither the caller nor a stage needs single records
}

// rows returns the results of the plan, which are the rows of its access path after all stages.
func (p *plan) rows() stream { return p.after(p.access.rows) }

// after returns rows after all stages of the plan.
func (p *plan) after(rows stream) stream {
	for _, s := range p.stages {
		if s.apply != nil {
			rows = s.apply(rows)
		}
	}
	return rows
}

// accessPath is a way to read the matches, and the neighboring records that Query.Context may need.
type accessPath struct {
	name string
	// needs says how much must be known about the query's range, such as its start or its end, before rows is called.
	needs need
	rows  stream // reads the inputs
	does  duties
}

// duties is a set of flags for the work that an accessPath does while it reads, so that no later stage has to.
type duties uint8

const (
	doesContext duties = 1 << iota // the accessPath applies Query.Context
	doesStep                       // the accessPath applies Query.Step
	doesScan                       // the accessPath reads each input forward once, in the way that scanMethod chooses
)

// stage transforms the rows of the step before it.
type stage struct {
	name  string
	apply func(stream) stream // nil if an earlier step does the work, and the stage is listed only for Query.Explain
}

// newPlan plans the query for its open inputs. It reads no records.
func (r *run) newPlan() plan {
	p := plan{first: unlimited}
	p.byTime = len(mergeGroups(r.inputs, r.Order)) < len(r.inputs)
	p.merged = p.byTime || r.Take.each
	if r.Take.each {
		members := uint64(max(len(r.source.sources()), 1))
		p.first = min(r.Take.n, unlimited/members) * members
	} else if r.Take.kind == takeFirst {
		p.first = r.Take.n
	}
	simpleTail := r.Take.kind == takeLast && r.source.seekable() && !r.matches() && !r.sparse()
	// If Query.Take is First, a row of many matches must be cut at the limit. That works only for plain lines, not for
	// formatted text or a summary.
	simpleHead := r.Take.kind == takeFirst && r.form.format == nil && r.form.newPartial == nil
	p.bulk = r.form.acceptsBulk && !r.Follow && (r.Take.kind == takeAll || simpleHead || simpleTail) && !p.merged && r.Step <= 1 && r.Context == nil && r.sorter == nil
	p.bulk = p.bulk && (r.JQ == nil || r.projectsInScan()) && !(r.Reverse && r.matches())
	p.access = r.chooseAccess(p.bulk)
	p.stages = r.chooseStages(p.access.does, p.first)
	return p
}

// seekable reports whether s is one log with random access.
func (s *Source) seekable() bool { return s.single() && !s.streamed }

// everyRecord reports whether each record of the range is a match, so that none has to be examined.
func (q *Query) everyRecord() bool { return !q.matches() && q.OnBad != Skip }

// minStride is the smallest Query.Step for which reading each selected record by its offset costs less than a scan.
const minStride = 16

// chooseAccess returns the cheapest access path that can answer the query. bulk says whether one row
// may stand for many matches.
func (r *run) chooseAccess(bulk bool) accessPath {
	switch {
	case r.relation != nil && len(r.relation.values) == 0:
		return accessPath{"read nothing", needEnd, func(func(*row) error) error { return nil }, 0}
	case r.tracker != nil && r.source.plain && bulk:
		return accessPath{"copy the files from the cursor", needNothing, r.tracker.track(r.copyArrivals(r.tracker.arrivals)), 0}
	case r.tracker != nil && r.source.plain:
		return accessPath{"read the files from the cursor", needNothing, r.bad.screen(r.follow(r.tracker.arrivals)), 0}
	case r.tracker != nil && !r.Follow:
		return accessPath{"scan forward from the cursor", needStart, r.tracker.progress.(*logProgress).scan, doesScan}
	case r.Follow && r.source.seekable():
		in := r.inputs[0]
		live := func(emit func(*row) error) error { return r.follow(in.arrivals(in.live))(emit) }
		return accessPath{"follow the log", needFollower, r.bad.screen(live), 0}
	case r.Follow && r.source.topic != nil:
		return accessPath{"follow all partitions", needEnd, r.followTopic, doesContext}
	case r.Follow:
		return accessPath{"follow all logs", needEnd, r.followSources, doesContext}
	case r.Take.kind == takeLast:
		return accessPath{"find the last records", needEnd, r.last, doesContext}
	case r.Take.kind == takeSample && (r.matches() || r.source.streamed):
		return accessPath{"sample in one pass", needStart, r.reservoir, doesScan}
	case r.samples():
		return accessPath{"sample by offset", needOffsets, r.bad.screen(r.draw), 0}
	case r.countsByOffsets(bulk):
		return accessPath{"count the range", needEnd, r.countAll, 0}
	case r.Step >= minStride && r.everyRecord() && !r.sparse() && r.source.seekable() && r.Context == nil && !r.timed() && r.inputs[0].indexed():
		return accessPath{"read single records by offset", needOffsets, r.bad.screen(r.inputs[0].stride(r.Step)), doesStep}
	case r.Reverse:
		return accessPath{"scan backward", needEnd, r.bad.screen(r.backward), 0}
	}
	return accessPath{"scan forward", needStart, r.bad.screen(r.forward), doesScan}
}

// validRecords is a filter that only validates the records.
var validRecords, _ = CompileFilter("true", time.Time{}) // This expression always compiles.

// prepareKeys creates the state for Query.Sort and Query.Related. Those and Query.Latest need valid JSON, so if such a
// query has no filter, it gets one that only rejects invalid records.
func (r *run) prepareKeys() {
	if len(r.Sort) > 0 && !r.form.countOnly {
		r.sorter = r.newSorter()
		r.Filter = cmp.Or(r.Filter, validRecords)
	}
	if r.Related != "" {
		r.relation = &relation{values: map[string]struct{}{}}
	}
	if r.rereads() {
		r.Filter = cmp.Or(r.Filter, validRecords)
	}
}

// chooseStages returns the stages that follow an access path, in order. does lists the work that the
// path does itself, and first is the most matches to deliver.
func (r *run) chooseStages(does duties, first uint64) (stages []stage) {
	limited := first != unlimited
	validates := r.Filter != nil && r.Filter.compiled.OnlyValidates()
	for _, s := range [...]struct {
		used, pushedDown bool
		stage
	}{
		{r.latest != nil, true, stage{name: r.latest.name()}},
		{validates, true, stage{name: "validate"}},
		{r.Filter != nil && !validates, true, stage{name: "filter"}},
		{r.Grep != nil, true, stage{name: "grep"}},
		{r.relation != nil, true, stage{name: r.relation.name(r.Related)}},
		{r.sorter != nil, false, stage{r.sorter.name(), r.sorter.sort}},
		{r.Shuffle, true, stage{name: "shuffle"}},
		{r.Take.each, true, stage{name: "limit each log"}},
		{r.Context != nil, does&doesContext != 0, stage{"context", r.addContext}},
		{limited && r.Context != nil, true, stage{name: "limit"}},
		{r.Step > 1, does&doesStep != 0, stage{"step", func(rows stream) stream { return every(rows, r.Step) }}},
		{limited && r.Context == nil && !r.countsResults(), false, stage{"limit", func(rows stream) stream { return limit(rows, first) }}},
		{r.JQ != nil, false, stage{"jq", func(rows stream) stream { return r.jq.project(rows, first) }}},
		{limited && r.countsResults(), true, stage{name: "limit"}},
		{r.form.newPartial != nil, true, stage{name: "aggregate"}},
	} {
		if s.pushedDown {
			s.apply = nil
		}
		if s.used {
			stages = append(stages, s.stage)
		}
	}
	return stages
}

// searchesBlocks reports whether the query selects records, and may search ahead of its results to find them. With Skip
// it may not, because a reader reports skipped damage as soon as it meets it. A viewer has its own rule for the
// order of records without a time.
func (q *Query) searchesBlocks() bool {
	return q.matches() && q.OnBad != Skip && !q.Positions && !q.paging.interactive
}

// maxReadAhead is the most inputs that a merge reads in large blocks. Each one holds up to about 2 MiB.
const maxReadAhead = 16

// scansAhead reports whether a worker scans this input of a merge, although the query does not search blocks.
func (in *input) scansAhead() bool {
	// A worker pays off only if the input yields this many results, and a task holds this many records.
	const minResults, minRecords = 32, 3
	r, n := in.run, len(in.run.inputs)
	if n <= maxReadAhead {
		return true
	}
	// With Skip, every worker could report damage beyond the last result. A viewer has its own order for untimed records.
	if r.first < minResults*uint64(n) || r.OnBad == Skip || r.paging.interactive || private.Of(in.log).Remote() != nil {
		return false
	}
	// Long records would multiply the memory of the merge, because tasks hold copies. The first records serve as a sample.
	opts := peekOptions()
	opts.OnMismatch = reader.MismatchFail // The sample then reads a whole checksum block, so the scan can reuse its buffer.
	log, room, sampled := in.log.View(in.ctx, opts), mergeBytes/2/n, 0
	for rec, err := range in.read(log.Range, log.RecordsAt) {
		room -= len(rec.Data)
		if err != nil || room < 0 { // The read itself reports any error.
			return false
		}
		sampled++
		if sampled == minRecords {
			return true
		}
	}
	return false
}

// blocksInParallel describes the scan in which each worker reads its own blocks.
const blocksInParallel = "blocks in parallel"

// scanMethod chooses how to read an input forward, once the part to read is known. It returns a description for
// Query.Explain, and the rows. The capacity of slots limits how many inputs of a merge work at once. A case with an
// empty body selects the read of one record at a time.
func (in *input) scanMethod(slots chan struct{}) (name string, rows stream) {
	const byRecord = "one record at a time"
	r := in.run
	// short is set if the query has too few results to gain from reading ahead. The 1000 must equal paging.MaxSerial +
	// 1, because package paging relies on smaller unfiltered pages being read serially.
	short := r.first < 1000 && r.sorter == nil || r.Take.kind == takeLast && !r.matches()
	switch {
	case in.sequential() && r.Positions:
		return byRecord, in.rows(in.sequentialRecords)
	case in.sequential():
		return "one block at a time", in.scan(in.sequentialTasks)
	case in.pageBytes() != nil:
		// A page of results that is limited by a byte range needs each record's position, which a forward block scan does
		// not find.
	case r.merged && !r.Positions && (r.searchesBlocks() || !short && in.scansAhead()):
		return "blocks, ahead of the merge", in.scan(in.serial(in.blocks, false, slots))
	case r.Positions || r.merged || in.scattered():
	// An interactive viewer's query with one worker avoids the parallel scan, which would hold copies of several large
	// records at once.
	case r.paging.interactive && r.Workers == 1 && (r.matches() || r.bulk):
		return "blocks on one goroutine", in.scan(in.serial(in.blocks, false, slots))
	case r.parent.histogram != nil && r.bulk:
		return "blocks in parallel, unless their counts are cached", in.scan(in.cachedTasks)
	case r.matches() || r.JQ != nil && !short || r.bulk && (r.form.format != nil || r.form.newPartial != nil || r.blank == omitEveryBlank):
		return blocksInParallel, in.scan(in.parallel(in.readSpans(), 0))
	case r.bulk && r.OnBad != Skip:
		return "whole blocks, without splitting them", in.copyBlocks
	}
	return byRecord, in.rows(in.read(in.log.Range, in.log.RecordsAt))
}

// explainPlan reports the plan and, for each input, what is read and how.
func (r *run) explainPlan() {
	say := func(path, text string) { r.notices.notify(Event{Kind: Explained, Path: path, Err: errors.New(text)}) }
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
	if r.JQ != nil {
		say(r.source.path, "jq: "+r.JQ.program.Explain())
	}
	if r.Follow || r.access.needs == needNothing {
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

// describeRange returns the part of the log that will be read, for Query.Explain.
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

// describeIndex returns how the search index is used or why it is not, for Query.Explain.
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
		if !in.run.matches() || !in.index.Words {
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
		// Count a block outside the range only if the search index excluded it by time.
		if b := &in.index.Blocks[i]; in.timedByIndex || overlaps(in.spans, b) {
			total++
			if !overlaps(read, b) {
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
	if unusable == "" && slices.ContainsFunc(in.index.Blocks, func(b skipindex.Block) bool { return b.TimesOnly() }) {
		text += "; some blocks have only times"
	}
	if in.indexLacksForms() {
		text += "; a text search cannot skip the blocks that an earlier release indexed"
	}
	if in.index.Uncovered > 0 {
		text += fmt.Sprintf("; %d bytes are not indexed", in.index.Uncovered)
	}
	return text
}
