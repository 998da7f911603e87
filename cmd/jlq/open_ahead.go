package main

import (
	"context"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"slices"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

// This file opens the files of a command on several cores, before their turn comes.

// openAhead yields the index of each of paths, in order, with its opened file. It opens only regular files, because
// opening any other LOG can block or take many descriptors, and yields nil for the others. It closes each file that the
// caller does not take.
func (a *app) openAhead(paths []string, f readFlags) iter.Seq2[int, *earlyFile] {
	return func(yield func(int, *earlyFile) bool) {
		if len(paths) == 1 && f.early.isCurrent(paths[0], f) {
			yield(0, f.early)
			return
		}
		files := make([]*earlyFile, len(paths))
		defer func() {
			for _, file := range files {
				file.discard()
			}
		}()
		for i := range inorder.Ahead(store.FileWorkers(), len(paths), func(i int) { files[i] = a.openEarly(paths[i], f) }) {
			if !yield(i, files[i]) {
				return
			}
			files[i].discard()
			files[i] = nil
		}
	}
}

// groupsAhead yields paths in groups of the given size, for a command that opens each group with *f and then queries it.
// If a group is one path, the next files are opened during its query.
func (a *app) groupsAhead(paths []string, size int, f *readFlags) iter.Seq[[]string] {
	if size > 1 || len(paths) < 2 {
		return slices.Chunk(paths, size)
	}
	return func(yield func([]string) bool) {
		// The command completes f while it builds its first query.
		if !yield(paths[:1]) {
			return
		}
		defer func() { f.early = nil }()
		rest := paths[1:]
		for i, file := range a.openAhead(rest, *f) {
			f.early = file
			if !yield(rest[i : i+1]) {
				return
			}
		}
	}
}

// earlyFile is the outcome of opening a regular file before its turn.
type earlyFile struct {
	path         string
	info         fs.FileInfo // the state of the file just before it was opened
	keepPrefixes bool        // as in the readFlags with which it was opened

	log      *query.Source // nil after an error, and once it was taken or discarded
	err      error
	counting *ui.Counting
	messages heldMessages
}

// openEarly returns nil unless path is a regular file. It prints nothing, and is safe for concurrent use.
func (a *app) openEarly(path string, f readFlags) *earlyFile {
	if path == stdinArg || !hasFiles(path) {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file := &earlyFile{path: path, info: info, keepPrefixes: f.keepPrefixes, counting: a.ui.Counting(path)}
	file.messages.Handler = a.logger().Handler()
	file.log, file.err = query.Open(path, f.optionsWith(slog.New(&file.messages), file.counting))
	return file
}

// isCurrent reports whether e, which may be nil, is what opening path with f would return now. A pager can hold up the
// queries before it for long enough that the file is rotated.
func (e *earlyFile) isCurrent(path string, f readFlags) bool {
	if e == nil || e.log == nil || e.path != path || e.keepPrefixes != f.keepPrefixes {
		return false
	}
	now, err := os.Stat(path)
	return err == nil && os.SameFile(now, e.info) && now.Size() == e.info.Size() && now.ModTime().Equal(e.info.ModTime())
}

// take prints the messages that opening the file has caused, and returns the result. The caller must close it.
func (e *earlyFile) take() (*query.Source, error) {
	log := e.log
	e.log = nil
	e.messages.release()
	return log, e.err
}

// discard closes the file, unless it was taken. e may be nil.
func (e *earlyFile) discard() {
	if e != nil && e.log != nil {
		_ = e.log.Close() // No result depends on it.
		e.log = nil
	}
}

// heldMessages is a log handler that keeps its records until release, so that the warnings about files appear in the order
// of those files. It is safe for concurrent use only after release.
type heldMessages struct {
	slog.Handler
	held     []slog.Record
	released bool
}

// Handle implements [slog.Handler].
func (h *heldMessages) Handle(ctx context.Context, r slog.Record) error {
	if h.released {
		return h.Handler.Handle(ctx, r)
	}
	h.held = append(h.held, r.Clone())
	return nil
}

// release passes on the records so far, and from now on each record at once.
func (h *heldMessages) release() {
	h.released = true
	for _, r := range h.held {
		_ = h.Handler.Handle(context.Background(), r) // A slog.Logger ignores the error of its handler too.
	}
	h.held = nil
}
