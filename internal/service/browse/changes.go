package browse

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// change is what has happened to an open log, other than growth and trims.
type change uint8

const (
	unchanged change = iota
	rotated          // its path names another file
	replaced         // it has another history
	removed
	copyOutdated // its file differs from the temporary copy
)

// renewMembers sets the members of s to those of old, and opens each log again that needs it.
func (l *logSet) renewMembers(ctx context.Context, s, old *snapshot, opts refreshOptions) error {
	s.members, s.rotated = slices.Clone(old.members), slices.Clone(old.rotated)
	for n, m := range old.members {
		if slices.Contains(old.rotated, m) {
			continue
		}
		c, err := old.changeOf(ctx, n)
		if err != nil {
			return err
		}
		event := func(text string) {
			l.notices.add(fmt.Sprintf("%s %s (%s)", m.path, text, time.Now().In(l.config.Zone).Format(time.TimeOnly)))
		}
		// Of app.log and app.log.1, the second now has the old records itself.
		keep := c == rotated && opts.follow && !slices.ContainsFunc(l.config.Logs, func(path string) bool {
			return path != m.path && (strings.HasPrefix(path, m.path) || strings.HasPrefix(m.path, path))
		})
		outcome := m.outcome.Load()
		switch {
		case keep:
			event("was rotated; the new file follows the old one, with offsets from 0")
		case c == rotated && opts.advance:
			event("was rotated or replaced; this is the new file")
		case c == replaced:
			event("was truncated or replaced; this is its new content")
		case m.frozen && opts.follow:
		case opts.reread && !m.endless && (c == copyOutdated || outcome != nil && errors.Is(*outcome, errStopped)):
		case c == removed && len(s.members) > 1:
			event("was deleted, and is no longer shown")
			s.members = slices.DeleteFunc(s.members, func(other *member) bool { return other == m })
			continue
		case c == removed:
			return fmt.Errorf("%s was deleted", m.path)
		case c != unchanged:
			l.notices.add(m.path + " has changed; this is still the old file, and G shows the new one")
			continue
		default:
			continue
		}
		successor, err := l.openMember(m.path, opts.follow)
		if err != nil {
			return err
		}
		if opts.advance { // open files keep their disk space
			older := func(other *member) bool { return other.path == m.path && slices.Contains(old.rotated, other) }
			s.members, s.rotated = slices.DeleteFunc(s.members, older), slices.DeleteFunc(s.rotated, older)
		}
		if keep {
			s.members, s.rotated = append(s.members, successor), append(s.rotated, m)
		} else {
			s.members[slices.Index(s.members, m)] = successor
		}
	}
	return nil
}

// changeOf examines member n of s.
func (s *snapshot) changeOf(ctx context.Context, n int) (change, error) {
	if m := s.members[n]; m.endless {
		return unchanged, nil
	} else if m.copied {
		now, err := vfs.StampFile(vfs.OS, m.path)
		if c := m.stamp.Compare(now); now != (vfs.Stamp{}) && (c == vfs.Grown || c == vfs.Replaced) {
			return copyOutdated, err
		}
		return unchanged, err
	}
	for log, in := range s.inputs {
		if log.Source != n {
			continue
		}
		if moved, err := private.Of(in.Log).Rotated(); moved || err != nil {
			return rotated, err
		}
		end, counted := s.ends[log]
		if !counted {
			// An unterminated last line ends one byte after the file.
			if files := in.Log.Info().Segments; len(files) > 0 && files[0].Bytes < s.End[log].Position-1 {
				return replaced, nil
			}
			continue
		}
		switch err := private.Of(in.Log).Confirm(ctx, end); {
		case errors.Is(err, segment.ErrReplaced):
			return replaced, nil
		case err == nil, s.sources[n].Topic() != nil: // the topic knows whether the partition still exists
		case errors.Is(err, fs.ErrNotExist) && !errors.As(err, new(*partition.SegmentAwayError)):
			return removed, nil
		default:
			return unchanged, err
		}
	}
	return unchanged, nil
}
