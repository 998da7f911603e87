package discover

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/storage/listed"
	"example.com/jlq/internal/storage/rotation"
)

// Search holds the logs at or beneath the paths that a command was given. It is not safe for concurrent use.
type Search struct {
	// Paths lists each log once. For a rotated log, it lists each of its files, oldest first.
	Paths []string
	// Others lists the files that were left out without a warning, because they do not seem to be logs.
	Others []string
	// Copies lists the files that were left out because one of Paths has their records.
	Copies []string
	// Incomplete is set if something that may be a log was left out. That causes a warning.
	Incomplete bool

	roots   []root
	logs    []*Log          // the logs that the last listing found
	rotated map[string]bool // whether each of Paths is an older file of a log that still has a current file
	notify  func(*notice.Notice)
	inSet   map[string]bool // whether each of Paths is one of the files of a rotated log
	follow  bool

	warned, warnedBefore map[string]bool // the warnings of this listing and of the previous one, so that none is repeated

	short error // the shortage that made the last listing of a follower incomplete, or nil
}

// root is one of the paths of a search.
type root struct {
	path string
	real string // path made absolute, with symbolic links resolved
	tree *Tree  // the logs beneath path; nil if path is itself taken as a log
}

// NewSearch finds the logs beneath each of paths that is a directory, and takes any other path for
// a log. It tells notify, once, about each possible log that it leaves out. input is how the files
// will be read. follow means that an unfinished first line can wait for [Search.Follow]. output and exclusion, which may be
// nil, apply to the contents of every directory. files keeps the plain files open for a query. It may be nil, and must be
// nil if follow is set.
func NewSearch(paths []string, input frame.Kind, follow bool, files *listed.Files, output *Output, exclusion *Exclusion, notify func(*notice.Notice)) (*Search, error) {
	s := &Search{notify: notify, follow: follow, inSet: map[string]bool{}, rotated: map[string]bool{}}
	if err := s.begin(paths, Options{datasets: true, input: input, once: !follow, files: files, output: output, exclusion: exclusion}); err != nil {
		return nil, err
	}
	var found []string // the paths of the files that were found, which unlike the given ones may be reordered
	var slots []int
	for _, log := range s.logs {
		s.Copies = append(s.Copies, log.Copies...)
		if log.Whole {
			s.Paths = append(s.Paths, log.Path)
		}
		for _, f := range log.Files {
			if !f.isArchivedCopy(files.FS()) {
				found, slots = append(found, f.Path), append(slots, len(s.Paths))
				s.Paths = append(s.Paths, f.Path)
				if len(log.Files) > 1 || f.Path != log.Path {
					s.inSet[f.Path] = true
					s.rotated[f.Path] = f.Path != log.Path && log.current() != nil
				}
			} else {
				s.Copies = append(s.Copies, f.Path)
			}
		}
	}
	rotation.Order(files.FS(), found)
	for n, i := range slots {
		s.Paths[i] = found[n]
	}
	return s, nil
}

// Again is like [NewSearch] for a reader that has a place in each file, and so needs neither their order nor their copies
// left out. It opens no file for which known returns true. It repeats no warning of s, the previous result, which may be
// nil. Only the exported fields of the result are valid.
func (s *Search) Again(paths []string, input frame.Kind, output *Output, exclusion *Exclusion, known func(path string) bool, notify func(*notice.Notice)) (*Search, error) {
	next := &Search{notify: notify, follow: true}
	if s != nil {
		next.warned = s.warned
	}
	err := next.begin(paths, Options{datasets: true, input: input, once: true, output: output, exclusion: exclusion, known: known})
	for _, log := range next.logs {
		if log.Whole {
			next.Paths = append(next.Paths, log.Path)
		}
		for _, f := range log.Files {
			next.Paths = append(next.Paths, f.Path)
		}
	}
	return next, err
}

// KeepOthersSince removes the files that were created before t, which may be zero, from s.Others.
func (s *Search) KeepOthersSince(t time.Time) {
	s.Others = slices.DeleteFunc(s.Others, func(path string) bool {
		info, err := vfs.OS.Stat(path)
		return err != nil || time.Unix(0, cmp.Or(vfs.BirthTime(vfs.OS, path, info.Ino), info.ModTime.UnixNano())).Before(t)
	})
}

// begin lists the logs at or beneath paths.
func (s *Search) begin(paths []string, opts Options) (err error) {
	for _, path := range paths {
		s.roots = append(s.roots, root{path, realPath(path), treeAt(path, opts)})
	}
	s.logs, err = s.list()
	return err
}

// treeAt returns nil unless path is a readable directory that is not a log.
func treeAt(path string, opts Options) *Tree {
	tree := NewTree(path+string(filepath.Separator), opts) // with the separator, path may be a link
	if path == "" || !tree.IsFolder(".") {
		return nil
	}
	return tree
}

// IsFolder reports whether a search would look for logs beneath path.
func IsFolder(path string) bool { return treeAt(path, Options{}) != nil }

// Rotated reports whether one of Paths is an older file of a log that has a current one.
func (s *Search) Rotated(path string) bool { return s.rotated[path] }

// InSet reports whether one of Paths is a rotated file, or has any.
func (s *Search) InSet(path string) bool { return s.inSet[path] }

// current returns the file at the path of a log, or nil.
func (l *Log) current() *File {
	if n := len(l.Files); n > 0 && l.Files[n-1].Path == l.Path {
		return l.Files[n-1]
	}
	return nil
}

// isArchivedCopy reports whether f has only records of the plain file beside it, as after 'gzip -k'.
func (f *File) isArchivedCopy(fsys vfs.FS) bool {
	plain := compress.PlainName(f.Path)
	if plain == f.Path {
		return false
	}
	if info, err := os.Lstat(plain); err != nil || !info.Mode().IsRegular() {
		return false
	}
	copied, err := rotation.IsCopy(fsys, f.Path, plain)
	return err == nil && copied // the read reports the error
}

// realPath returns path itself if it cannot be resolved, as with a URL.
func realPath(path string) string {
	real, err := filepath.Abs(path)
	if err == nil {
		real, err = filepath.EvalSymlinks(real)
	}
	if err != nil {
		return path
	}
	return real
}

// list returns the logs as they are now.
func (s *Search) list() (logs []*Log, _ error) {
	s.Others, s.short = nil, nil
	s.warnedBefore, s.warned = s.warned, map[string]bool{}
	taken := map[string]bool{} // real paths
	var links []string
	for _, r := range s.roots {
		if r.tree == nil {
			if !taken[r.real] {
				logs = append(logs, &Log{Path: r.path, Whole: true})
			}
			taken[r.real] = true
			continue
		}
		found, err := r.tree.List()
		if errors.Is(err, fs.ErrNotExist) {
			continue // it may be created again
		} else if err != nil {
			return nil, err
		}
		for _, path := range slices.Sorted(maps.Keys(found.Unreadable)) {
			s.leaveOut(unreadableCode(found.Unreadable[path]), path, found.Unreadable[path])
		}
		if found.Beyond != "" {
			s.leaveOut(notice.InputIncomplete, found.Beyond, fmt.Errorf("the search ends after %d levels or %d directories; name this and any further ones as arguments", maxDepth, maxFolders))
		}
		links = append(links, found.Links...)
		slices.SortFunc(found.Logs, func(a, b *Log) int {
			if order := rotation.CompareNames(a.Name, b.Name); order != 0 {
				return order
			}
			return strings.Compare(a.Name, b.Name) // The names differ only in leading zeros.
		})
		for _, log := range found.Logs {
			repeated := func(path string) bool {
				if len(s.roots) == 1 {
					return false
				}
				real := filepath.Join(r.real, filepath.Dir(log.Name), filepath.Base(path))
				was := taken[real]
				taken[real] = true
				return was
			}
			repeatedFile := func(f *File) bool { return repeated(f.Path) }
			log.Files = slices.DeleteFunc(log.Files, repeatedFile)
			log.Others = slices.DeleteFunc(log.Others, func(f *File) bool { return s.names(f) || repeatedFile(f) })
			s.reportOthers(log)
			if log.Whole && !repeated(log.Path) || log.HasRecords() || len(log.Files) > 0 && LogName(log.Name) {
				logs = append(logs, log)
			}
		}
	}
	for _, link := range links {
		if s.hidesLogs(link) {
			s.leaveOut(notice.FileOmitted, link, errors.New("it is a symbolic link; name it as an argument to read it"))
		}
	}
	return logs, s.short
}

// names reports whether a file is itself one of the paths of the search.
func (s *Search) names(f *File) bool {
	return slices.ContainsFunc(s.roots, func(r root) bool {
		return filepath.Base(r.real) == filepath.Base(f.Path) && r.real == realPath(f.Path)
	})
}

// hidesLogs reports whether a link may lead to logs that the search does not reach.
func (s *Search) hidesLogs(link string) bool {
	if info, err := os.Stat(link); err != nil || !info.IsDir() && !LogName(compress.PlainName(link)) {
		return false
	}
	const separator = string(filepath.Separator)
	target := realPath(link) + separator
	return !slices.ContainsFunc(s.roots, func(r root) bool { return strings.HasPrefix(target, r.real+separator) })
}

// reportOthers accounts for the files of a log that are not read.
func (s *Search) reportOthers(log *Log) {
	for _, doubt := range log.Doubts {
		s.warn(doubt)
	}
	for _, f := range log.Others {
		dataName := foreign.LinesName(compress.PlainName(strings.ToLower(log.Name))) || jsonName(f.Path) && f.Format.Compression != ""
		expected := log.HasRecords() || f.plausible || dataName
		_, unreadable := errors.AsType[*fs.PathError](f.Err)
		switch {
		case unreadable, expected && f.Err != nil:
			s.leaveOut(f.OmissionCode(), f.Path, f.Err)
		case expected && !(f.unfinished && s.follow):
			s.leaveOut(notice.FileOmitted, f.Path, errors.New("it does not start like a JSON log, or seems to hold credentials; name it as an argument to read it"))
		default:
			s.Others = append(s.Others, f.Path)
		}
	}
}

// OmissionCode returns the code of the notice that f, one of Log.Others, is not read. That is a gap if f cannot be
// opened or is a damaged archive, but not if it is of another kind, or is still being compressed.
func (f *File) OmissionCode() notice.Code {
	if _, ok := errors.AsType[*fs.PathError](f.Err); ok {
		return unreadableCode(f.Err)
	}
	plain := compress.PlainName(f.Path)
	if errors.Is(f.Err, frame.ErrMalformed) && plain != f.Path && !exists(plain) {
		return notice.InputIncomplete
	}
	return notice.FileOmitted
}

// unreadableCode returns the code of the notice that a listed path cannot be read because of err.
func unreadableCode(err error) notice.Code {
	if errors.Is(err, fs.ErrNotExist) { // A rotation has renamed or deleted it since.
		return notice.FileOmitted
	}
	return notice.InputIncomplete
}

func (s *Search) leaveOut(code notice.Code, path string, cause error) {
	if s.follow && vfs.Shortage(cause) {
		s.short = cause
		return
	}
	if e, ok := errors.AsType[*fs.PathError](cause); ok {
		cause = e.Err
	}
	s.Incomplete = true
	s.warn(notice.Newf(code, path, "left out: %w", cause))
}

func (s *Search) warn(n *notice.Notice) {
	if !s.warned[n.Error()] && !s.warnedBefore[n.Error()] {
		s.notify(n)
	}
	s.warned[n.Error()] = true
}
