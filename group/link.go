package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
)

// A group's offsets belong to the target of a symbolic link. When a program such as cronolog changes the link, the
// group therefore seems to be new. Nothing records where the link led before, but the earlier targets have the same
// path as the current one except for its numbers, and their offsets files still name the group.

// linkTarget is a log to which a symbolic link may have led.
type linkTarget struct {
	path     string    // has no extension of a compression format, so the group's files are beside it
	current  string    // where the log is now: path, or its compressed file, or "" if only the offsets file is left
	modified time.Time // zero unless the log is a file, because a commit also modifies a directory
}

func (t linkTarget) compare(other linkTarget) int {
	return cmp.Or(t.modified.Compare(other.modified), rotation.CompareNames(t.path, other.path))
}

// checkEarlierTargets returns an error if the group is new only because a symbolic link has changed, and joining it
// would skip records.
func (g *Group) checkEarlierTargets(ctx context.Context) error {
	path, named, err := g.src.numberedTarget()
	if err != nil || path == "" {
		return err
	}
	if _, err := g.readRegistered(); !errors.Is(err, ErrNotRegistered) {
		return err
	}
	now, others, err := g.src.linkTargets(path, named)
	if err != nil {
		return err
	}
	var unread []string
	for _, t := range slices.Backward(others) {
		known, finished, err := g.progressIn(ctx, t)
		if err != nil {
			return err
		}
		// Either order can put a file before the current one: its name can begin with the day, and a late write can
		// make it the newest file.
		earlier := t.compare(now) < 0 || rotation.CompareNames(t.path, now.path) < 0
		if !finished && t.current != "" && (known || earlier) {
			unread = slices.Insert(unread, 0, t.current)
		}
		if !known {
			continue
		}
		name := g.src.loc.Path()
		reset := fmt.Sprintf("jlq group reset --create %s %s", human.ShellPath(name), g.name)
		switch {
		case len(unread) > 0:
			return fmt.Errorf("%s: the link now leads to %s, but group %s has not finished %s, where it seems to have led before; consume each of those by its own name, or skip them with '%s start'",
				name, now.path, g.name, strings.Join(unread, ", "), reset)
		case g.opts.Start.kind != toStart:
			return fmt.Errorf("%s: the link now leads to %s, and group %s has consumed %s before, so the start of a new group would skip records; remove that start, or choose one with '%s OFFSET'",
				name, now.path, g.name, t.path, reset)
		case t.current == "":
			g.warnOfMissed(name, t.path+" is gone; if the link led there before, its last records may not have been consumed")
		}
		break
	}
	return nil
}

// progressIn reports whether the log t has a group of this name, and whether such a group has nothing to read there.
func (g *Group) progressIn(ctx context.Context, t linkTarget) (known, finished bool, err error) {
	loc := store.Local(g.src.fs, t.path)
	src := source{loc: loc, fs: g.src.fs, paths: offsets.PlainAt(g.src.fs, t.path)}
	if t.current == t.path {
		src, err = newSource(loc)
	}
	other := &Group{name: g.name, opts: g.opts, src: src}
	var file offsets.File
	if err == nil {
		file, err = other.readOffsets()
	}
	if isUnreachable(err) { // This user's consumers cannot have read that log either.
		return false, true, nil
	}
	known = file.Groups[g.name] != nil
	if err != nil || t.current != t.path {
		return known, false, err
	}
	if !known && src.paths.Plain { // Counting the lines of every old file would be slow.
		info, err := loc.FS().Stat(t.path)
		return false, info.Size == 0, err
	}
	lags, err := src.lags(ctx, file, []*Group{other})
	return known, !slices.ContainsFunc(lags[g.name], func(l PartitionLag) bool { return l.Lag > 0 || l.Err != nil }), err
}

// numberedTarget returns the path to which the symbolic links in the source's name lead, or "" unless they supply a path
// element with a number. named has the elements of the source's own name.
func (s *source) numberedTarget() (path string, named []string, err error) {
	if !s.loc.Can(store.Segments) {
		return "", nil, nil
	}
	if path, err = filepath.Abs(vfs.Reach(s.fs, s.loc.Path())); err != nil {
		return "", nil, err
	}
	named = strings.Split(path, string(filepath.Separator))
	varies := func(element string) bool {
		return strings.ContainsAny(element, "0123456789") && !slices.Contains(named, element)
	}
	path, err = filepath.EvalSymlinks(path)
	if err != nil || !slices.ContainsFunc(strings.Split(path, string(filepath.Separator)), varies) {
		return "", nil, nil // Opening the log reports a path that cannot be resolved.
	}
	return path, named, nil
}

// linkTargets describes the current target of a link, and the other logs to which it may have led, oldest first. Their
// paths differ only in numbers, and not in the elements that are in fixed.
func (s *source) linkTargets(target string, fixed []string) (now linkTarget, others []linkTarget, err error) {
	now.path = target
	paths, err := s.pathsLike(target, fixed)
	if err != nil {
		return now, nil, err
	}
	for _, path := range paths {
		info, err := s.fs.Lstat(path)
		if isUnreachable(err) || err == nil && (s.paths.Plain && !info.Mode.IsRegular() || !s.paths.Plain && !info.Mode.IsDir()) {
			continue
		} else if err != nil {
			return now, nil, err
		}
		t := linkTarget{path: logOfFile(path)}
		if !strings.HasSuffix(path, "."+filename.Offsets) {
			t.current = path
			if s.paths.Plain {
				t.modified = info.ModTime
			}
		}
		// The paths are sorted, so the files of one log are adjacent, and the uncompressed one comes first.
		if t.path == now.path {
			now.modified = cmp.Or(now.modified, t.modified)
		} else if n := len(others); n == 0 || others[n-1].path != t.path {
			others = append(others, t)
		} else if others[n-1].current == "" {
			others[n-1] = t
		}
	}
	slices.SortFunc(others, linkTarget.compare)
	return now, others, nil
}

// pathsLike returns the paths that differ from path only in their numbers, with their compressed files and offsets
// files, sorted. The elements that are in fixed must be equal.
func (s *source) pathsLike(path string, fixed []string) (paths []string, err error) {
	parent, base := filepath.Dir(path), filepath.Base(path)
	if parent == path {
		return []string{path}, nil
	}
	dirs, err := s.pathsLike(parent, fixed)
	if err != nil {
		return nil, err
	}
	pattern := regexp.QuoteMeta(strings.ToValidUTF8(base, "\uFFFD"))
	if !slices.Contains(fixed, base) {
		pattern = regexp.MustCompile(`\d+`).ReplaceAllLiteralString(pattern, `\d+`)
	}
	like, err := regexp.Compile("^" + pattern + "$")
	if err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		names, err := s.fs.List(dir)
		if isUnreachable(err) { // A directory can permit access to its entries without listing them.
			names = []string{base}
		} else if err != nil {
			return nil, err
		}
		for _, name := range names {
			if name == base || like.MatchString(logOfFile(name)) {
				paths = append(paths, filepath.Join(dir, name))
			}
		}
	}
	slices.Sort(paths)
	return paths, nil
}

// logOfFile returns the name of the log to which an offsets file or a compressed file belongs, and any other name as it is.
func logOfFile(name string) string {
	return compress.PlainName(strings.TrimSuffix(name, "."+filename.Offsets))
}

func isUnreachable(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR)
}
