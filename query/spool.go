package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/reader"
)

// Spool returns a source with the same records that allows random access and repeated
// queries. It decodes each stream into a file in [os.TempDir] and borrows the other logs
// of s. The caller must close the result, which removes those files. notify is as in
// [Query] and may be nil.
func (s *Source) Spool(ctx context.Context, notify func(Event)) (*Source, error) {
	return s.spool(ctx, &Query{Notify: notify, OnBad: Report})
}

// spool implements [Source.Spool] for the query q. If q.OnBad is Skip, a stream that cannot be decoded to its end gives
// a warning instead of an error.
func (s *Source) spool(ctx context.Context, q *Query) (_ *Source, err error) {
	var cleanup closers
	defer func() {
		if err != nil {
			err = errors.Join(err, cleanup.Close())
		}
	}()
	sources := slices.Clone(s.sources())
	for i, from := range sources {
		if !from.streamed {
			continue
		}
		file, err := newSpoolFile(from)
		if err != nil {
			return nil, err
		}
		cleanup = append(cleanup, file.Close)
		err = file.fill(ctx, &Query{Notify: q.Notify, parent: parentOptions{spoolsFor: q}})
		if q.OnBad == Skip && errors.Is(err, ErrMalformed) {
			if q.Notify != nil {
				q.Notify(warning(notice.New(notice.InputIncomplete, from.path, skippedRest(err))))
			}
		} else if err != nil {
			return nil, err
		}
		sources[i] = file.Source()
		sources[i].searched = q.Grep != nil
	}
	spooled := Union(sources...)
	spooled.owned = &cleanup
	return spooled, nil
}

// spoolFile is the decoded copy of one stream, in a directory that only its owner can read.
// It can be queried while it is filled.
type spoolFile struct {
	from    *Source
	file    *os.File // the copy; open only while it is filled, because a union can have more copies than the limit on open files
	origins *originFile
	log     *reader.Log
	closers

	wrote func(bytes int) error // if not nil, receives the number of bytes after each write to the temporary files

	mu          sync.Mutex // guards the fields below, because a timer also flushes
	lines       []byte     // the lines that are not written yet
	position    int64      // the position in the copy at which lines will be written
	originBytes int64      // the size of the file of origins when wrote was last called
	next        uint64     // the offset of the record that follows lines
	err         error      // the first error from a write or from wrote
}

// NewSpool returns an empty copy of the stream s. The caller must close it.
func (s *privateSource) NewSpool() (*spoolFile, error) { return newSpoolFile((*Source)(s)) }

func newSpoolFile(from *Source) (*spoolFile, error) {
	dir, err := os.MkdirTemp("", "jlq-")
	if err != nil {
		return nil, fmt.Errorf("%s: cannot create a temporary copy: %w", from.path, err)
	}
	f := &spoolFile{from: from, origins: &originFile{dir: dir}}
	f.closers = closers{func() error { return os.RemoveAll(dir) }, f.origins.close}
	name := filepath.Base(from.path) + filename.RecordsExt
	if !filepath.IsLocal(name) { // On Windows, a name such as NUL.jsonl is a device.
		name = "_" + name
	}
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	opts := &reader.Options{MaxRecordBytes: from.opts.MaxRecordBytes, Logger: from.opts.Logger, WholeLines: true}
	private.Of(opts).SetName(from.path)
	private.Of(opts).SetOrigins(f.origins.at)
	f.log, err = reader.Open(path, opts)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	f.closers = append(f.closers, f.log.Close)
	return f, nil
}

// Source returns a source that reads the copy as it grows. f must stay open while the source is used. While Fill runs,
// a query must be limited to the records that exist when it starts, as a query for one page is. Later records may lack
// their [Origin].
func (f *spoolFile) Source() *Source {
	return &Source{path: f.from.path, plain: true, listed: f.from.listed, opts: f.from.opts, origins: f.origins, log: Input{Log: f.log, ID: f.from.log.ID}}
}

// Piped reports whether the stream comes from a pipe. Fill may then wait for another program even if its parameter follow
// is false.
func (f *spoolFile) Piped() bool { return f.from.pipe() }

// Grows reports whether the stream is an uncompressed file, which Fill can follow as it grows.
func (f *spoolFile) Grows() bool { return f.from.grows() }

// Fill copies the stream to the temporary file, for an interactive viewer. If follow is set and the stream can grow, it
// keeps copying new records. An oversized record is reported to notify, and is replaced by a blank line if another record
// follows. The function wrote receives the size of each write, on any goroutine, and an error from it ends the copy.
func (f *spoolFile) Fill(ctx context.Context, follow bool, notify func(Event), wrote func(bytes int) error) error {
	f.wrote = wrote
	err := f.fill(ctx, &Query{Follow: follow && f.Grows(), Notify: notify, parent: parentOptions{parsedLater: true}})
	if errors.Is(err, ErrSkipped) { // The copy is complete, and notify has received the skipped records.
		return nil
	}
	return err
}

// spoolDelay is the longest that a record of a stream stays buffered before it is written to the stream's temporary copy.
const spoolDelay = 20 * time.Millisecond

// fill runs q on the stream, and writes the results and their origins to the temporary files.
func (f *spoolFile) fill(ctx context.Context, q *Query) (err error) {
	f.file, err = os.OpenFile(f.log.Path(), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(spoolDelay, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if err := f.flush(); err != nil {
			cancel(err)
		}
	})
	defer timer.Stop()
	name := f.from.names()[0]
	_, err = f.from.Run(ctx, q, func(rec *Record) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if len(f.lines) == 0 {
			timer.Reset(spoolDelay)
		}
		for f.next++; f.next <= rec.ID.Offset; f.next++ {
			f.lines = append(f.lines, '\n') // A blank line replaces each skipped record, so that later ones keep their offsets.
		}
		if rec.Origin.Name == name {
			// Do not store the log's default name, because a union of several logs may later use this log's path as its
			// name instead.
			rec.Origin.Name = ""
		}
		if rec.Origin != (Origin{}) {
			if err := f.origins.add(f.position+int64(len(f.lines)), rec.Origin); err != nil {
				return err
			}
		}
		f.lines = appendLine(f.lines, rec)
		if len(f.lines) < chunkBytes {
			return nil
		}
		return f.flush()
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	// A failed write takes precedence over err. The caller may ignore an ErrMalformed, and would then use an incomplete copy.
	return cmp.Or(f.flush(), f.file.Close(), err)
}

// flush writes the buffered lines to the copy. It writes the [Origin] of each first, because a concurrent query looks up
// the origin of every line that it sees. The caller holds f.mu.
func (f *spoolFile) flush() error {
	if f.err != nil || len(f.lines) == 0 {
		return f.err
	}
	f.err = f.origins.flush()
	if f.err == nil {
		_, f.err = f.file.Write(f.lines)
	}
	if f.err == nil && f.wrote != nil {
		f.err = f.wrote(len(f.lines) + int(f.origins.page.to-f.originBytes))
		f.originBytes = f.origins.page.to
	}
	f.position += int64(len(f.lines))
	f.lines = f.lines[:0]
	if cap(f.lines) > 4*chunkBytes {
		f.lines = nil // Release a buffer that has grown for a large record.
	}
	return f.err
}
