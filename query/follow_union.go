package query

import (
	"bytes"
	"context"
	"io"
	"slices"

	"example.com/jlq/reader"
)

// followSources follows a stream or the members of a union. It first reads the stored
// records in the requested order.
func (r *run) followSources(emit func(*row) error) error {
	live := &fanIn{run: r, messages: make(chan message, 8)}
	ends := map[int]map[int]uint64{} // of the partitions of each topic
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
		case in.pipe() || in.source.grows():
			streams = append(streams, in)
		case !in.source.streamed:
			// Leave an unterminated last line to the follower, which waits for its newline.
			if last, ok := in.lastLine(); ok && in.next > 0 && last.Position+int64(len(last.Data)) >= in.fileSize() {
				in.next--
				in.clip(reader.Span{To: in.next})
			}
			// The follower starts now, so that it holds the file if that is rotated soon.
			follower := &input{run: r, source: in.source, member: in.member, path: in.path, id: in.id}
			follower.openViews(in.log)
			live.add(follower.arrivals(follower.log.Follow(r.ctx, in.next)))
		}
	}

	r.inputs = slices.DeleteFunc(r.inputs, (*input).pipe)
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
		for _, in := range streams {
			in.window.started = in.window.started || r.Range.From.Kind == AtEnd
			live.add(in.arrivals(in.sequentialRecords))
		}
		for i, from := range ends {
			live.add(r.topicArrivals(i, from))
		}
		return r.follow(live.all)(emit)
	})(emit)
}

// fanIn combines several sequences in order of arrival.
type fanIn struct {
	run      *run
	messages chan message
	open     int // sequences that have not ended
}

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
		case <-f.run.ctx.Done():
			return false
		}
	}
	f.open++
	f.run.background.Go(func() {
		from(send)
		send(arrival{}, io.EOF)
	})
}

func (f *fanIn) all(yield func(arrival, error) bool) {
	for f.open > 0 {
		select {
		case m := <-f.messages:
			if m.err == io.EOF {
				f.open--
			} else if !yield(m.arrival, m.err) {
				return
			}
		case <-f.run.ctx.Done():
			yield(arrival{}, context.Cause(f.run.ctx))
			return
		}
	}
}
