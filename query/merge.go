package query

import (
	"bytes"
	"cmp"
	"io"
	"iter"
	"slices"
	"time"

	"example.com/jlq/internal/base/merge"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// combine emits the rows of inputs, concatenated or merged as the plan says. open returns the rows
// of one input.
func (r *run) combine(inputs []*input, open func(*input) stream, reverse bool, emit func(*row) error) error {
	// A trim can overtake the inputs that are not read first. A backward read notices that when it ends early.
	waited := func(first *input) bool { return !reverse && (first != r.inputs[0] || r.ends != nil) }
	if !r.merged {
		if reverse {
			inputs = slices.Clone(inputs)
			slices.Reverse(inputs)
		}
		return r.inTurn(inputs, reverse, open, func(in *input, rows stream) error {
			if waited(in) {
				in.warnIfOvertaken()
			}
			return rows(emit)
		})
	}
	groups := mergeGroups(inputs, r.Order)
	if reverse {
		slices.Reverse(groups)
	}
	for _, group := range groups {
		if waited(group[0]) {
			for _, in := range group {
				in.warnIfOvertaken()
			}
		}
		if err := r.merge(group, open, reverse, emit); err != nil {
			return err
		}
	}
	return nil
}

// mergeGroups divides the inputs into groups that are read one after another. The inputs within a
// group are merged by time. The groups are parts of inputs.
func mergeGroups(inputs []*input, order Order) (groups [][]*input) {
	start := 0
	groups = make([][]*input, 0, len(inputs))
	for end := 1; end <= len(inputs); end++ {
		if end == len(inputs) || order == ByPartition || order == BySource && inputs[end].member != inputs[end-1].member {
			groups, start = append(groups, inputs[start:end:end]), end
		}
	}
	return groups
}

// merge emits the rows of inputs in order of time, and applies the limit if Query.Take is [FirstOfEach]. open returns
// the rows of one input, which must run backward if reverse is set.
func (r *run) merge(inputs []*input, open func(*input) stream, reverse bool, emit func(*row) error) error {
	cursors := make([]mergeCursor, len(inputs))
	defer func() {
		for _, c := range cursors {
			if c.stop != nil {
				c.stop()
			}
		}
	}()
	// A merge of many inputs opens each only when it reaches that input's first time. Logs that do not
	// overlap in time then do not hold buffers at once.
	wide, active := len(inputs) > maxReadAhead, 0
	if wide {
		for i, in := range inputs {
			cursors[i].wait = in.firstTime(reverse)
		}
	}
	var quotas []quota // one for each source in a union; nil unless Query.Take is FirstOfEach
	if r.Take.each {
		each := quota{matches: r.Take.n, after: cmp.Or(r.Context, &Context{}).After}
		quotas = slices.Repeat([]quota{each}, len(r.source.sources()))
	}
	advance := func(i int, at *time.Time) error {
		c := &cursors[i]
		if quotas != nil && quotas[inputs[i].member].spent() {
			if c.stop != nil {
				c.stop()
			}
			return io.EOF
		}
		if !c.wait.IsZero() {
			*at, c.wait = c.wait, time.Time{}
			return nil
		}
		first := c.pull == nil
		if first {
			active++
			if wide {
				inputs[i].shrinkBuffers(active)
			}
			if wide && !reverse {
				inputs[i].warnIfOvertaken()
			}
			c.pull, c.stop = iter.Pull(open(inputs[i]).all(&c.err))
		}
		switch {
		case !c.next():
			active--
			return cmp.Or(c.err, io.EOF)
		case at == nil:
		case !c.row.key.IsZero():
			*at = c.row.key
		case reverse && !r.paging.interactive && at.IsZero() && jsonl.IsBlank(c.row.Data):
			// A blank line at the end of a log has no time. In a reverse merge it would count as the oldest and delay its
			// whole log, so treat it as the newest.
			*at = timesearch.Never
		default:
			t, ok := r.timeOf(&c.row.Record)
			// In a query for an interactive viewer, a record without a time takes that of the record before it in the
			// log. The order then depends neither on the direction of a page nor on where it starts.
			inherits := !ok && r.paging.interactive && (first || reverse && !c.untimed)
			c.untimed = !ok
			if inherits {
				t, ok = inputs[i].inheritedTime(&c.row.Record)
			}
			if ok {
				*at = t
			}
		}
		return nil
	}
	return merge.ByTime(len(cursors), reverse, advance, func(i int) error {
		if cursors[i].row == nil || inputs[i].betweenSpans(cursors[i].row.ID.Offset) {
			return nil
		}
		if quotas != nil {
			return quotas[inputs[i].member].pass(cursors[i].row, emit)
		}
		return emit(cursors[i].row)
	})
}

// mergeCursor is the place of a merge in one input.
type mergeCursor struct {
	pull func() (*row, bool) // nil until the input is opened
	stop func()
	err  error     // why pull has no more rows
	wait time.Time // if not zero, the time that the merge must reach before it opens the input

	row     *row // the input's next row; nil until the input is opened
	untimed bool // row has no timestamp of its own

	task  *task // the task that row comes from, or nil
	entry row   // holds row if that comes from a task
}

// next moves c.row to the next row of the input, and reports whether there is one.
func (c *mergeCursor) next() (ok bool) {
	for c.task == nil || !c.task.next(&c.entry) {
		c.task = nil
		c.row, ok = c.pull()
		if !ok || c.row.task == nil {
			return ok
		}
		c.task, c.row = c.row.task, &c.entry
		c.task.begin(c.row)
	}
	return true
}

// firstTime returns the timestamp of the record that a merge of the whole log would read first,
// or zero if it is unknown.
func (in *input) firstTime(reverse bool) (t time.Time) {
	if !reverse {
		return in.begins
	}
	if last, ok := in.lastLine(); ok {
		if origin, err := in.originAt(last.Position); err == nil { // The read itself reports any error.
			t, _ = in.run.timeOf(&Record{Data: last.Data, Origin: origin})
		}
	}
	return t
}

// shrinkBuffers reduces the size of this input's reads, so that a merge of many inputs stays small.
// active is the number of inputs that are open.
func (in *input) shrinkBuffers(active int) {
	if in.source.streamed {
		in.readBytes = min(max(4*chunkBytes/active, 2<<10), chunkBytes)
	} else if active > maxReadAhead {
		private.Of(in.log).UseSmallBlocks()
	}
}

// sortOldestFirst orders the inputs of a union that is merged by time by the first timestamp of each source in the
// union. That order decides ties. Ties matter because a program usually rotates its log file between records with the
// same timestamp, and the pattern app.log* lists the newer file first. sortOldestFirst also warns of sources that a
// merge cannot put in order.
func (r *run) sortOldestFirst() {
	if r.Order != ByTime || r.source.members == nil || r.source.set != nil {
		return
	}
	const sampleRecords = 1000
	begins, exact := map[*Source]time.Time{}, map[*Source]bool{}
	r.notices.mergeDoubts = make([]timesearch.Doubt, len(r.source.sources()))
	for member, s := range r.source.sources() {
		begins[s] = timesearch.Never
		if s.pipe() {
			continue
		}
		var last time.Time
		// The tally named excusing ignores the untimed records that the query rejects. It serves only if the sample is the
		// whole log, because the query may select later ones.
		tally, excusing := timesearch.NewTally(), timesearch.NewTally()
		excusing.Harmless = func(kind timesearch.Kind, line []byte) bool {
			return kind > timesearch.Number && r.harmlessTime(kind, line, nil)
		}
		trend := 0 // the number of times that the timestamp rises, minus the number that it falls
		first := true
		var example []byte
		stats, err := s.Run(r.ctx, peekQuery(sampleRecords), func(rec *Record) error {
			t, ok, rivaled := (*jsonl.Origin)(&rec.Origin).ReadTime(rec.Data, r.timeField())
			kind := timesearch.KindOf(rec.Data, r.timeField(), t, ok, rivaled)
			tally.Add(kind, rec.Data)
			excusing.Add(kind, rec.Data)
			if ok && begins[s].Equal(timesearch.Never) {
				begins[s], last, exact[s] = t, t, first
			} else if ok {
				trend, last = trend+t.Compare(last), t
			}
			if first && !ok {
				example = bytes.Clone(rec.Data)
			}
			first = false
			return nil
		})
		switch {
		case err != nil: // The query itself reports any error that affects it.
		case stats.Results > 0 && begins[s].Equal(timesearch.Never) && !r.timed():
			r.notices.warn(notice.TimeUncertain, s.path, "the first records have no timestamp, so they are ordered before all others; %w", timesearch.Explain(example, r.timeField()))
		case trend < 0:
			r.notices.warn(notice.OrderDoubtful, s.path, "the log starts with its newest records, and merging does not sort it; reverse it first, or %s", notice.Use(notice.Option("sort", "time()")))
		}
		if begins[s].Equal(timesearch.Never) {
			continue // A log without times gets a warning of its own.
		}
		if stats.Results < sampleRecords {
			tally = excusing
		}
		r.notices.mergeDoubts[member] = tally.Doubt()
		r.notices.mergeDoubts[member].Sampled = stats.Results == sampleRecords
	}
	for _, in := range r.inputs {
		if exact[in.source] {
			in.begins = begins[in.source]
		}
	}
	slices.SortStableFunc(r.inputs, func(a, b *input) int { return begins[a.source].Compare(begins[b.source]) })
}

// A merge keeps the order of each log, so a record that is dated ahead holds back all that follow it. The key by which
// a match is merged is therefore the latest timestamp up to it, or in a backward read the earliest from it on. Any record
// can supply that key, and reading its time costs more than searching it.
//
// A scan thus reads only one time for each block without a match. That is enough to let the other logs proceed,
// because a key that is too low only makes the merge wait. At a match, the scan goes back for the other times.

// arrange puts the entries of lines, the current block, which start at t.entries[first], in the order of the read.
// For a merge, it also sets their keys. origins are those of the whole block.
func (t *task) arrange(lines reader.Lines, first int, origins lineOrigins) {
	entries := t.entries[first:]
	if t.backward {
		slices.Reverse(entries)
	}
	if !t.run.merged {
		return
	}
	from, to := 0, len(t.block) // the lines that t.key does not cover yet
	switch u := t.undated; {
	case u == nil:
	case len(entries) > 0:
		t.dateSkipped()
		u.quiet = 0
	case u.quiet < u.patience:
		u.quiet += int64(len(t.block))
	case t.backward:
		u.extend(lines)
		to = bytes.IndexByte(t.block, '\n') + 1
	default:
		u.extend(lines)
		from = bytes.LastIndexByte(t.block[:to-1], '\n') + 1
	}
	for i := range entries {
		e := &entries[i]
		start := int(e.position - t.position)
		if t.backward {
			t.advanceKey(start, to, &origins)
			to = start
		} else {
			end := start + e.end - e.start - int(e.sortKey) + 1
			t.advanceKey(from, end, &origins)
			from = end
		}
		e.key = t.key
	}
	t.advanceKey(from, to, &origins)
}

// advanceKey makes t.key cover the whole lines t.block[from:to].
func (t *task) advanceKey(from, to int, origins *lineOrigins) {
	field := t.run.timeField()
	for from < to && len(*origins) > 0 { // Only a stream has origins, and it is read forward.
		end := from + bytes.IndexByte(t.block[from:], '\n')
		if at, ok := origins.at(t.position+int64(from)).TimeOf(t.block[from:end], field); ok && at.After(t.key) {
			t.key = at
		}
		from = end + 1
	}
	t.date(t.block[from:to])
}

// date makes t.key cover whole lines that have no origins.
func (t *task) date(lines []byte) {
	switch earliest, latest, _ := jsonl.TimeBounds(lines, t.run.timeField()); {
	case latest.IsZero():
	case !t.backward && latest.After(t.key):
		t.key = latest
	case t.backward && (t.key.IsZero() || earliest.Before(t.key)):
		t.key = earliest
	}
}

// undated holds the offsets since the last match of a scan of which only a sample has been dated.
type undated struct {
	reader.Span
	// Going back costs a second read, so afterwards the scan dates every line until it has read patience bytes without a
	// match. quiet counts them.
	quiet, patience int64
}

func (u *undated) extend(lines reader.Lines) {
	if u.From == u.To {
		u.From = lines.First
	}
	u.From, u.To = min(u.From, lines.First), max(u.To, lines.First+uint64(lines.Count))
}

// dateSkipped reads the lines of t.undated again, and makes t.key cover them. It sets t.err if it cannot.
func (t *task) dateSkipped() {
	u, in := t.undated, t.in
	if u == nil || u.From == u.To {
		return
	}
	opts := peekOptions()
	opts.SkipLarge = func(reader.Damage) error { return nil }
	log := in.log.View(in.ctx, opts)
	private.Of(log).KeepScansUnmapped()
	for _, s := range without([]reader.Span{u.Span}, in.skipped) {
		for lines, err := range log.Blocks(s.From, s.To) {
			if err != nil && trimmed(err) == nil { // Trimmed records no longer affect the order.
				t.err = err
			}
			t.date(lines.Data)
		}
	}
	*u = undated{patience: max(4*u.patience, taskBytes)}
}
