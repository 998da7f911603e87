package browse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

// snapshot is the state of the logs at one time. It does not change.
type snapshot struct {
	// Snapshot is nil if the field bounds is relative to the end of a stream, and that end has not been read yet.
	*paging.Snapshot

	bounds     query.Range
	boundsText string // bounds as an argument of the -o flag

	members []*member
	// rotated lists the elements of members whose file another program has renamed. Such a file is still shown, before the
	// one that replaced it.
	rotated []*member
	sources []*query.Source // sources[i] reads members[i]
	inputs  map[paging.Log]query.Input
	ends    map[paging.Log]position.Position // a cursor at the end of each log, to detect later that it was truncated or replaced
	copying bool                             // the temporary copy of some stream may still grow
	// decoding is set if one of those growing copies is made from a file of finite size, and so will be completed.
	decoding bool
	cut      bool // records are missing, because a temporary copy ended early or a log was deleted
	// outdated means that a file has changed since it was opened, and the old content is shown until the user presses G.
	outdated bool
	remote   bool         // a log is read over the network
	bytes    func() int64 // returns the total size of the local logs; its first call does I/O
}

// refreshOptions control how the next snapshot of the logs is taken.
type refreshOptions struct {
	count   bool // count the lines of every file, so that offsets are known
	follow  bool // the user has turned following on
	advance bool // the user is at the end of the logs, so files that were rotated away may be closed
	reread  bool // decode a file again if it has changed, or if its temporary copy is incomplete
}

// refresh returns the snapshot that follows old. It opens each log again that was replaced.
func (l *logSet) refresh(ctx context.Context, old *snapshot, q query.Query, opts refreshOptions) (_ *snapshot, err error) {
	s := &snapshot{inputs: map[paging.Log]query.Input{}, ends: map[paging.Log]position.Position{}}
	defer func() {
		if err != nil {
			l.closeReplaced(s, old)
		}
	}()
	if err := l.renewMembers(ctx, s, old, opts); err != nil {
		return nil, err
	}
	s.cut = len(s.members)-len(s.rotated) < len(l.config.Logs)
	for _, m := range s.members {
		if outcome := m.outcome.Load(); outcome != nil {
			s.cut = s.cut || *outcome != nil
		} else if m.copied {
			s.copying, s.decoding = true, s.decoding || !m.endless
		}
		s.sources = append(s.sources, m.source)
	}
	s.bounds, s.boundsText = old.bounds, old.boundsText
	if old.Snapshot == nil || !s.continues(old) {
		s.bounds, s.boundsText = l.config.Query.Range, l.config.Range
	}
	if s.copying && relative(s.bounds) && len(s.members) == 1 {
		return s, nil // the range is not known yet
	}

	q.Range = s.bounds
	q.OptionalOffsets = !opts.count
	s.Snapshot, err = paging.Take(ctx, &q, s.sources...)
	if err != nil {
		return nil, err
	}
	for log, end := range s.End {
		in, err := s.Input(log)
		if err != nil {
			return nil, err
		}
		s.inputs[log] = in
		if len(s.End) == 1 && relative(s.bounds) {
			s.fixBounds(log)
		}
		s.remote = s.remote || !private.Of(in.Log).Location().Can(store.Segments)
		m := s.members[log.Source]
		known, ok := old.ends[log]
		ok = ok && m == old.members[log.Source]
		if ok && s.trimmed(log, old.Start[log]) {
			l.notices.add(fmt.Sprintf("%s: the records before offset %d were trimmed", in.Path, s.Start[log].Offset))
		}
		switch {
		case m.copied, !end.Counted():
		case ok && known.Offset == end.Offset:
			s.ends[log] = known
		default:
			s.ends[log], err = private.Of(in.Log).PositionAt(ctx, end.Offset)
			if err != nil {
				return nil, err
			}
		}
	}
	s.bytes = sync.OnceValue(func() (total int64) {
		for _, in := range s.inputs {
			for _, file := range in.Log.Info().Segments {
				total += file.Bytes
			}
		}
		return total
	})
	return s, nil
}

// trimmed reports whether retention has removed the record at a point.
func (s *snapshot) trimmed(log paging.Log, at paging.Point) bool {
	return at.Offset < min(s.Start[log].Offset, private.Of(s.inputs[log].Log).KnownStart())
}

// relative reports whether r depends on the end of the log.
func relative(r query.Range) bool {
	return r.From.Kind == query.BeforeEnd || r.To.Kind == query.BeforeEnd
}

// fixBounds replaces the bounds that count from the end of the only log, which would move as it grows.
func (s *snapshot) fixBounds(log paging.Log) {
	r, first := &s.bounds, s.inputs[log].ID
	first.Offset = s.Start[log].Offset
	r.From = query.Bound{Kind: query.AtOffset, N: first.Offset}
	s.boundsText = ui.Int(first.Offset) + ":"
	if r.Partition != nil {
		s.boundsText = first.String() + ":"
	}
	if r.To.Kind == query.BeforeEnd {
		r.To = query.Bound{Kind: query.AtOffset, N: s.End[log].Offset}
	}
	if r.To.Kind == query.AtOffset {
		s.boundsText += ui.Int(r.To.N)
	}
}

// continues reports whether the places of old apply to s.
func (s *snapshot) continues(old *snapshot) bool {
	return len(s.members) >= len(old.members) && slices.Equal(s.members[:len(old.members)], old.members)
}

var errStopped = errors.New("canceled; G reads the file again")

// pipeOpen reports whether one of the logs is a pipe that has not been read to its end.
func (s *snapshot) pipeOpen() bool {
	return slices.ContainsFunc(s.members, func(m *member) bool {
		outcome := m.outcome.Load()
		return m.piped && (outcome == nil || *outcome != nil)
	})
}

// stopCopies ends the decoding of files and, if the range waits for them, the reading of pipes.
func (s *snapshot) stopCopies() {
	for _, m := range s.members {
		if m.copied && !m.endless {
			m.stop(errStopped)
		} else if m.copied && s.Snapshot == nil {
			m.stop(errors.New("canceled"))
		}
	}
}

// count returns the extent of the logs with all lines counted.
func (s *snapshot) count(ctx context.Context, q query.Query) (*paging.Snapshot, error) {
	if s.End.Counted() {
		return s.Snapshot, nil
	}
	return paging.Take(ctx, &q, s.sources...)
}
