package query

import (
	"cmp"
	"context"
	"iter"
	"sync"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/reader"
)

// This file divides the blocks of an input into tasks, and those among goroutines.

// chunks is a sequence of blocks that ends at its first error.
type chunks = iter.Seq2[chunk, error]

// scan emits the rows of tasks. A merge gets each task as one row, because every row that it pulls from an input costs a
// switch of coroutines.
func (in *input) scan(tasks iter.Seq[*task]) stream {
	return func(emit func(*row) error) error {
		var out row
		for t := range tasks {
			var err error
			if in.run.merged {
				out.task = t
				err = cmp.Or(emit(&out), context.Cause(in.ctx))
			} else {
				err = t.emit(&out, emit)
			}
			if err != nil {
				return err
			}
			if t.err != nil {
				return in.readError(t.err)
			}
		}
		return context.Cause(in.ctx)
	}
}

// parallel scans in.byteRanges and the given spans of offsets on all workers, and yields the results in order. done is
// the number of spans of this input that were read before these.
func (in *input) parallel(spans []reader.Span, done int) iter.Seq[*task] {
	r, log := in.run, in.blockLog()
	pieces := func(yield func(reader.Piece) bool) {
		for _, s := range in.byteRanges {
			for blocks := range in.log.PiecesAt(s) {
				if !yield(blocks) {
					return
				}
			}
		}
		for i, s := range spans {
			if err := in.checkRetained(done+i, s); err != nil {
				yield(func(yield func(reader.Lines, error) bool) { yield(reader.Lines{}, err) })
				return
			}
			for blocks := range log.Pieces(in.ctx, s.From, s.To) {
				if !yield(blocks) {
					return
				}
			}
		}
	}
	work := func(ctx context.Context, blocks reader.Piece, t *task) {
		t.reset(in)
		for lines, err := range blocks {
			t.err = cmp.Or(err, context.Cause(ctx))
			if t.err != nil {
				return
			}
			t.add(lines)
			if t.full() {
				return
			}
		}
		if r.sorter != nil {
			r.sorter.dropOutranked(t)
		}
	}
	return inorder.EachN(in.ctx, r.scanWorkers(), pieces, work)
}

// scanWorkers returns the number of workers of a parallel scan.
func (r *run) scanWorkers() int {
	switch {
	case r.JQ != nil && r.bulk:
		return min(r.Workers, r.JQ.maxScanWorkers())
	case r.JQ != nil && !r.matches():
		// They only copy records here, and their buffers count against the jq program's memory limit.
		return min(r.Workers, 2)
	}
	return r.Workers
}

// serial scans blocks one after another, as a merge needs for each of its inputs. It works on its own goroutine, one task
// ahead of its consumer. slots is a semaphore that limits how many inputs do so at once.
func (in *input) serial(blocks func(*reader.Log) chunks, backward bool, slots chan struct{}) iter.Seq[*task] {
	if private.Of(in.log).Remote() != nil && len(in.run.inputs) <= maxReadAhead {
		slots = make(chan struct{}, 1) // A remote log mostly waits, and must not hold up the others meanwhile.
	}
	return func(yield func(*task) bool) {
		ready, stop := make(chan *task), make(chan struct{})
		var worker sync.WaitGroup
		defer worker.Wait()
		defer close(stop)
		worker.Go(func() {
			defer close(ready)
			slots <- struct{}{}
			defer func() { <-slots }()
			in.fillTasks(in.withWarnings(blocks), backward, func(t *task) bool {
				<-slots
				defer func() { slots <- struct{}{} }()
				select {
				case ready <- t:
					return true
				case <-stop:
					return false
				}
			})
		})
		for t := range ready {
			if !yield(t) {
				return
			}
		}
	}
}

const (
	// A task of a serial scan covers minTaskBytes at first, so that a query with a small limit tests few records. The size
	// doubles up to taskBytes, so that a long search rarely changes goroutines.
	minTaskBytes = 1 << 10
	taskBytes    = 2 << 20

	// mergeBytes bounds the memory of a merge. It is about the most text in one task of each input together.
	mergeBytes = 2 << 20
)

// fillTasks scans blocks into two tasks in turn. A task is thus valid until the next one has been yielded.
func (in *input) fillTasks(blocks chunks, backward bool, yield func(*task) bool) {
	t, spare := &task{backward: backward}, &task{backward: backward}
	t.reset(in)
	room := max(minTaskBytes, mergeBytes/max(len(in.run.inputs), 8))
	piece := room
	if !in.run.matches() {
		piece /= 2 // Every line becomes an entry, which takes more memory than a short line.
	}
	size, most := minTaskBytes, taskBytes
	if in.run.Follow {
		most = progressBytes // The server throttles followers by their progress.
	}
	if in.run.merged && in.run.searchesBlocks() && in.byteRanges == nil && private.Of(in.log).Remote() == nil {
		t.undated = new(undated)
		spare.undated = t.undated
	}
	for rest, err := range blocks {
		t.addWarnings(rest.warnings)
		if err != nil {
			t.dateSkipped()
			t.addProgress()
			t.err = err
			break
		}
		for more := true; more; more = rest.Count > 0 {
			c := rest.takeBytes(min(size, piece), backward)
			t.addChunk(c)
			if t.err != nil {
				yield(t)
				return
			}
			if in.run.Follow && !backward && c.Count > 0 {
				t.addLastLine(c)
			}
			if t.scanned < int64(size) && t.size() < room/2 {
				continue
			}
			t.addProgress()
			if !yield(t) {
				return
			}
			t, spare = spare, t
			t.reset(in)
			if len(in.run.inputs) > maxReadAhead && cap(t.data) > 4*room {
				t.data = nil // Otherwise each input would keep the memory of its longest record.
			}
			size = min(2*size, most)
		}
	}
	yield(t)
}

// blocks yields the blocks of the part of the input to read, without their positions. log is a view of the input's log.
func (in *input) blocks(log *reader.Log) chunks {
	return func(yield func(chunk, error) bool) {
		for lines, err := range in.read(log.Blocks, log.BlocksAt) {
			if !yield(chunk{Lines: lines, position: -1}, err) {
				return
			}
		}
	}
}

// withWarnings yields the blocks that open reads from the input's log, each with the notices that arose before it.
func (in *input) withWarnings(open func(*reader.Log) chunks) chunks {
	if in.run.notices.unheard {
		return open(in.blockLog())
	}
	return func(yield func(chunk, error) bool) {
		var pending warnings
		for c, err := range open(private.Of(in.blockLog()).WithNotices(reader.MismatchDefault, func(n *reader.Notice) { pending = append(pending, n) })) {
			c.warnings, pending = pending, nil
			if !yield(c, err) {
				return
			}
		}
		pending.report(in)
	}
}

// warnings holds the notices of a reader that runs ahead of the query. They travel as the error of an entry, so that a
// query does not warn of damage beyond its last result.
type warnings []*reader.Notice

func (w warnings) Error() string { return w[0].Error() }

func (w warnings) report(in *input) {
	for _, n := range w {
		in.notify(n)
	}
}
