package query

import (
	"slices"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// blankRule says which blank lines a query leaves out.
type blankRule uint8

const (
	keepBlank    blankRule = iota
	omitTrailing           // omit the blank lines at the end of a file or stream
	omitEveryBlank
)

// chooseBlankRule returns the blank lines that q leaves out when it reads s.
func chooseBlankRule(q *Query, s *Source) blankRule {
	parses := q.parses() || q.timed() && s.hasPlainFile()
	switch {
	case !parses && !q.TrimBlankLines:
		return keepBlank
	case q.frontEnd.passBlank, parses && q.OnBad != Fail:
		return omitEveryBlank
	}
	return omitTrailing
}

// hasPlainFile reports whether s, or one of the logs in the union s, is a plain file or a stream.
func (s *Source) hasPlainFile() bool {
	return slices.ContainsFunc(s.sources(), func(s *Source) bool { return s.plain })
}

// omits reports whether line is a blank line that the query leaves out without counting it as skipped.
// If Query.OnBad is [Skip], it returns false, because that policy counts every blank line.
func (r *run) omits(line []byte) bool {
	if r.blank != omitEveryBlank || !jsonl.IsBlank(line) || r.OnBad == Skip {
		return false
	}
	if !r.source.hasPlainFile() { // An append never stores a blank line, so one in a partition deserves a warning.
		r.notices.warn(notice.BlankLine, r.source.path, "ignored a blank line, such as a repair leaves for a lost record")
	}
	return true
}

// trimBlankLines removes the blank lines at the end of a plain file from the part to read.
func (in *input) trimBlankLines() error {
	if last, ok := in.lastLine(); !ok || !jsonl.IsBlank(last.Data) {
		return nil
	}
	log := in.log.View(in.ctx, peekOptions())
	var rest records
	if in.byteRanges != nil {
		rest = log.BackwardAt(reader.Stretch{To: in.fileSize()})
	} else {
		uncounted, err := log.Uncounted()
		if err != nil {
			return err
		}
		if uncounted && in.run.paging.interactive {
			return nil // A viewer must not wait for the whole file to be counted. It skips the blank lines when it reaches them.
		}
		if err := in.loadBounds(); err != nil {
			return err
		}
		rest = log.Backward(in.next)
	}
	for rec, err := range rest {
		if err != nil || !jsonl.IsBlank(rec.Data) {
			break
		}
		in.clip(reader.Span{To: rec.Offset})
		in.clipBytes(reader.Stretch{To: rec.Position})
	}
	return nil
}

// sparse reports whether a span may have fewer records than offsets, because the query omits erased records or the
// blank lines of a plain file. It ignores the other blank lines of partitions, which are so rare that the query still
// counts records by subtracting offsets.
func (r *run) sparse() bool {
	return r.blank == omitEveryBlank && r.source.hasPlainFile() || r.omitsErased() && r.hasErasures()
}

// linesOfLast returns how many lines at the end of the range hold its last n records. That is more
// than n if the query omits blank lines among them.
func (in *input) linesOfLast(n uint64) uint64 {
	if n == 0 || !in.run.sparse() {
		return n
	}
	wasQuiet := in.run.notices.quiet.Swap(true)
	defer in.run.notices.quiet.Store(wasQuiet)
	var records, blank uint64
	for rec, err := range in.whole().records {
		switch {
		case err != nil, in.betweenSpans(rec.Offset): // The forward read that follows reports any error.
		case jsonl.IsBlank(rec.Data):
			blank++
		default:
			records++
		}
		if err != nil || records == n {
			break
		}
	}
	return n + min(blank, unlimited-n)
}

// countsRecords reports whether the query counts all records of its range. Blank lines are then left out even though
// no record is parsed. With [Skip], they are reported as skipped instead.
func (r *run) countsRecords() bool {
	return r.form.dropsLines() && r.everyRecord() && !r.frontEnd.countsBlank && !r.paging.interactive
}

// countsByOffsets reports whether the query is a count that can subtract offsets instead of scanning its range. A
// range of times in a plain file is scanned, because finding its blank lines otherwise means reading the whole file.
func (r *run) countsByOffsets(bulk bool) bool {
	subtractsBlank := r.blank != omitEveryBlank || r.countsRecords() && !(r.timed() && r.source.hasPlainFile())
	return bulk && r.form.countOnly && r.everyRecord() && subtractsBlank && r.frontEnd.onMismatch != reader.MismatchFail
}

// countBlankLines returns the number of blank lines in spans, apart from erased records, if the query must subtract them
// from a count. Otherwise it returns 0.
func (in *input) countBlankLines(spans ...reader.Span) (uint64, error) {
	if r := in.run; !r.countsRecords() || !r.countsByOffsets(r.bulk) {
		return 0, nil
	}
	return private.Of(in.log).BlankLines(spans)
}

// settleBlankLines removes trailing blank lines from the part of the input to read, unless the query keeps them or
// leaves them out anyway.
func (in *input) settleBlankLines() error {
	r := in.run
	filtersAll := r.access.does&doesScan != 0 && r.Filter != nil && r.wholeRange() && !r.timed()
	if filtersAll && r.blank == omitEveryBlank && r.OnBad == Report && !r.Explain {
		return nil // The scan omits each blank line anyway, and finding the last line can mean counting all of them.
	}
	if r.blank == keepBlank || r.countsRecords() && r.countsByOffsets(r.bulk) {
		return nil
	}
	return in.trimBlankLines()
}
