package browse

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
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
		// In a numbered set, the next name takes over the records of a rotated file.
		numbered := slices.ContainsFunc(l.config.Logs, func(path string) bool { return isNumbered(path, m.path) || isNumbered(m.path, path) })
		keep := c == rotated && opts.follow && !numbered && !l.config.Query.Range.HasOffset()
		outcome := m.outcome.Load()
		event := ""
		switch {
		case keep:
			event = "was rotated; the new file follows the old one, with offsets from 0"
		case opts.advance && (c == rotated || c == copyOutdated && opts.follow && numbered):
			event = "was rotated or replaced; this is the new file"
		case c == replaced:
			event = "was truncated or replaced; this is its new content"
		case m.frozen && opts.follow, opts.reread && (c == copyOutdated || outcome != nil && errors.Is(*outcome, errStopped)):
			// The user has asked for a new copy, so it needs no notice.
		case c == removed && len(s.members) > 1:
			l.notices.add(m.path + " was deleted, and is no longer shown")
			s.members = slices.DeleteFunc(s.members, func(other *member) bool { return other == m })
			continue
		case c == removed:
			return fmt.Errorf("%s was deleted", m.path)
		case c != unchanged:
			s.outdated = true
			l.notices.add(m.path + " has changed; this is still the old file, and G shows the new one")
			continue
		default:
			continue
		}
		successor, err := l.openMember(m.path, opts.follow)
		if err != nil {
			return err
		}
		older := func(other *member) bool { return other.path == m.path && slices.Contains(old.rotated, other) }
		if opts.advance && event != "" && slices.ContainsFunc(s.rotated, older) { // open files keep their disk space
			s.members, s.rotated = slices.DeleteFunc(s.members, older), slices.DeleteFunc(s.rotated, older)
			event += "; the files of earlier rotations are no longer shown"
		}
		if keep {
			s.members, s.rotated = append(s.members, successor), append(s.rotated, m)
		} else {
			s.members[slices.Index(s.members, m)] = successor
		}
		if event != "" {
			l.notices.add(fmt.Sprintf("%s %s (%s)", m.path, event, time.Now().In(l.config.Zone).Format(time.TimeOnly)))
		}
	}
	return nil
}

// isNumbered reports whether path is like app.log.1 or app.log.2.gz, for the base app.log.
func isNumbered(path, base string) bool {
	rest, ok := strings.CutPrefix(path, base+".")
	number, _, _ := strings.Cut(rest, ".")
	_, err := strconv.ParseUint(number, 10, 10) // a larger number is a date
	return ok && err == nil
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
	t := s.members[n].source.Topic()
	if t != nil && t.Refresh() != nil {
		return replaced, nil // opening it again reports any other cause
	}
	for log, in := range s.inputs {
		if log.Source != n || t != nil && slices.Contains(t.Meta().Deleted, log.Partition) {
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
		case err == nil:
		case t == nil && errors.Is(err, fs.ErrNotExist) && !errors.As(err, new(*partition.SegmentAwayError)):
			return removed, nil
		default:
			return unchanged, err
		}
	}
	return unchanged, nil
}
