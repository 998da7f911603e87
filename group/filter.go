package group

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

// SetFilter selects records by f, in place of Options.Where, and makes the member report its warnings. Blank lines do not
// match. A record that f cannot judge is given up like one that it cannot parse. live is as for [filter.Filter.Watch].
// searched receives the size of each run of records that was searched, and the error if f failed on the last one. Call
// SetFilter before the first iteration.
func (m *privateMember) SetFilter(f *filter.Filter, live bool, searched func(bytes int, rejected error)) {
	f = f.FailingAtUnusable()
	m.filters, m.searched, m.envelopes = true, searched, newEnvelopes(f)
	d := m.doubts
	d.where = f.Watch(live, func(warning error) { d.raise(filter.Code(warning), warning) })
	d.where.WarnLog = func(_ int, warning error) { d.raise(filter.Code(warning), warning) }
	d.where.Logs = d.newest
}

// omits reports whether rec is not delivered, because it was erased or is a blank line of a plain file. It returns
// errGivenUp if rec is the blank line that a repair has left for a lost record. Any other blank line of a partition is a
// real record, which the validation mode writer.Frame allows. omits also masks in rec what was erased after the reader had
// loaded it.
func (s *stream) omits(rec *reader.Record) (omit bool, err error) {
	if !s.plain && rec.Offset < s.erasures.staleTo {
		rec.Data, omit = s.claim.withErasures(s.erasures.list, rec.Offset, rec.Data)
		if omit {
			return true, nil
		}
	}
	if !s.mayOmit(rec.Data) {
		return false, nil
	}
	log := private.Of(s.claim.log)
	if !s.plain {
		if erased, err := log.Erased(rec.Offset, rec.Data); erased || err != nil {
			return erased, err
		}
	}
	if lost, err := log.GivenUp(*rec); err != nil {
		return false, err
	} else if lost {
		return false, errGivenUp
	}
	return s.plain, nil
}

// errGivenUp is the reason why a blank line that stands in for a lost record is not delivered.
var errGivenUp = errors.New("the record is a blank line, which a repair leaves in place of a lost record")

// mayStartBlank reports whether a line of a partition that starts with the byte first may be empty or have only spaces.
func mayStartBlank(first byte) bool { return first <= erasure.Blank }

// mayOmit reports whether line may be blank or erased. The fast paths leave such a line to [stream.omits].
func (s *stream) mayOmit(line []byte) bool {
	if s.plain {
		return jsonl.IsBlank(line)
	}
	return len(line) == 0 || mayStartBlank(line[0])
}

// beforeBlank returns how many records in the reader's buffer can be delivered in a row, starting with the one that was
// just read. The argument most limits the count. It stops at a line that may be omitted, and in a plain file after about
// roundRobinBatch lines.
func (s *stream) beforeBlank(most uint64) uint64 {
	lines, positions := private.Of(s.cursor.r).Buffered()
	most = min(most, uint64(len(positions)-1))
	if !s.plain {
		return s.beforeSpaces(most)
	}
	for i := uint64(1); i < most; i++ {
		// Stop at a blank line. Also stop after roundRobinBatch lines: delivery then moves to another partition,
		// so checking more of them would be wasted.
		if i > roundRobinBatch || jsonl.IsBlank(lines[positions[i]-positions[0]:positions[i+1]-1-positions[0]]) {
			return i
		}
	}
	return most
}

// beforeSpaces returns how many records in the reader's buffer, starting with the one that was just read, come before the
// next line that may be empty or have only spaces. The buffer must hold most records, which also limits the count.
func (s *stream) beforeSpaces(most uint64) uint64 {
	lines, positions := private.Of(s.cursor.r).Buffered()
	for i := uint64(1); i < most; i++ {
		if mayStartBlank(lines[positions[i]-positions[0]]) {
			return i
		}
	}
	return most
}

// A search ends at its first match, and what it has examined beyond that is wasted. It therefore starts only after
// minMisses records in a row were rejected, and covers at most searchGrowth times as many as were.
const (
	minMisses    = 8
	searchGrowth = 32
	// tagSearchGap is the least number of records between two searches that stop at a line without a tag. The text of a
	// short tag may be in every line.
	tagSearchGap = 128
)

// search applies the filters to rec, which was just read. It may pass over rejected records in the reader's buffer, and
// then replaces rec by the record at which it stopped. The results refer to that record. After an error, the caller makes
// it a dead letter.
func (s *stream) search(rec *reader.Record) (match bool, rejected error) {
	where, tags := s.m.doubts.where, s.m.mayHaveTag
	switch {
	case s.misses < minMisses:
	case tags != nil && s.m.doubts.tags.Load() == nil: // Until a record has the tag field, its warning needs each one.
		if lines := s.searchable(rec); lines != nil {
			first, stop := rec.Offset, len(lines)-1
			for stop = range tags.Runs(lines) {
				break
			}
			s.skipTo(rec, stop)
			if stop < len(lines)-1 {
				s.misses = int64(rec.Offset-first) - tagSearchGap
			}
		}
	case where != nil && len(s.opts.Tags) == 0 && !s.enveloped && !where.WantsSamples(): // A scan would sample records beyond its match.
		if lines := s.searchable(rec); lines != nil && !s.meetsEnvelope(lines) {
			stop := len(lines) - 1
			var notes filter.Notes
			where.Scan(lines, private.Of(s.cursor.r).BufferedValid(), &notes, func(start, end int, err error) bool {
				if jsonl.IsBlank(lines[start:end]) {
					return true
				}
				stop, match, rejected = start, err == nil, err
				return false
			})
			where.Observe(&notes)
			s.skipTo(rec, stop)
			s.m.doubts.explain(s.claim, rejected)
			return match, rejected
		}
	}
	return s.matches(*rec)
}

// searchable returns the buffered lines from rec on, of which any one could be delivered now. It returns nil if rec must
// be examined alone, because the buffer may predate an erasure or the records in flight leave little room.
func (s *stream) searchable(rec *reader.Record) []byte {
	lines, positions := private.Of(s.cursor.r).Buffered()
	n := min(uint64(len(positions)-1), searchGrowth*uint64(s.misses), s.until-rec.Offset)
	if len(s.cursor.acked) > 0 {
		n = min(n, s.cursor.acked[0][0]-rec.Offset)
	}
	n = s.beforeSpaces(n) // A search would pass over a lost record.
	size := positions[n] - positions[0]
	if n == 0 || rec.Offset < s.erasures.staleTo || !s.window.admits(size, s.opts.MaxInFlight, s.opts.MaxInFlightBytes) {
		return nil
	}
	return lines[:size]
}

// skipTo replaces rec, which was just read and put back, by the buffered record that contains the byte at distance from
// its start. It passes over the records before that one.
func (s *stream) skipTo(rec *reader.Record, distance int) {
	lines, positions := private.Of(s.cursor.r).Buffered()
	n, _ := slices.BinarySearch(positions[1:], positions[0]+int64(distance)+1)
	private.Of(s.cursor.r).Extend(n)
	data := lines[positions[n]-positions[0] : positions[n+1]-1-positions[0]]
	*rec = reader.Record{Offset: rec.Offset + uint64(n), Position: positions[n], Data: slices.Clip(data)}
	s.cursor.unread(*rec)
	s.window.pass(rec.Offset)
	s.misses += int64(n)
}

// tagMatcher returns a matcher of the lines that contain one of the tags, or an escape that could hide one. It returns nil
// if there are no tags, or if they cannot be searched for.
func tagMatcher(tags []string) *grep.Matcher {
	// Decoding can turn any invalid byte into utf8.RuneError.
	if len(tags) == 0 || strings.ContainsRune(strings.Join(tags, " "), utf8.RuneError) {
		return nil
	}
	matcher, err := grep.Compile(append([]string{`\`}, tags...), &grep.Options{Fixed: true, Stored: true})
	if err != nil {
		return nil
	}
	return matcher
}

// matches reports whether one record passes Options.Tags, and the filter expression or Options.Where.
func (s *stream) matches(rec reader.Record) (bool, error) {
	if len(s.opts.Tags) > 0 {
		raw, found := tagField(rec.Data, s.opts.TagField)
		s.m.doubts.observeTag(rec.Data, found)
		if !found || !tagged(raw, s.opts.Tags) {
			return false, nil
		}
	}
	if where := s.m.doubts.where; where != nil {
		if jsonl.IsBlank(rec.Data) {
			return false, nil
		}
		enveloped, err := s.m.envelopes.examine(rec.Data)
		s.enveloped = s.enveloped || enveloped
		match := false
		if err == nil {
			match, err = where.Match(rec.Data, false, nil)
		}
		s.m.doubts.explain(s.claim, err)
		return match, err
	}
	if s.opts.Where == nil {
		return true, nil
	}
	return s.opts.Where(rec.Data)
}

// judgeAgain applies the filters to m, on which a filter has failed before. It finishes m if they leave it out. The caller
// does not hold s.mu.
func (s *stream) judgeAgain(m *Message) (match bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	match, err = s.matches(m.Record)
	switch {
	case err != nil:
	case match:
		m.extra = m.extraWith(func(x *extra) { x.unjudged = false })
	default:
		s.m.leftOutLetter.Store(true)
		if _, redriven := m.redriven(); !redriven || m.extra.rotation == s.claim.fileState.Rotations {
			s.m.doubts.passOver(s.claim, m.Offset)
		}
		s.finish(m)
	}
	return match, err
}

// LeftOutLetter reports whether the filters have left out a redriven dead letter since the previous call. That takes a
// sync for each one, during which the member is not idle. It is safe for concurrent use.
func (m *privateMember) LeftOutLetter() bool { return m.leftOutLetter.Swap(false) }

// tagField returns a field of a record. A name with dots is tried first as one key, and then as a path, which may
// start with a dot.
func tagField(data []byte, field string) (raw []byte, found bool) {
	raw, found = jsonl.Field(data, field)
	if !found && strings.Contains(field, ".") {
		return jsonl.Field(data, strings.Split(strings.TrimPrefix(field, "."), ".")...)
	}
	return raw, found
}

// tagged reports whether a JSON value is one of the tags, or an array that contains one.
func tagged(raw []byte, tags []string) bool {
	if raw[0] != '[' {
		return slices.Contains(tags, tagOf(raw))
	}
	var list []any
	if codec.Unmarshal(raw, &list) != nil {
		return false
	}
	return slices.ContainsFunc(list, func(v any) bool {
		text, ok := v.(string)
		return ok && slices.Contains(tags, text)
	})
}

// tagOf returns the content of a JSON string, or the source text of any other value.
func tagOf(raw []byte) string {
	if raw[0] != '"' {
		return string(raw)
	}
	if bytes.IndexByte(raw, '\\') < 0 {
		return string(raw[1 : len(raw)-1])
	}
	var text string
	if codec.Unmarshal(raw, &text) != nil {
		return strconv.Quote(string(raw)) // matches no tag
	}
	return text
}

// doubts warns if a member's tags or filter do not fit the records. The group commits the records that it passes
// over, so doubts then also reports where the member started. It is safe for concurrent use.
type doubts struct {
	g *Group

	// tags watches for Options.TagField. It is nil if there are no tags, and once a record has had that field.
	tags  atomic.Pointer[filter.Watch]
	where *filter.Watch // runs the filter expression that selects the records, or is nil

	mu        sync.Mutex
	raised    bool              // there has been a warning
	explained []notice.Code     // the causes for which a record that the filter cannot judge has been reported
	starts    map[int]*runStart // has an entry for each partition in which a record was passed over
}

// runStart is where a member began to read a partition.
type runStart struct {
	offset   uint64
	file     *rotation.File // the plain file that offset refers to; nil for other logs
	reported bool
}

func newDoubts(g *Group) (*doubts, error) {
	d := &doubts{g: g, starts: map[int]*runStart{}}
	if len(g.opts.Tags) == 0 {
		return d, nil
	}
	path := ""
	for key := range strings.SplitSeq(strings.TrimPrefix(g.opts.TagField, "."), ".") {
		path += filter.KeyPath(key)
	}
	field, err := filter.Compile(path)
	if err != nil {
		return nil, fmt.Errorf("group: tag field: %w", err)
	}
	watch := field.Watch(true, func(warning error) {
		d.raise(notice.FieldAbsent, fmt.Errorf("the tag field may be wrong: %w", warning))
	})
	watch.Logs = d.newest
	d.tags.Store(watch)
	return d, nil
}

// newest returns the records of each partition, newest first. They can only show that a warning is needless, so an error
// ends them early and leaves the warning in force.
func (d *doubts) newest() (logs []iter.Seq[[]byte]) {
	numbers, err := d.g.src.partitions()
	if err != nil {
		return nil
	}
	for _, number := range numbers {
		logs = append(logs, func(yield func([]byte) bool) {
			log, own, err := d.g.src.open(number, &d.g.opts)
			if err != nil {
				return
			}
			if own {
				defer log.Close() // The log was only read.
			}
			quiet := log.View(context.Background(), reader.ViewOptions{OnMismatch: reader.MismatchIgnore, Notify: func(*reader.Notice) {}})
			for rec, err := range quiet.Backward(reader.UnknownOffset) {
				if err != nil || !yield(rec.Data) {
					return
				}
			}
		})
	}
	return logs
}

// observeTag notes whether a record has the tag field.
func (d *doubts) observeTag(data []byte, found bool) {
	watch := d.tags.Load()
	switch {
	case watch == nil:
	case found:
		d.tags.Store(nil)
	case watch.WantsSamples():
		_, _ = watch.Match(data, false, nil) // A line that is not JSON has no tag, which is not an error.
	}
}

// passOver notes the earliest record that the tags or the filter reject after c was claimed.
func (d *doubts) passOver(c *claim, offset uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if start := d.starts[c.number]; start == nil || start.file == c.file && offset < start.offset {
		d.starts[c.number] = &runStart{offset: min(c.next, offset), file: c.file}
	}
	d.reportStarts()
}

// caughtUp is called whenever the member has read all of its partitions to their ends.
func (d *doubts) caughtUp() {
	d.tags.Load().CaughtUp()
	d.where.CaughtUp()
}

// close gives the remaining warnings. An absent field counts even if unread records may have it, provided that the
// member has passed over a record.
func (d *doubts) close() {
	d.mu.Lock()
	passed := len(d.starts) > 0
	d.mu.Unlock()
	for _, watch := range []*filter.Watch{d.tags.Load(), d.where} {
		if watch != nil {
			watch.Finish(passed)
		}
	}
}

// raise reports a doubt, and then where the member started.
func (d *doubts) raise(code notice.Code, warning error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.g.warn(notice.Newf(code, d.g.src.loc.String(), "in this run, %w", warning))
	d.raised = true
	d.reportStarts()
}

// explain reports the first record that the filter cannot judge for each cause. rejected is the filter's error, or nil.
// The record is not passed over, so there is no need to go back. An ordered member names the cause when it stops.
func (d *doubts) explain(c *claim, rejected error) {
	if rejected == nil || c.ordered.Load() {
		return
	}
	code := filter.Code(rejected)
	if _, wrapped := errors.AsType[wrappedError](rejected); wrapped {
		code = notice.RecordsWrapped
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if notice.IsGap(code) && !slices.Contains(d.explained, code) {
		d.explained = append(d.explained, code)
		d.g.warn(notice.Newf(code, d.g.src.loc.String(), "%w", rejected))
	}
}

// reportStarts says how to go back in each partition, once there has been a warning. The caller holds d.mu.
func (d *doubts) reportStarts() {
	g := d.g
	if !d.raised || g.opts.NoCommit {
		return
	}
	for _, number := range slices.Sorted(maps.Keys(d.starts)) {
		start := d.starts[number]
		if start.reported {
			continue
		}
		start.reported = true
		path := g.src.log(number).String()
		reset := "jlq group reset " + human.ShellPath(path) + " " + g.name
		advice := fmt.Sprintf("; to go back, stop its consumers and run: %s %d", reset, start.offset)
		if start.file != nil && start.file.State().Name != g.src.paths.Path {
			// A reset reaches only the current file.
			advice = fmt.Sprintf(" of the file that was rotated to %s; read the rotated files with 'jlq cat', "+
				"and to go back in the current one, stop its consumers and run: %s start", start.file.State().Name, reset)
		}
		g.warn(notice.Newf(notice.RecordsPassed, path, "group %s has passed over records since it started at offset %d%s", g.name, start.offset, advice))
	}
}
