package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// feed supplies the new records of a following query whose logs come and go, such as those in a
// directory. The query reads the stored records of its source itself, and takes all later ones from
// the feed.
type feed interface {
	// Rotated reports whether path is an older file of a rotated log, which Follow does not read.
	Rotated(path string) bool
	// Follow passes records to emit, from any goroutines, until ctx ends. The map rest has a query for the unread
	// records of each log of the source, by path. Any other log is read with the query in the parameter all.
	Follow(ctx context.Context, rest map[string]Query, all Query, emit func(path string, s *Source, rec *Record) error) error
	// Joined announces that a new log has been given the next value of Record.Source. It is called on
	// the goroutine that delivers results.
	Joined(path string, s *Source)
}

// final reports whether q follows a changing set of logs, and s is an old file among them that another program has
// rotated (renamed). Such a file gets no more records.
func (q *Query) final(s *Source) bool {
	return q.frontEnd.feed != nil && q.frontEnd.feed.Rotated(s.path)
}

// extensible returns a union of the logs of s, to which more logs can be added. Unlike Union, it returns a union even
// for a single log.
func (s *Source) extensible() *Source {
	return &Source{path: "the followed logs", members: slices.Clone(s.sources()), plain: true, streamed: s.streamed}
}

// identifyFiles records the identity of each followed plain file in its input, so that following can continue in that
// file even if another program has rotated it by then. Of a compressed file, it records the size.
func identifyFiles(inputs []*input) error {
	for _, in := range inputs {
		if !in.source.plain || in.pipe() || in.run.final(in.source) {
			continue
		}
		if in.source.format.Compression != "" {
			info, err := in.source.file.Stat()
			if err != nil {
				return err
			}
			in.archiveBytes = info.Size
			continue
		}
		start, err := rotation.StartOf(in.source.files(), in.path)
		// An empty file has no content to identify it, so identify it by the rotated files before it.
		if err == nil && start.Empty {
			var w *rotation.Walker
			if w, err = rotation.Resume(rotation.Without(in.source.files(), in.run.frontEnd.omitFile), in.path, rotation.Position{}, rotation.Options{}); err == nil {
				start, err = w.Position(0)
				err = cmp.Or(err, w.Close())
			}
		}
		if err == nil {
			in.fileStart = &start
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// unreadQueries returns a query for the path of each log that inputs belong to. Each is a copy of the parameter all,
// changed to start after the records that the inputs have read.
func unreadQueries(inputs []*input, all Query) (map[string]Query, error) {
	rest := map[string]Query{}
	for _, in := range inputs {
		q, ok := rest[in.source.path]
		if !ok {
			q = all
		}
		switch {
		case in.fileStart != nil:
			cursor, err := fileCursor{Log: filepath.Base(in.path), File: *in.fileStart, Offset: in.next}.cursor()
			if err != nil {
				return nil, err
			}
			q.Cursor = &cursor
		case in.source.topic != nil:
			if q.Spans == nil {
				q.Spans = map[int]reader.Span{}
			}
			q.Spans[in.id.Partition] = reader.Span{From: in.next, To: unlimited}
		case in.archiveBytes > 0 && in.decoder == nil: // The later logs had enough records for Last.
			q.parent.skippedBytes = in.archiveBytes
		case !in.source.plain || in.source.format.Compression != "":
			q.Range.From = Bound{Kind: AtOffset, N: in.next}
		}
		rest[in.source.path] = q
	}
	return rest, nil
}

// startAfterSkipped makes the range start after the records in the first r.parent.skippedBytes of the compressed file s.
// Counting them has waited until now, because most archives never change and so are never read.
func (r *run) startAfterSkipped(ctx context.Context, s *Source) error {
	if r.parent.skippedBytes == 0 || r.Range.From.Kind != AtStart || s.file == nil {
		return nil
	}
	skipped, err := FromReader(s.path, io.NewSectionReader(s.file, 0, r.parent.skippedBytes), s.opts)
	if err != nil {
		return err
	}
	// Those bytes can end in the middle of the data, if the file was still being written.
	_, err = skipped.Run(ctx, peekQuery(unlimited), func(rec *Record) error {
		r.Range.From = Bound{Kind: AtOffset, N: rec.ID.Offset + 1}
		return nil
	})
	return err
}

// memberQuery returns a query for all records of one of the logs that come and go while r runs. It leaves their
// selection to r.
func (r *run) memberQuery() Query {
	q := Query{OnBad: r.OnBad, Order: r.Order, Positions: r.Positions}
	q.parent = parentOptions{parsedLater: r.parses(), forFeed: true}
	q.frontEnd.omitFile = r.frontEnd.omitFile
	q.Times.Field, q.Times.Format = r.Times.Field, r.Times.Format
	q.Notify = func(e Event) {
		if e.Kind != Scanned && e.Kind != Following {
			r.notices.notify(e)
		}
	}
	return q
}

// fed yields the new records that r.frontEnd.feed supplies when the query follows a changing set of logs, such as a
// directory. It adds each new log to r.source.members. A log is never removed, because results refer to logs by index.
func (r *run) fed(yield func(arrival, error) bool) {
	all := r.memberQuery()
	rest, err := unreadQueries(r.inputs, all)
	if err != nil {
		yield(arrival{}, err)
		return
	}
	type delivery struct {
		Record
		path   string
		source *Source
	}
	deliveries := make(chan delivery, 64)
	r.background.Go(func() {
		defer close(deliveries)
		err = r.frontEnd.feed.Follow(r.ctx, rest, all, func(path string, s *Source, rec *Record) error {
			d := delivery{*rec, path, s}
			d.Data = bytes.Clone(rec.Data)
			select {
			case deliveries <- d:
				return nil
			case <-r.ctx.Done():
				return context.Cause(r.ctx)
			}
		})
	})

	members := map[string]int{}
	for i, s := range r.source.sources() {
		members[s.path] = i
	}
	for d := range deliveries {
		member, ok := members[d.path]
		if !ok {
			member = r.join(d.path, d.source)
			members[d.path] = member
		}
		if d.Origin.Name == cmp.Or(d.ID.Topic, filepath.Base(d.source.path)) {
			d.Origin.Name = "" // Use the union's name for the log, which is its path.
		}
		stored := reader.Record{Offset: d.ID.Offset, Position: d.Position, Data: d.Data}
		if !yield(arrival{Record: topic.Record{Record: stored, ID: d.ID}, member: member, lineOrigin: new(jsonl.Origin(d.Origin))}, nil) {
			return
		}
	}
	yield(arrival{}, err)
}

// join adds the log at path to the union r.source, and returns its index.
func (r *run) join(path string, s *Source) int {
	// This source is never read. It only supplies names.
	member := &Source{path: path, topic: s.topic, log: Input{ID: s.log.ID}, listed: true}
	r.frontEnd.feed.Joined(path, member)
	return r.addMember(member, member.names()[0])
}

// addMember adds a log to the union r.source, and returns its index.
func (r *run) addMember(s *Source, name string) int {
	r.source.members = append(r.source.members, s)
	r.names, r.envelopes = append(r.names, name), append(r.envelopes, nil)
	return len(r.names) - 1
}
