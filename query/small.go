package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"sync"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// This file makes small files the unit of a parallel scan. Only one worker could scan such a file, so each worker takes
// whole files, ahead of their turn.

// smallFileBytes is the size up to which a plain file is scanned as a whole, instead of being split among the workers.
const smallFileBytes = 256 << 10

// A worker takes files in batches, because waking a goroutine takes about as long as scanning one. These limits bound
// the results that wait for their turn.
const (
	maxBatchFiles = 32
	maxBatchBytes = 512 << 10
)

// turn is one input of a batch.
type turn struct {
	task
	whole  bool     // the task has scanned the whole input; otherwise the input is read when its turn comes
	parts  []chunk  // the lines of the input that are within the query's range
	doubts warnings // the notices that the scan has caused, which wait for the turn too

	largest int64 // the size of the largest file that the task has scanned, for which it keeps its memory
}

// batch holds the turns of consecutive inputs. Batches are reused.
type batch struct {
	turns []*turn
	used  int // how many of turns belong to the current inputs
}

// resize makes room for n inputs. It drops the turns once they keep much more memory than one batch needs.
func (b *batch) resize(n int) {
	var kept int64
	for _, t := range b.turns {
		kept += t.largest
	}
	if kept > 4*maxBatchBytes {
		b.turns = nil
	}
	for b.used = n; len(b.turns) < n; {
		b.turns = append(b.turns, new(turn))
	}
}

// inTurn calls use with each of inputs, in order, and with its rows. Workers scan the small files among them in advance.
// open returns the rows of any other input, which must run backward if backward is set.
func (r *run) inTurn(inputs []*input, backward bool, open func(*input) stream, use func(*input, stream) error) error {
	if !slices.ContainsFunc(inputs, func(in *input) bool { return in.wholeBytes(backward) >= 0 }) {
		for _, in := range inputs {
			if err := use(in, in.opening(open)); err != nil {
				return err
			}
		}
		return nil
	}
	var current *turn
	var out row
	scanned := func(emit func(*row) error) error {
		t, in := current, current.in
		t.doubts.report(in)
		in.examined = true
		err := t.emit(&out, emit)
		if err == nil && t.err != nil {
			err = in.readError(t.err)
		}
		in.stopped = err != nil && !backward
		return err
	}
	for b := range r.scanSmall(inputs, backward) {
		for _, current = range b.turns[:b.used] {
			in, rows := current.in, scanned
			if !current.whole {
				rows = in.opening(open)
			}
			if err := use(in, rows); err != nil {
				return err
			}
		}
	}
	return context.Cause(r.ctx)
}

// opening returns the rows that open gives for the input. If it has no log yet, it first gets one.
func (in *input) opening(open func(*input) stream) stream {
	if !in.unopened() {
		return open(in)
	}
	return func(emit func(*row) error) error {
		if len(in.spans) == 0 {
			return nil
		}
		if err := in.openInTurn(); err != nil {
			return err
		}
		return open(in)(emit)
	}
}

// scanSmall yields a turn for each of inputs, in order. It ends early if the query is canceled.
func (r *run) scanSmall(inputs []*input, backward bool) iter.Seq[*batch] {
	sizes, small := make([]int64, len(inputs)), 0
	for i, in := range inputs {
		sizes[i] = in.wholeBytes(backward)
		if sizes[i] >= 0 {
			small++
		}
	}
	type extent struct{ from, to int } // indexes in inputs
	batches := func(yield func(extent) bool) {
		// The first batches are short, because a query with a limit may need no more.
		for from, most := 0, 1; from < len(inputs); most = min(2*most, maxBatchFiles) {
			to, size := from, int64(0)
			for to < min(from+most, len(inputs)) && size < maxBatchBytes {
				size += sizes[to]
				to++
			}
			if !yield(extent{from, to}) {
				return
			}
			from = to
		}
	}
	work := func(ctx context.Context, e extent, b *batch) {
		b.resize(e.to - e.from)
		for i, t := range b.turns[:b.used] {
			t.take(ctx, inputs[e.from+i], sizes[e.from+i], backward)
		}
	}
	if small > 1 {
		return inorder.EachN(r.ctx, r.scanWorkers(), batches, work)
	}
	return func(yield func(*batch) bool) {
		var b batch
		for i := range inputs {
			work(r.ctx, extent{i, i + 1}, &b)
			if !yield(&b) {
				return
			}
		}
	}
}

// wholeBytes returns the size of the input if a worker can scan it as a whole, and otherwise -1.
func (in *input) wholeBytes(backward bool) int64 {
	r := in.run
	if in.unopened() {
		whole := r.wholeRange() && len(in.spans) == 1 && in.spans[0] == reader.Span{To: unlimited}
		// The lines of a bulk row, and the records that a sort keeps, cannot be put in reverse order.
		if !whole || backward && (r.bulk || r.sorter != nil) {
			return -1
		}
		return in.source.small.Info.Size
	}
	if in.source.streamed || backward {
		return -1
	}
	size, pinned := private.Of(in.log).PinnedSize()
	if !pinned || size > smallFileBytes || r.access.does&doesScan == 0 {
		return -1
	}
	if method, _ := in.scanMethod(nil); method != blocksInParallel {
		return -1
	}
	return size
}

// take makes t the turn of an input. It scans the input, unless size, the result of [input.wholeBytes], is negative.
func (t *turn) take(ctx context.Context, in *input, size int64, backward bool) {
	t.whole, t.doubts = size >= 0, nil
	if !t.whole {
		t.in = in
		return
	}
	t.backward, t.largest = backward, max(t.largest, size)
	t.reset(in)
	t.err = context.Cause(ctx)
	switch {
	case t.err != nil:
		return
	case in.unopened():
		t.whole = t.scanListed()
	default:
		t.scanBlocks()
	}
	if r := in.run; r.sorter != nil && t.whole {
		r.sorter.dropOutranked(&t.task)
	}
}

// scanBlocks scans an input through its log.
func (t *turn) scanBlocks() {
	in := t.in
	log := in.blockLog()
	if !in.run.notices.unheard {
		log = private.Of(log).WithNotices(reader.MismatchDefault, func(n *reader.Notice) { t.doubts = append(t.doubts, n) })
	}
	for c, err := range in.blocks(log) {
		t.err = err
		if err != nil {
			return
		}
		t.add(c.Lines)
		if t.full() {
			return
		}
	}
}

// fileBuffers holds the memory into which small files are read. Each has room for a newline after the largest file.
var fileBuffers = sync.Pool{New: func() any { return new([smallFileBytes + 1]byte) }}

// scanListed scans an input that has no log, and reports whether it could do without one.
func (t *turn) scanListed() bool {
	in := t.in
	buf := fileBuffers.Get().(*[smallFileBytes + 1]byte)
	defer fileBuffers.Put(buf)
	text, ok := in.readListed(buf[:])
	if !ok || len(text) == 0 {
		return ok
	}
	lines := reader.Lines{Data: text} // A scan of one input needs no count of the lines.
	t.parts = append(t.parts[:0], chunk{Lines: lines})
	if in.run.timed() {
		t.parts, ok = in.run.appendTimed(t.parts[:0], text)
		if !ok {
			return false
		}
	}
	t.doubts = in.examineWhole(lines)
	if t.backward {
		slices.Reverse(t.parts)
	}
	for _, part := range t.parts {
		t.addChunk(part)
	}
	return true
}

// examineUnreached looks for gaps in the small files that the query has not reached: envelopes that hide a field, and
// times that cannot be read. A larger file shows those before the read begins, and the outcome must not depend on the size.
func (r *run) examineUnreached() error {
	decides := r.concerns != nil && len(r.concerns.deciding) > 0
	if !decides && !r.timed() {
		return nil
	}
	unreached := slices.DeleteFunc(slices.Clone(r.inputs), func(in *input) bool { return !in.unopened() || in.examined })
	doubts, plain := make([]warnings, len(unreached)), make([]bool, len(unreached))
	examine := func(i int) {
		buf := fileBuffers.Get().(*[smallFileBytes + 1]byte)
		defer fileBuffers.Put(buf)
		text, ok := unreached[i].readListed(buf[:])
		if ok && r.timed() && len(text) > 0 {
			_, ok = r.appendTimed(nil, text)
		}
		if ok {
			doubts[i], plain[i] = unreached[i].examineWhole(reader.Lines{Data: text}), true
		}
	}
	for i := range inorder.Ahead(r.Workers, len(unreached), examine) {
		doubts[i].report(unreached[i])
		if plain[i] {
			continue
		}
		if err := unreached[i].openInTurn(); err != nil && !errors.Is(err, vfs.ErrGone) {
			return err
		}
	}
	return nil
}

// readListed reads the file of an input that has no log into buf, which must be longer than the file. Each line of text
// ends with a newline. ok is false if the file needs the rules of a log: it cannot be read, has changed in size, has a NUL
// byte, or ends with a line that is unfinished, or that is blank and must be trimmed.
func (in *input) readListed(buf []byte) (text []byte, ok bool) {
	file := in.source.small
	n, err := file.ReadAt(buf[:file.Info.Size+1], 0)
	if err != io.EOF || int64(n) != file.Info.Size {
		return nil, false
	}
	text = buf[:n]
	if n == 0 {
		return text, true
	}
	last := text[bytes.LastIndexByte(text[:n-1], '\n')+1:]
	if text[n-1] != '\n' {
		if !jsonl.Complete(last) {
			return nil, false
		}
		text = append(text, '\n')
	}
	if in.run.blank != keepBlank && jsonl.IsBlank(last) {
		return nil, false
	}
	return text, bytes.IndexByte(text, 0) < 0
}

// unopened reports whether the input is a small listed file that has no log so far. Its only span is then the whole
// file, unless the query has narrowed that.
func (in *input) unopened() bool { return in.log == nil && in.source.small != nil }

// opensInTurn reports whether the query reads its inputs once, one after another, and needs to know nothing about a
// file before its turn.
func (r *run) opensInTurn() bool {
	merges := r.Take.each || len(mergeGroups(r.inputs, r.Order)) < len(r.inputs)
	plansAhead := r.samples() || r.rereads() || r.ends != nil || r.Explain || r.paged()
	return !merges && !plansAhead && !r.Follow && r.Cursor == nil
}

// openSmallFiles gives each small file a log, unless the query can leave that until the file's turn.
func (r *run) openSmallFiles() error {
	if !slices.ContainsFunc(r.inputs, (*input).unopened) {
		return nil
	}
	r.cleanup = append(r.cleanup, func() error {
		for _, in := range r.inputs {
			if in.unpin != nil {
				in.unpin()
			}
		}
		return nil
	})
	if r.opensInTurn() {
		return nil
	}
	errs := make([]error, len(r.inputs))
	inorder.All(min(r.Workers, vfs.Workers()), len(r.inputs), func(i int) {
		if in := r.inputs[i]; in.unopened() {
			in.spans = nil
			errs[i] = in.openLog()
		}
	})
	return cmp.Or(errs...)
}

// openLog gives an input that has no log a view of that of its small file.
func (in *input) openLog() error {
	log, err := in.source.logOf()
	if err != nil {
		return err
	}
	return in.pinLog(log)
}

// pinLog makes the input read a plain file as it is now.
func (in *input) pinLog(log *reader.Log) (err error) {
	log, in.unpin, err = private.Of(log).Pin()
	if err == nil {
		in.openViews(log)
	}
	return err
}

// openInTurn gives an input that has no log one, and finds the part of it to read.
func (in *input) openInTurn() error {
	r, wanted := in.run, reader.Span{}
	if len(in.spans) > 0 {
		wanted = in.spans[0]
	}
	in.spans = nil
	open := in.openLog
	if r.frontEnd.logEnded != nil && !r.Reverse {
		open = in.openPresent
	}
	if err := open(); err != nil {
		return err
	}
	if !in.examined {
		in.examined = true
		r.watchInputs([]*input{in})
	}
	if in.source.streamed {
		return nil
	}
	err := in.prepare(r.access.needs)
	in.clip(wanted)
	return err
}

// openPresent is like [input.openLog] for a query whose logs have separate results. If the file has changed, the input
// reads it in the format that it has now. If the file could not be kept open and is gone, the input reads the one that
// has taken its name.
func (in *input) openPresent() error {
	file := in.source.small
	var present *Source
	info, err := file.Handle().Stat()
	switch {
	case errors.Is(err, vfs.ErrGone):
		present, err = openLog(file.Path, in.source.opts)
	case err != nil:
	case info.Unchanged(file.Info):
		return in.openLog()
	default:
		present, err = openChanged(file.File, info.Size, in.source.opts)
	}
	if err != nil {
		return err
	}
	r := in.run
	r.cleanup = slices.Insert(r.cleanup, 0, present.Close)
	in.source = present
	if present.streamed {
		in.resolver = &resolver{ctx: r.ctx}
		in.window = newWindow(in)
		return nil
	}
	in.reportFraming(present.format)
	return in.pinLog(present.log.Log)
}
