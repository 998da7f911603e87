package query

import (
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

// privateQuery, privateSource and privateOptions have the methods that only the other packages of this module may
// call. Those packages reach them with [private.Of].
type (
	privateQuery Query
	queryKey     = private.Key[*privateQuery]

	privateSource Source
	sourceKey     = private.Key[*privateSource]

	privateOptions Options
	optionsKey     = private.Key[*privateOptions]
)

func (*privateQuery) Bind(q *Query) *privateQuery       { return (*privateQuery)(q) }
func (*privateSource) Bind(s *Source) *privateSource    { return (*privateSource)(s) }
func (*privateOptions) Bind(o *Options) *privateOptions { return (*privateOptions)(o) }

// SelectByTime moves the times of Query.Range to Query.Times, as a run of the query does. A caller that resolves the
// range itself, to read it in pages, must do that first.
func (q *privateQuery) SelectByTime() { (*Query)(q).selectByTime() }

// frontEndOptions holds the settings of a query that only the jlq command, the server and the
// viewer can choose. Each has a setter on privateQuery.
type frontEndOptions struct {
	onMismatch   reader.MismatchPolicy // overrides what Query.OnBad implies for checksum mismatches, unless it is zero
	omitErased   bool                  // erased records are omitted even if no record is examined
	passBlank    bool                  // a query that omits trailing blank lines also omits those between records
	countsBlank  bool                  // a count includes blank lines, because it stands for an offset
	reads        []string              // the fields that the caller takes from the results
	cache        *tally.Cache          // counts that CountBy may reuse and add to, or nil
	defersGroups bool                  // CountBy leaves Counts.Groups empty, and groups are built on demand
	checkpoint   func(Cursor) error    // periodically saves the cursor of a running query; may be nil
	places       *rotation.Places      // the saved cursor of a set of logs, or nil
	feed         feed                  // supplies the new records of a following query; may be nil
	patterns     *grep.Watch           // warns of mistakes in Query.Grep; a run that needs one and has none makes its own
	omitFile     func(string) bool     // selects the paths that are not part of any rotated log; may be nil
	streamTimes  func(...time.Time)    // receives the time span of each stream; may be nil
	nth          uint64                // the number of the first record to read, counted from 1; 0 leaves that to Query.Range
	reportsKept  bool                  // the query warns of the first invalid line among its results
	acceptsLoss  bool                  // records that no longer exist are reported, but do not make the query fail
	verifies     bool                  // the query warns of the input's format as a count does

	// logEnded receives the outcome for each log of a union, if those have separate results; otherwise it is nil.
	logEnded func(member int, matched uint64, err error) error
}

// SetReads lists the fields that the caller takes from the results, named as in Grouping.By. If the
// records have those fields only inside a wrapper, such as Docker's, the query warns and suggests a [Framing].
func (q *privateQuery) SetReads(fields []string) { q.frontEnd.reads = fields }

// SetCheckpoint makes a query with Query.Cursor pass its current cursor to save, a few times a second
// and on another goroutine. All results before that cursor have been delivered by then. An error from save
// ends the query.
func (q *privateQuery) SetCheckpoint(save func(Cursor) error) { q.frontEnd.checkpoint = save }

// SetFeed makes a query with Follow take its new records from f.
func (q *privateQuery) SetFeed(f feed) { q.frontEnd.feed = f }

// OmitFiles keeps a query from moving on to a file of a rotated log if omit returns true for its path. omit may be called
// from several goroutines.
func (q *privateQuery) OmitFiles(omit func(path string) bool) { q.frontEnd.omitFile = omit }

// StartAtNth makes a query without a Range start at the nth record, which has offset n-1 even after a trim. A trim of
// that record is a gap, unless n is 1. The query warns if it lies beyond the end, where a follower waits for it.
// If n is above 1, the source must be one partition, file or stream.
func (q *privateQuery) StartAtNth(n uint64) { q.frontEnd.nth = n }

// SetCache lets [Source.CountBy] keep in c the counts that it groups by time and by log level, so that later queries
// can reuse them.
func (q *privateQuery) SetCache(c *tally.Cache) { q.frontEnd.cache = c }

// DeferGroups lets [Source.CountBy] leave Counts.Groups empty, for a caller that reads a few groups at a time with
// [privateCounts.Slice]. That saves memory, because a Group takes several times the memory of its key and count.
func (q *privateQuery) DeferGroups() { q.frontEnd.defersGroups = true }

// OnStreamTimes makes the query call observe with the earliest and the latest timestamp of each stream that it has
// tested against a time and read to its end. observe may be called from several goroutines.
func (q *privateQuery) OnStreamTimes(observe func(times ...time.Time)) {
	q.frontEnd.streamTimes = observe
}

// SetPartition sets the partition number that s, a single file, has in record IDs and in Query.Spans.
func (s *privateSource) SetPartition(n int) { s.log.ID.Partition = n }

// SetListed says that a search of a tree or a wildcard has found s, or the logs of its selection. Their records are then
// named by path, so that a name does not depend on which other files exist.
func (s *privateSource) SetListed() { s.listed = true }

// SetUnopened makes s the plain file at path, which need not exist. Only a query with a saved Query.Cursor can read it.
func (s *privateSource) SetUnopened(path string, opts *Options) {
	*s = privateSource{path: path, fs: vfs.Anchor(nil, path), opts: new(*opts), plain: true, streamed: true, unopened: true}
}

// SetLogs makes s the logs that a selection lists, now and later. name stands for them in messages. s supports one query,
// which keeps a place in each log. That query has the limits of one with Query.Cursor, except that it may have
// Query.Context. Its cursor cannot be parsed as a [Cursor]; see [privateQuery.SetPlaces].
func (s *privateSource) SetLogs(name string, logs selection, opts *Options) {
	s.SetUnopened(name, opts)
	s.members, s.set = []*Source{new(Source(*s))}, logs
}

// SetPlaces makes a query on the source of [privateSource.SetLogs] continue from places, unless that is nil.
func (q *privateQuery) SetPlaces(places *rotation.Places) { q.frontEnd.places = places }

// SetOnMismatch overrides what Query.OnBad implies for checksum mismatches. With reader.MismatchFail, even a count
// without a filter reads the records.
func (q *privateQuery) SetOnMismatch(policy reader.MismatchPolicy) { q.frontEnd.onMismatch = policy }

// AcceptLostRecords makes the query succeed although retention or a rotation has removed records that it asks for. It is
// for a caller that passes the notice on and continues.
func (q *privateQuery) AcceptLostRecords() { q.frontEnd.acceptsLoss = true }

// ReportKeptLines makes a query that parses no records, but whose Query.OnBad is [Skip] or [Fail], warn of the first
// line among its results that is not JSON. It applies only to plain files and streams.
func (q *privateQuery) ReportKeptLines() { q.frontEnd.reportsKept = true }

// SetVerifying says that the caller validates each result itself. The query then skips oversized records with a
// [TooLarge] event, and gives the warnings about the input's format that a count gives.
func (q *privateQuery) SetVerifying() { q.frontEnd.verifies, q.parent.parsedLater = true, true }

// PassOverBlankLines makes a query that omits the blank lines at the end of a file also omit those between records. A
// query that parses its records does so anyway, unless Query.OnBad is [Fail]. The method is therefore for a caller that
// parses the results itself, or that chose Fail without being asked by the user.
func (q *privateQuery) PassOverBlankLines() { q.frontEnd.passBlank = true }
