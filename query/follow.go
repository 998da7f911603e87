package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// arrival is a new record of a followed log. member is the index of the log's source in a [Union], or else 0.
type arrival struct {
	topic.Record
	member     int
	lineOrigin *jsonl.Origin // the name and time that a tool such as Docker put around the record, or nil

	// If block is not nil, the arrival stands for all its lines, which come from input.
	block *chunk
	input *input
}

// arrivals is a sequence of new records that ends at its first error.
type arrivals = iter.Seq2[arrival, error]

// followStart finds where to start following a single log, and returns its records from there. It runs
// before following begins, because the search must not count toward Query.IdleTimeout.
func (r *run) followStart(in *input) (records, error) {
	if r.matches() {
		in.block = new(reader.Lines)
		private.Of(in.log).FollowInBlocks(in.block)
	}
	from, _ := in.bounds()
	search := r.Take.kind == takeLast && r.Take.n > 0 && (r.searchesLast() || r.sparse())
	if from.Kind == AtEnd || r.Take.kind == takeLast && !search {
		from = Bound{Kind: BeforeEnd}
		if r.Take.kind == takeLast {
			from.N = r.Take.n
		}
	}
	switch {
	case r.timed():
		// The end is fixed first, so that a record appended during the search is not lost.
		err := in.resolveToPresentEnd()
		if errors.Is(err, reader.ErrNoTime) {
			in.noTime, err = err, nil // That is no error here, because records that arrive later may have timestamps.
			in.warnOfNoTime("waiting for a record that has one")
		}
		if err != nil {
			return nil, err
		}
		return in.followFrom(in.firstOffset())
	case r.frontEnd.nth > 1 && r.Cursor == nil:
		return in.followWhenReached(from.N)
	case !search && (from.Kind != BeforeEnd || !r.OptionalOffsets):
		offset, err := in.offset(from)
		if err != nil {
			return nil, err
		}
		if r.source.plain {
			// Locate opens the file that now has the path. Its error is ignored, because the follower meets it again.
			_, _, _, _ = in.log.Locate(offset)
		}
		return in.followFrom(offset)
	}

	if err := in.selectAll(); err != nil {
		return nil, err
	}
	// Following starts the given number of records before start.
	start, before := place{offset: in.next}, from.N
	if in.byteRanges != nil {
		start.position = in.byteRanges[0].To
	}
	if search {
		var err error
		if start, before, err = in.findLastMatches(start); err != nil {
			return nil, err
		}
	}
	switch {
	case in.byteRanges != nil:
		parts, err := in.log.LastAt([]reader.Stretch{{To: start.position}}, before)
		if len(parts) > 0 {
			start.position = parts[0].From
		}
		in.found = slices.DeleteFunc(in.found, func(rec reader.Record) bool { return rec.Position >= start.position })
		return in.log.FollowAt(r.ctx, start.position), err
	case search:
		start.offset -= min(before, start.offset-in.start)
		in.found = slices.DeleteFunc(in.found, func(rec reader.Record) bool { return rec.Offset >= start.offset })
		return in.followFrom(start.offset)
	}
	return in.log.FollowTail(r.ctx, before), nil
}

// followFrom follows the log from offset. A plain file is held open from now on, so that a rotation cannot make the
// offset refer to another file. If its last line has no newline, the follower waits for the rest of that line.
func (in *input) followFrom(offset uint64) (records, error) {
	if !in.source.plain {
		return in.log.Follow(in.ctx, in.floating(offset)), nil
	}
	file, err := private.Of(in.log).FollowFile(in.ctx, offset)
	if err != nil {
		return nil, err
	}
	if offset > file.End {
		file.Close()
		return in.log.Follow(in.ctx, offset), nil // The first read reports that the offset does not exist.
	}
	in.run.cleanup = append(in.run.cleanup, func() error { file.Close(); return nil })
	if from, _ := in.bounds(); from.Kind == AtOffset && file.Start < offset {
		in.run.awaited = reader.Span{From: file.Start, To: offset}
	}
	return file.Records, nil
}

// findLastMatches searches backward from end. The follower must then read the records from start on, and the number of
// earlier ones that before gives. If possible, the matches are kept in in.found, and start is the end. Otherwise the follower
// reads them again, which reports the bad records between them, and continues their context into the new records.
func (in *input) findLastMatches(end place) (start place, before uint64, err error) {
	r := in.run
	r.notices.quiet.Store(true)
	const maxKept = 256 << 10 // An erasure does not reach the matches in memory, so they take no more than a block.
	start, room, keeps := end, maxKept, r.Context == nil && r.Step <= 1
	var found []reader.Record
	isLast := false // start is the last record, so the one before it may be a match too many
	err = r.searchBackward(r.backward, nil)(func(row *row) error {
		start, before = place{row.ID.Offset, row.Position}, cmp.Or(r.Context, &Context{}).Before
		isLast = start.offset+1 == end.offset
		if in.byteRanges != nil {
			isLast = start.position+int64(len(row.Data))+1 >= end.position
		}
		room -= len(row.Data) + recordOverhead
		if keeps = keeps && room >= 0 && !r.notices.withheld.Load(); keeps {
			found = append(found, reader.Record{Offset: row.ID.Offset, Position: row.Position, Data: bytes.Clone(row.Data)})
		}
		return nil
	})
	// The follower must have a record to read at once, and the last line of a plain file may be unfinished.
	const reread = 2
	if keeps && len(found) > 0 && !isLast {
		slices.Reverse(found)
		in.found = found
		return end, reread, err
	}
	return start, before, err
}

// followWhenReached follows the log from offset. If the log ends earlier, it warns, and sets in.run.awaited.
func (in *input) followWhenReached(offset uint64) (live records, err error) {
	var start, end uint64
	if in.source.plain {
		// The follower counts the lines itself. Otherwise a rotation could make it apply the count to another file.
		file, err := private.Of(in.log).FollowFile(in.ctx, offset)
		if err != nil {
			return nil, err
		}
		in.run.cleanup = append(in.run.cleanup, func() error { file.Close(); return nil })
		live, start, end = file.Records, file.Start, file.End
	} else {
		if err := in.loadBounds(); err != nil {
			return nil, err
		}
		start, end = min(offset, in.next), in.next
		live = in.log.Follow(in.ctx, start)
	}
	if offset > end {
		in.warn(notice.RangeBeyondEnd, fmt.Errorf("%s: the log ends before record %d; skipping the next %s", in.path, offset+1, human.Count(offset-end, "record")))
	}
	in.run.awaited = reader.Span{From: start, To: offset}
	return live, nil
}

// precedesNth reports whether the next record of a follower is in r.awaited, and removes it from there. Any other record
// ends the wait, such as the first of a file that has replaced the original one.
func (r *run) precedesNth(offset uint64) bool {
	if offset < r.awaited.From || offset >= r.awaited.To {
		r.awaited = reader.Span{}
		return false
	}
	r.awaited.From = offset + 1
	return true
}

// firstOffset returns the start of the resolved range, or the end of the log if the
// range is empty.
func (in *input) firstOffset() uint64 {
	if len(in.spans) == 0 {
		return in.next
	}
	return in.spans[0].From
}

// floating returns reader.Earliest if offset is the first of the log and the caller did not ask for it
// by number. Otherwise it returns offset. With Earliest, a trim before the first read is not reported
// as a loss.
func (in *input) floating(offset uint64) uint64 {
	if from, _ := in.bounds(); offset != in.start || in.start == in.next || in.source.plain || from.Kind == AtOffset || in.run.Spans != nil {
		return offset
	}
	return reader.Earliest
}

// arrivals yields the records of live, a sequence that follows this input. If a trim deletes records before they are
// read, arrivals reports the loss and continues at the first retained record.
func (in *input) arrivals(live records) arrivals {
	in.spans = nil // The spans no longer apply, because offsets restart if the file is replaced.
	return func(yield func(arrival, error) bool) {
		var block chunk
		for resume := true; resume; {
			resume = false
			for rec, err := range live {
				// The earlier matches wait for the follower's first read, from which on it notices a rotation or a
				// replacement of the log. Delivering them can take any time.
				for _, match := range in.found {
					if !yield(arrival{Record: topic.Record{Record: match, ID: in.id}}, nil) {
						return
					}
				}
				in.found = nil
				next := arrival{Record: topic.Record{Record: rec, ID: in.id}, member: in.member, lineOrigin: in.origins.at(rec.Position)}
				if in.block != nil {
					block = chunk{Lines: *in.block, position: rec.Position}
					next.block, next.input = &block, in
				}
				if gone := trimmed(err); gone != nil {
					in.run.notices.notifyTrimmed(in.path, in.id, gone)
					live, resume = private.Of(in.log).FollowOn(in.ctx, gone.Start, true), true
				} else if !yield(next, err) {
					return
				}
			}
		}
	}
}

// newPause returns the state of a step of the query that waits while s lacks disk space or file descriptors.
func (s *Source) newPause(underway bool) *shortage.Pause {
	pause := &shortage.Pause{Log: s.path, Underway: underway}
	if s.opts != nil {
		pause.Logger = s.opts.Logger
	}
	return pause
}

// followTopic follows all partitions of a topic, including those added later.
func (r *run) followTopic(emit func(*row) error) error {
	from := map[int]uint64{}
	for i, span := range r.Spans { // Spans may list partitions that topic.Hide has hidden, which are missing from r.inputs.
		from[i] = span.From
	}
	caughtUp := false
	if r.Take.kind == takeLast {
		err := r.unreplaced(r.last, func(row *row) error {
			from[row.ID.Partition] = row.ID.Offset + 1
			return emit(row)
		})
		// If a trim interrupted r.last after it delivered records, carry on. Following continues after those records, and
		// reports the trimmed ones.
		caughtUp = err == nil
		if !caughtUp && (trimmed(err) == nil || len(from) == 0) {
			return err
		}
	}
	for _, in := range r.inputs {
		i := in.id.Partition
		if offset, begun := from[i]; caughtUp {
			from[i] = in.next
		} else if begun {
			from[i] = max(offset, in.firstOffset())
		} else {
			from[i] = in.floating(in.firstOffset())
		}
	}
	return r.selected(func(emit func(*row) error) error {
		if r.Take.kind != takeLast && r.searchesBlocks() && (r.merged || !slices.ContainsFunc(r.inputs, (*input).scattered)) && totalSize(r.inputs) > trialRecords {
			if err := r.unreplaced(r.tracker.track(r.backlog(from)), emit); err != nil {
				return err
			}
		}
		return r.follow(r.topicArrivals(0, from))(emit)
	})(emit)
}

// backlog searches the stored records of a followed topic in blocks, and advances next, the next offset of each partition.
// A follower thus searches those records as quickly as any other query.
//
// The search ends without an error if a read fails. The follower then meets the same cause, such as a trim or a lack of file
// descriptors, and reports it or waits.
func (r *run) backlog(next map[int]uint64) stream {
	return func(emit func(*row) error) (failed error) {
		for _, in := range r.inputs {
			if n := in.id.Partition; next[n] == reader.Earliest {
				next[n] = in.start // From now on, a trim is a loss.
			}
		}
		r.beginFollowing()
		slots := make(chan struct{}, r.Workers)
		scan := func(in *input) stream { return in.scan(in.serial(in.blocks, false, slots)) }
		_ = r.combine(r.inputs, scan, false, func(row *row) error {
			if row.ID.Offset == reader.UnknownOffset {
				return nil
			}
			if _, large := row.err.(oversized); large {
				return errDone // A cursor cannot be saved after a record that was not read.
			}
			if row.kind != omitted {
				next[row.ID.Partition] = row.ID.Offset + 1
			}
			if r.timed() && row.kind != omitted { // A binary search may have overlooked a late record.
				if at, ok := r.timeOf(&row.Record); ok && !r.Times.Holds(at) {
					return nil
				}
			}
			failed = emit(row)
			return failed
		})
		return failed
	}
}

// unreplaced emits the stored rows of a followed topic, and then fails if a partition was replaced meanwhile. The follower
// would otherwise continue at the same offset of another log. It reports any other error of this check itself.
func (r *run) unreplaced(stored stream, emit func(*row) error) error {
	ends := make([]position.Position, len(r.inputs))
	for i, in := range r.inputs {
		if end, err := private.Of(in.log).PositionAt(r.ctx, in.next); err == nil {
			ends[i] = end
		}
	}
	if err := stored(emit); err != nil {
		return err
	}
	for i, in := range r.inputs {
		if ends[i].Check == "" {
			continue
		}
		if err := private.Of(in.log).Confirm(r.ctx, ends[i]); errors.Is(err, position.ErrDiverged) {
			return err
		}
	}
	return nil
}

// beginFollowing announces, once, that the query may never end.
func (r *run) beginFollowing() {
	if !r.following {
		r.following = true
		r.endlessPatterns()
		r.notices.notify(Event{Kind: Following})
	}
}

// topicArrivals follows a topic. member is its index in a [Union], or else 0. from has the first offset to
// read in each partition.
func (r *run) topicArrivals(member int, from map[int]uint64) arrivals {
	s := r.source.sources()[member]
	name := s.topic.Meta().Name
	id := func(i int) topic.ID { return topic.ID{Topic: name, Partition: i} }
	opts := &topic.ReadOptions{
		OnMismatch:  r.mismatchPolicy(),
		ByPartition: r.Order == ByPartition,
		TimeField:   r.Times.Field,
		TimeFormat:  r.Times.Format,
		Skip:        func(i int, d reader.Damage) error { return r.bad.skipDamage(s.pathOf(id(i)), id(i), d) },
		Dropped:     func(i int, gone *partition.RangeError) { r.notices.notifyTrimmed(s.pathOf(id(i)), id(i), gone) },
	}
	if !r.notices.unheard {
		opts.Notify = func(i int, n *reader.Notice) {
			r.notices.notify(Event{Kind: Warning, Path: s.pathOf(id(i)), ID: id(i), Err: n})
		}
	}
	live := s.topic.Follow(r.ctx, from, opts)
	return func(yield func(arrival, error) bool) {
		live(func(rec topic.Record, err error) bool { return yield(arrival{Record: rec, member: member}, err) })
	}
}

// followProgressBytes is the amount that a following query reads between two Scanned events. It is
// small, so that a caller can throttle many queries smoothly by sleeping in Query.Notify. A search of a backlog
// reports whole blocks instead.
const followProgressBytes = 32 << 10

// follow turns records into rows as they arrive. It applies Query.Times and Query.IdleTimeout.
func (r *run) follow(live arrivals) stream {
	return r.tracker.track(func(emit func(*row) error) error {
		var out row
		var scanned int64
		// tooEarly says whether the latest timestamp in each log is before Times. A record without a
		// timestamp gets the same answer.
		tooEarly := map[logKey]bool{}
		emitOne := func(rec *arrival) error {
			scanned += int64(len(rec.Data)) + 1
			if scanned >= followProgressBytes {
				r.notices.notify(Event{Kind: Scanned, Bytes: scanned})
				scanned = 0
			}
			log := logKey{rec.member, rec.ID.Partition}
			if r.timed() {
				at, ok, rivaled := rec.lineOrigin.ReadTime(rec.Data, r.timeField())
				if ok {
					tooEarly[log] = !r.Times.Holds(at)
				} else if _, known := tooEarly[log]; !known {
					tooEarly[log] = !r.continuesTimes(log, rec.Offset)
				}
				if kind := timesearch.KindOf(rec.Data, r.timeField(), at, ok, rivaled); kind == timesearch.Unused || kind == timesearch.Rivaled {
					r.warnOfDoubtfulTime(rec.member, kind, rec.Data, rec.lineOrigin)
				}
			}
			// Every new line is at the end of the file when it arrives, so a query that omits trailing blank lines
			// omits every new blank line.
			trailing := r.blank == omitTrailing && r.OnBad != Skip && r.source.plain && jsonl.IsBlank(rec.Data)
			out.Origin = originOf(rec.lineOrigin, r.names[rec.member])
			out.Source = rec.member
			if r.precedesNth(rec.Offset) || tooEarly[log] || trailing {
				return nil
			}
			return r.emitRecord(&out, rec.ID, rec.Record.Record, emit)
		}
		r.notices.quiet.Store(false)
		var timeout time.Duration
		if r.Follow { // A query with a cursor in a plain file uses this function even without Follow.
			timeout = r.IdleTimeout
			r.beginFollowing()
		}
		timer := idle.NewTimer(timeout, r.cancel)
		timer.Unless(func() bool { return r.busy.Load() > 0 })
		defer timer.Stop()
		timer.Start()
		for rec, err := range live {
			timer.Stop()
			if err != nil {
				return err
			}
			switch {
			case rec.block == nil:
				err = emitOne(&rec)
			case r.searchesWhole(rec.block):
				tooEarly[logKey{rec.member, rec.ID.Partition}] = false
				err = rec.input.searchBlock(*rec.block, emit)
			default:
				for rec.block.Count > 0 && err == nil {
					rec.Record.Record = rec.block.take()
					rec.lineOrigin = rec.block.origins.at(rec.Position)
					err = emitOne(&rec)
				}
			}
			if err != nil {
				return err
			}
			timer.Start()
		}
		return nil
	})
}

// searchesWhole reports whether a follower can search a block at once, because only Query.Filter and Query.Grep decide
// about its lines.
func (r *run) searchesWhole(c *chunk) bool {
	const fewLines = 4
	if !r.matches() || c.Count <= fewLines || r.awaited != (reader.Span{}) {
		return false
	}
	// A blank line may be an erased record, or count as a trailing one.
	if !c.Valid && (!r.source.plain || r.blank == omitTrailing) && jsonl.CountBlank(c.Data) > 0 {
		return false
	}
	if r.timed() {
		earliest, _, certain := jsonl.TimeBounds(c.Data, r.timeField())
		return certain && len(c.origins) == 0 && r.Times.Holds(earliest) && !timesearch.MayJoinRecords(c.Data)
	}
	return true
}

// followerTasks keeps idle followers, of which a server has thousands, from holding the buffers of a task each.
var followerTasks = sync.Pool{New: func() any { return new(task) }}

// searchBlock emits the rows of a block that a follower has read.
func (in *input) searchBlock(c chunk, emit func(*row) error) error {
	t := followerTasks.Get().(*task)
	defer func() {
		// The next user of the task may be another query, so it must keep nothing but its buffers.
		clear(t.entries)
		*t = task{data: t.data, entries: t.entries}
		followerTasks.Put(t)
	}()
	t.reset(in)
	t.addChunk(c)
	t.addLastLine(c)
	return t.emit(new(row), emit)
}

// followSources follows a stream, or all the sources in a [Union]. It first emits the stored records in the requested
// order, and then the new ones as they arrive.
func (r *run) followSources(emit func(*row) error) error {
	live := &fanIn{ctx: r.ctx, readers: &r.background, messages: make(chan message, 8)}
	// ends holds the next offset of each partition of each topic, by the topic's index in the union and then by
	// partition.
	ends := map[int]map[int]uint64{}
	var streams []*input
	for i, s := range r.source.sources() {
		if s.topic != nil {
			ends[i] = map[int]uint64{}
		}
	}
	for _, in := range r.inputs {
		switch {
		case in.source.topic != nil:
			ends[in.member][in.id.Partition] = in.next
		case in.source.null:
			live.open++ // Like an empty file, it keeps the follower waiting.
		case in.pipe() || in.source.grows():
			streams = append(streams, in)
		case !in.source.streamed && !r.final(in.source):
			// Leave an unterminated last line to the follower, which waits for its newline.
			if last, ok := in.lastLine(); ok && in.next > 0 && last.Position+int64(len(last.Data)) >= in.fileSize() {
				in.next--
				in.clip(reader.Span{To: in.next})
			}
			if r.frontEnd.feed != nil {
				continue
			}
			// Start following before the stored records are read, so that the file is already open if log rotation
			// renames it meanwhile.
			follower := &input{run: r, source: in.source, member: in.member, path: in.path, id: in.id}
			follower.openViews(in.log)
			live.add(follower.arrivals(follower.log.Follow(r.ctx, in.next)))
		}
	}

	withPipes := r.inputs
	r.inputs = slices.DeleteFunc(slices.Clone(withPipes), (*input).pipe)
	if r.Take.kind == takeLast {
		if err := r.last(emit); err != nil {
			return err
		}
	}
	return r.selected(func(emit func(*row) error) error {
		if r.Take.kind != takeLast {
			if err := r.forward(emit); err != nil {
				return err
			}
		}
		if r.frontEnd.feed != nil {
			return r.follow(r.fed)(emit)
		}
		for _, in := range streams {
			in.window.started = in.window.started || r.Range.From.Kind == AtEnd
			live.add(in.arrivals(in.sequentialRecords))
		}
		for i, from := range ends {
			live.add(r.topicArrivals(i, from))
		}
		err := r.follow(live.all)(emit)
		if err == nil && r.frontEnd.nth > 1 { // The stream has ended, perhaps before that record.
			reportBeyondEnd(withPipes, r.Range.From)
		}
		return err
	})(emit)
}

// fanIn combines several sequences of records in order of arrival.
type fanIn struct {
	ctx      context.Context
	readers  *sync.WaitGroup // counts the goroutines that read the sequences
	messages chan message
	open     int // the number of sequences that have not ended
}

// message carries one record or error from the goroutine that reads a sequence.
type message struct {
	arrival
	err error // io.EOF after the last record
}

// add starts to read a sequence on its own goroutine.
func (f *fanIn) add(from arrivals) {
	send := func(rec arrival, err error) bool {
		rec.Data = bytes.Clone(rec.Data)
		select {
		case f.messages <- message{rec, err}:
			return true
		case <-f.ctx.Done():
			return false
		}
	}
	f.open++
	f.readers.Go(func() {
		from(send)
		send(arrival{}, io.EOF)
	})
}

// all yields the records of all sequences, until they have all ended or the context has.
func (f *fanIn) all(yield func(arrival, error) bool) {
	for f.open > 0 {
		select {
		case m := <-f.messages:
			if m.err == io.EOF {
				f.open--
			} else if !yield(m.arrival, m.err) {
				return
			}
		case <-f.ctx.Done():
			yield(arrival{}, context.Cause(f.ctx))
			return
		}
	}
}
