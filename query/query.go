// Package query selects, filters and transforms the records of a partition, a
// topic, a file, a stream or a [Union] of these. The read commands of jlq are built on it.
//
// Start with three calls, as the first example does: [Open] a [Source], compile a filter
// for a [Query] with [CompileFilter], and range over [Source.Records]. The same Query can
// deliver its results in other forms:
//
//	Source.Run       a callback for each record, and statistics
//	Source.Copy      JSON lines written to an io.Writer
//	Source.Print     text in the caller's format, made in parallel
//	Source.Count     the number of records
//	Source.CountBy   counts and statistics by field and time
//	Aggregate        a summary, computed in parallel
//
// The parts of a query apply in this order:
//
//	Range, Times → Latest → Order, Reverse → Filter, Grep → Related → Sort → Take, Context, Step → JQ
//
// The engine picks the cheapest way to read: index arithmetic, point reads, a
// block copy, or a block scan on all cores. Unless it follows the log, a query
// ignores the records that are appended after it starts.
//
// If "jlq index --search" has built a search index, a query that does not follow the log
// skips the blocks that lack the words of Filter and Grep or lie outside Times. It
// ignores a stale or damaged index, with a [Warning] event.
//
// A query takes no lock and never modifies a log. Its memory does not grow with the
// log or the result, except as described at [Last], [Sample], Query.Times,
// Query.Shuffle and Query.MaxBytes. It stops promptly when its context ends and returns the context's
// cause. No goroutine outlives it, except one that is blocked on a FIFO or io.Reader.
//
// A nil error means that the answer is whole. A query that knows of lost, omitted or misread records fails,
// unless Query.OnBad is [Skip]; see [BadPolicy].
//
// If a trim overtakes a read, in either direction, the query fails with a
// *partition.RangeError. A query that follows the log reports a [Trimmed] event instead and
// continues. A query also continues, after a [Warning] event, if the trim comes before a forward read reaches the
// partition, or cuts short the search for [Last] or a reverse read of Query.Spans. Its result then has a gap.
//
// Unless it follows them, a query reads the plain files that their paths name when it starts,
// even if they are rotated meanwhile. A last line without a newline is a record too, unless it is
// unfinished JSON in a file that has not been rotated. A query that reaches such a line reports a
// [Warning] event. Cursors and followers wait for the rest of a line.
//
// # Streams
//
// A stream is a FIFO, an io.Reader, or a file that must be decoded: one that is
// compressed, is UTF-16, or has a [Framing] other than [Lines]. A stream is read from its
// start, and each result is delivered as soon as its record has arrived. Offsets and
// positions refer to the decoded lines. Reverse, a [BeforeEnd] bound and a shuffled
// [Fraction] need random access, so such a query first calls [Source.Spool].
//
// # Source files
//
// Read these files first: query.go defines a query, run.go executes it, plan.go chooses
// how to read, scan.go searches the blocks, and results.go delivers the results.
package query

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// Query describes the records to read. The zero value and nil select every
// retained record. Running a query does not modify it.
type Query struct {
	queryKey //lint:ignore U1000 private.Of uses it

	// Range limits the query to a contiguous part of the log.
	Range Range

	// Spans replaces the bounds of Range in the partitions that it lists; see [Source.Spans].
	// With Follow, only their starts apply.
	Spans map[int]reader.Span

	// Cursor, if not nil, starts the query where an earlier one stopped, and makes [Record.Cursor] and Stats.Cursor
	// available. If it points to the zero Cursor, Range.From, Times.Since or [Last] selects the start; otherwise they are
	// ignored. If the log no longer has what was read, because it was truncated, rewritten, created again or restored
	// to an earlier state, the error matches [reader.ErrDiverged]. Unread records that were trimmed or rotated away
	// give a [Trimmed] or [Warning] event. If the loss is certain, the error matches [ErrSkipped], and the cursor
	// still moves on. The source must be a partition, a topic, or an uncompressed file, which is
	// then read together with the older files that log rotation made of it. The range must have no end, and the
	// results must keep their order. The cursor also passes the records that Filter or Grep rejects, so a [Warning]
	// about those is followed by one that says where it started.
	Cursor *Cursor

	// Times selects records by their timestamps, if Since or Until is set. Its
	// other fields also apply to the times in Range, and Field applies to Order.
	// The result is exact in any order, unless Slack or SlackTime is set; see [reader.TimeRange].
	// A record without any time goes with the record before it. A partition without
	// timestamps is omitted with a [Warning] event.
	//
	// Unless OnBad is [Skip], the query fails with [reader.ErrNoTime] if no partition has
	// timestamps. It fails with [ErrSkipped], after its results, if a time cannot be read or
	// if the whole range lies before the records that a trim has left.
	// With Range, Reverse, Follow, Positions, sampling or a merge, the search uses 16 bytes
	// of memory for each run of selected records.
	Times reader.TimeRange

	// Order is the order in which partitions and logs are combined.
	Order Order

	// Reverse reads the last record first. Of the Take values it allows only [First] and [FirstOfEach].
	Reverse bool

	// Follow waits for new records until the context ends. By default it starts at the
	// first retained record. To start later, set Range.From, Times.Since, or Take to [Last].
	// The range must not have an end. New records of different members of a union are
	// delivered in order of arrival. All records of a FIFO or io.Reader count as new. The
	// query ends when no input can grow, as with closed pipes and compressed files.
	Follow bool

	// IdleTimeout, if positive, ends a following query without an error when no record,
	// matching or not, arrives for that long. Time spent on results does not count.
	IdleTimeout time.Duration

	// Latest, if not empty, names a field as in Grouping.By, and keeps only the last record of each of its values
	// within Range and Times. Values compare as for Related. Records in which the field is missing, null or "" are all
	// kept. The partitions of a topic count as merged by time, and so do the members of a union if Order is [ByTime].
	// Reverse and Spans do not affect which record is the last. The query reads the log twice, up to the same end, so
	// it first copies a stream to a temporary file. Latest cannot be combined with Follow, Cursor or Context.
	Latest string

	// Filter and Grep select the records that match both. Nil matches every record.
	Filter *Filter
	Grep   *Grep

	// Related, if not empty, names a field as in Grouping.By. The matches are then replaced by all records in which
	// that field has the value of some match. A positive integer equals the string of its digits. A missing field,
	// null and "" relate to nothing, and a [Warning] event counts the matches that are left out for that reason. The
	// query reads the log twice, up to the same end, so it first copies a stream to a temporary file. Range and Times
	// limit both passes. Spans and Take limit only the second, so every page of results uses the same set of values.
	// Related requires Filter or Grep, and cannot be combined with Follow or Context.
	Related string

	// Sort orders the matches by its first key, then by the next, and then in reading order.
	// Reverse inverts that order, except that missing values stay last. [Warning] events report
	// a key that no record has, and strings whose text order is probably not meant. If those are times, durations or
	// sizes in different forms, the query delivers its results and then fails with [ErrSkipped], unless OnBad is [Skip].
	// Sort cannot be combined with Follow, Context or any Take but [First].
	Sort []SortKey

	// MaxBytes limits the estimated memory of the records that Sort holds and, separately, of
	// the values of Latest and of Related; see [ErrMemoryLimit]. 0 means 1 GiB for Sort and Latest,
	// and 256 MiB for Related. With First(n), Sort holds about 2n records. Latest holds no records,
	// and each value takes about 100 bytes more than its length.
	MaxBytes int64

	// Context, if not nil, adds the records around each match. With both Filter and
	// Grep, context records match Filter too.
	Context *Context

	// Step, if it is n, keeps the first of every n records. 0 and 1 keep all. It applies after Take and Context, except
	// that [First] without Context counts the kept records.
	Step uint64

	// Take limits the number of matches. The zero value takes all.
	Take Take

	// Shuffle returns a [Sample] or [Fraction] in random order. It uses 16 bytes of
	// memory for each chosen record.
	Shuffle bool

	// JQ, if not nil, replaces each record by the results of a jq program.
	JQ *JQ

	// Format, if not nil, appends to dst the text that [Source.Copy] writes for a
	// record. It may be called from several goroutines at once.
	Format func(dst []byte, rec *Record) []byte

	// OnBad is the policy for records that cannot be read or parsed.
	OnBad BadPolicy

	// TrimBlankLines omits blank lines at the end of a file or stream. A query that has Times or parses
	// records always omits those, and also the ones between records unless OnBad is [Fail].
	TrimBlankLines bool

	// OptionalOffsets allows results with [reader.UnknownOffset]. The query can then
	// start in the middle of a large unindexed file without counting its lines.
	OptionalOffsets bool

	// Positions requests Record.Position. It disables parallel scanning.
	Positions bool

	// Workers limits the goroutines that match records, and those that run JQ.
	// 0 means GOMAXPROCS.
	Workers int

	// NoSearchIndex reads the log as if it had no search index.
	NoSearchIndex bool

	// Explain reports the plan as [Explained] events before the first result.
	Explain bool

	// Notify, if not nil, receives progress and problems. Calls do not overlap, but
	// they can come from any goroutine and run ahead of the results. If it is nil, notices of
	// damage go to the logger of the source, as Options.Logger describes.
	Notify func(Event)

	// The other settings are not part of the API. They are grouped by the code that sets them.
	frontEnd frontEndOptions
	paging   pagingOptions
	parent   parentOptions
}

// parentOptions holds the settings that this package chooses when it runs a query as a part of
// another query or of [Source.CountBy], which is then its parent.
type parentOptions struct {
	// parsedLater says that the parent parses the results. This query then skips oversized records, as it would if it
	// parsed them itself.
	parsedLater bool
	// forFeed says that the parent follows all logs in a directory, and this query follows one of them.
	forFeed   bool
	unheard   bool       // the parent's caller set no Query.Notify, so events reach nobody
	histogram *histogram // set if the parent is a CountBy that can use cached counts
	spoolsFor *Query     // set if this query makes the temporary copy of a stream that the parent reads
	// skippedBytes is the size that a compressed file had when the parent passed over it unread. Unless Range has a start,
	// this query starts after the records in those bytes.
	skippedBytes int64
}

// Order is a way to combine the partitions of a topic and the members of a [Union].
type Order uint8

const (
	// ByTime merges partitions by timestamp, as [topic.Topic.Records] does. In a partition with a
	// match, it has to parse the timestamp of every record, including those that do not match.
	// In a union, ties go to the member that has the oldest first record.
	ByTime Order = iota
	// ByPartition reads one partition or log after another.
	ByPartition
	// BySource reads one member of a union after another, and each topic [ByTime].
	BySource
)

// Context is the number of records to add before and after each match, in reading
// order. The query holds up to the larger of the two numbers in memory.
type Context struct{ Before, After uint64 }

// BadPolicy is a way to handle records that cannot be read or parsed. Only a query
// with Filter, Latest, Related, Sort or JQ parses records. Every skipped record is reported as an [Event].
// A blank line between records is an error only if the policy is [Fail]; see Query.TrimBlankLines.
//
// An erased record is never a bad record. A query omits it silently if it parses, searches, samples or aggregates
// records, or has Times, TrimBlankLines or [Skip]. Any other query returns its blank line.
//
// Skip and Fail treat a block that does not match its checksum as damaged. If the policy is [Report], the OnMismatch
// option of the source decides, which by default does the same.
//
// A result has a gap if retention or a rotation has certainly removed records that the query asks for, or if the query
// knows that it has left out or misread some. For example, a filter cannot see the records inside Docker's wrapper.
// The query reports each gap as an event and delivers its other results. Unless the policy is Skip, its error then
// matches [ErrSkipped]. 'jlq help warnings' lists all kinds of gap.
type BadPolicy uint8

const (
	// Report stops at damaged or missing records. A query that parses records skips
	// invalid and oversized ones, finishes, and then returns [ErrSkipped].
	Report BadPolicy = iota
	// Skip skips damaged, missing, oversized, blank and invalid records, and accepts gaps.
	Skip
	// Fail stops at the first record that cannot be read, parsed or processed by JQ.
	Fail
)

// Take limits the matches that a query returns.
type Take struct {
	kind     takeKind
	n, seed  uint64
	fraction float64
	each     bool // n is a limit for each member of a union, not for the total
}

type takeKind uint8

const (
	takeAll takeKind = iota
	takeFirst
	takeLast
	takeSample
	takeFraction
)

// First takes the first n matches. A record for which JQ has no result does not
// count, unless the query has Grep or Context.
func First(n uint64) Take { return Take{kind: takeFirst, n: n} }

// FirstOfEach takes the first n matches of each member of a [Union], and is [First] for
// any other source. In a union it counts the matches before Step and JQ. It cannot be
// combined with Follow.
func FirstOfEach(n uint64) Take { return Take{kind: takeFirst, n: n, each: true} }

// Last takes the last n matches, counted as for [First], and returns them in
// forward order. In a topic with out-of-order timestamps,
// the interleaving of the partitions, and thus which records are last, is unspecified.
// For a stream, or a time range of
// a log that is not in time order, the query holds the results in memory.
//
// The members of a [Union] are read from last to first, unless they are merged by time. The query does not
// read a member that it does not need, and so does not report damage there. With Context or a pipe, it reads every stream.
func Last(n uint64) Take { return Take{kind: takeLast, n: n} }

// Sample takes n matches, chosen uniformly at random. The same seed chooses the same records of the same range.
// With Filter, Grep or a stream, the query reads the whole range and holds n records in memory. Otherwise it chooses
// offsets first, using up to 8 bytes for each. The sample is then short if Query.OnBad is [Skip] and a chosen record is
// bad. If a chosen line of a file is blank and must be omitted, the query reads the whole range instead.
func Sample(n, seed uint64) Take { return Take{kind: takeSample, n: n, seed: seed} }

// Fraction takes each record with probability p, from 0 to 1, before matching. The
// choice depends only on the seed, partition and offset, so it is stable as the log
// grows.
func Fraction(p float64, seed uint64) Take {
	return Take{kind: takeFraction, fraction: p, seed: seed}
}

// Record is one result of a query.
type Record struct {
	// Data is the stored line without its newline, or one result of JQ. It is valid
	// until the next record is delivered and must not be modified.
	Data []byte
	// ID identifies the stored record. A log outside a topic is partition 0.
	ID topic.ID
	// Position is the byte position of the record in its file. It may be -1 unless
	// Query.Positions is set.
	Position int64
	// Context reports that the record is included only because of Query.Context.
	Context bool
	// Gap reports, with Query.Context, that records were omitted between the previous
	// result and this one.
	Gap bool
	// Source is the index of the member of a [Union] that holds the record, or else 0.
	Source int
	// Origin is the name of the record's file or service, and any time that a tool such as Docker added around it.
	Origin Origin

	tracker *tracker // computes the result of Cursor; nil without Query.Cursor
}

// Stats counts the work of a query, including one that failed.
type Stats struct {
	Matched uint64 // the records selected, excluding context; JQ may not have processed them all
	Results uint64 // results delivered, including context and each result of JQ
	Skipped uint64 // bad records that were skipped as Query.OnBad allows
	Failed  uint64 // records on which JQ failed

	// Cursor is where a later query continues, if Query.Cursor was set. If the callback failed for a
	// record, the later query delivers that record again.
	Cursor Cursor `json:",omitzero"`
}

func (q *Query) validate() error {
	switch kind := q.Take.kind; {
	case q.Reverse && (q.Follow || kind == takeLast || q.samples()):
		return errors.New("query: Reverse cannot be combined with Follow, Last, Sample or Fraction")
	case q.samples() && (q.Follow || q.Context != nil):
		return errors.New("query: Sample and Fraction cannot be combined with Follow or Context")
	case q.Follow && q.Take.each:
		return errors.New("query: FirstOfEach cannot be combined with Follow")
	case len(q.Sort) > 0 && (q.Follow || q.Context != nil || kind > takeFirst || q.Take.each):
		return errors.New("query: Sort cannot be combined with Follow, Context or any Take but First")
	case q.Related != "" && (q.Follow || q.Context != nil || !q.matches()):
		return errors.New("query: Related requires Filter or Grep, and cannot be combined with Follow or Context")
	case q.Latest != "" && (q.Follow || q.Context != nil || q.Cursor != nil):
		return errors.New("query: Latest cannot be combined with Follow, Context or Cursor")
	case q.Cursor != nil && (q.Reverse || len(q.Sort) > 0 || q.Related != "" || q.Context != nil || q.Step > 1 || q.samples() || q.Spans != nil):
		return errors.New("query: Cursor cannot be combined with Reverse, Sort, Related, Context, Step, Sample, Fraction or Spans")
	case q.Cursor != nil && (q.Range.To.Kind != AtEnd || !q.Times.Until.IsZero() || q.timed() && !q.wholeRange()):
		return errors.New("query: Cursor requires a range without an end, and at most one of Range.From and Times.Since")
	case q.MaxBytes < 0:
		return errors.New("query: MaxBytes must not be negative")
	case q.Shuffle && !q.samples():
		return errors.New("query: Shuffle requires Sample or Fraction")
	case !(q.Take.fraction >= 0 && q.Take.fraction <= 1):
		return fmt.Errorf("query: Fraction %v is not between 0 and 1", q.Take.fraction)
	case q.Follow && (q.Range.To.Kind != AtEnd || !q.Times.Until.IsZero()):
		return errors.New("query: Follow requires a range without an end")
	case q.Follow && kind == takeLast && (!q.wholeRange() || q.timed()):
		return errors.New("query: Follow starts at either a range or the Last records; set only one")
	}
	_, err := newKeyReader(q.Sort, jsonl.TimeField{})
	return err
}

func (q *Query) timed() bool   { return !q.Times.Since.IsZero() || !q.Times.Until.IsZero() }
func (q *Query) matches() bool { return q.Filter != nil || q.Grep != nil }
func (q *Query) parses() bool  { return q.Filter != nil || q.JQ != nil }
func (q *Query) samples() bool { return q.Take.kind == takeSample || q.Take.kind == takeFraction }

// countsResults reports whether First and Last count only the records for which JQ has a result.
func (q *Query) countsResults() bool { return q.JQ != nil && q.Grep == nil && q.Context == nil }

// reportsInvalid reports whether the query examines lines closely enough to report invalid ones.
func (q *Query) reportsInvalid() bool { return q.parses() || q.skipsFiller() }

// skipsFiller reports whether blank lines and lines with NUL bytes are bad records.
func (q *Query) skipsFiller() bool { return q.OnBad == Skip && (!q.paging.interactive || q.parses()) }

// wholeRange reports whether the query reads whole logs: Range is unbounded, and the caller has not given a part (a page)
// to read of each log. Range must be normalized.
func (q *Query) wholeRange() bool {
	return q.Range.From.Kind == AtStart && q.Range.To.Kind == AtEnd && !q.paged()
}
