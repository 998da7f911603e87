package browse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

// snapshot is the state of the logs at one time. It does not change.
type snapshot struct {
	*paging.Snapshot // nil until the first refresh

	members []*member
	sources []*query.Source // of each member
	inputs  map[paging.Log]query.Input
	ends    map[paging.Log]position.Position // show later whether a log still has this history
	copying bool                             // a temporary copy may still grow
	remote  bool                             // a log is read over the network
	bytes   func() int64                     // the size of the local logs; its first call does I/O
}

type refreshOptions struct {
	count   bool // count the lines of every file
	follow  bool // temporary copies must follow their files
	advance bool // leave a rotated file for its successor
}

// refresh returns the snapshot that follows old. It opens each log again that was replaced.
func (l *logSet) refresh(ctx context.Context, old *snapshot, q query.Query, opts refreshOptions) (_ *snapshot, err error) {
	s := &snapshot{members: slices.Clone(old.members), inputs: map[paging.Log]query.Input{}, ends: map[paging.Log]position.Position{}}
	defer func() {
		if err != nil {
			l.closeReplaced(s, old)
		}
	}()
	for n, m := range old.members {
		change, err := l.changeOf(ctx, old, n, opts.advance)
		if err != nil {
			return nil, err
		}
		if change != "" || m.frozen && opts.follow {
			if m, err = l.openMember(m.path, opts.follow); err != nil {
				return nil, err
			}
			s.members[n], opts.count = m, false
		}
		if change != "" {
			l.notices.add(fmt.Sprintf("%s %s (%s)", m.path, change, time.Now().In(l.config.Zone).Format(time.TimeOnly)))
		}
		s.copying = s.copying || m.copied && !m.complete.Load()
		s.sources = append(s.sources, m.source())
	}

	q.OptionalOffsets = !opts.count && q.Range == (query.Range{}) && q.Latest == "" && q.Related == ""
	if s.Snapshot, err = paging.Take(ctx, &q, s.sources...); err != nil {
		return nil, err
	}
	for log, end := range s.End {
		in, err := s.Input(log)
		if err != nil {
			return nil, err
		}
		s.inputs[log] = in
		s.remote = s.remote || !private.Of(in.Log).Location().Can(store.Segments)
		m := s.members[log.Source]
		known, ok := old.ends[log]
		ok = ok && m == old.members[log.Source]
		if ok && s.Start[log] != old.Start[log] && s.Start[log].Offset == private.Of(in.Log).KnownStart() {
			l.notices.add(fmt.Sprintf("%s: the records before offset %d were trimmed", in.Path, s.Start[log].Offset))
		}
		switch {
		case m.copied, !end.Counted():
		case ok && known.Offset == end.Offset:
			s.ends[log] = known
		default:
			if s.ends[log], err = private.Of(in.Log).PositionAt(ctx, end.Offset); err != nil {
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

// changeOf describes why member n of s must be opened again, or returns "".
func (l *logSet) changeOf(ctx context.Context, s *snapshot, n int, advance bool) (string, error) {
	const replaced = "was truncated or replaced; this is its new content"
	for log, in := range s.inputs {
		if log.Source != n {
			continue
		}
		switch rotated, err := private.Of(in.Log).Rotated(); {
		case err != nil:
			return "", err
		case rotated && advance:
			return "was rotated or replaced; this is the new file, without the earlier records", nil
		case rotated:
			l.notices.add(in.Path + " was rotated or replaced; this is still the old file, and G shows the new one")
		}
		if end, ok := s.ends[log]; ok {
			if err := private.Of(in.Log).Confirm(ctx, end); errors.Is(err, segment.ErrReplaced) {
				return replaced, nil
			} else if err != nil {
				return "", err
			}
		} else if end := s.End[log]; !end.Counted() {
			// An unterminated last line ends one byte after the file.
			if files := in.Log.Info().Segments; len(files) > 0 && files[0].Bytes < end.Position-1 {
				return replaced, nil
			}
		}
	}
	return "", nil
}

// count returns the extent of the logs with all lines counted.
func (s *snapshot) count(ctx context.Context, q query.Query) (*paging.Snapshot, error) {
	if s.End.Counted() {
		return s.Snapshot, nil
	}
	return paging.Take(ctx, &q, s.sources...)
}
