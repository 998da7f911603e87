package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf8"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// Reasons for which [ImportRecords] rejects a source.
var (
	ErrSourceIndex = errors.New("the index does not match the records")
	ErrNotUTF8     = errors.New("invalid UTF-8 cannot be stored in a JSON string")
	ErrBlankLine   = errors.New("a blank line cannot be stored, and without it the later records would get lower offsets")
)

// ImportOptions configure [ImportRecords].
type ImportOptions struct {
	Log  partition.Options // the options of the log that receives the records
	Wrap bool              // store each record as a JSON string

	// Progress, if set, is called at the start of each pass over the source. The function that it returns receives
	// the progress of that pass in bytes.
	Progress func(pass string) func(done, total int64)
}

// Imported counts the records in the destination of an import.
type Imported struct{ Existing, Stored, Dropped uint64 }

// ImportRecords copies a two-file partition (x.records and x.index) to the log at
// to, preserving offsets. It validates the whole source before it opens the log.
// The log must be new or hold a prefix of the source, so an interrupted import
// can be resumed. The result is nil if the log was not opened.
func ImportRecords(ctx context.Context, from string, to store.Location, opts ImportOptions) (*Imported, error) {
	f, info, err := vfs.OpenRegular(vfs.OS, from)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if opts.Wrap {
		opts.Log.Validate = partition.Strict
	}
	if opts.Progress == nil {
		opts.Progress = func(string) func(_, _ int64) { return func(_, _ int64) {} }
	}
	// Validating a large source takes long, so an unusable key is reported first.
	if err := merkle.CheckSigner(to.FS(), to.Path(), opts.Log.SigningKey); errors.Is(err, merkle.ErrNoKey) || errors.Is(err, merkle.ErrWrongKey) {
		return nil, err
	}
	src := &source{opts, from, f, info.Size}
	lock := strings.TrimSuffix(from, filename.LegacyRecordsExt) + filename.LockExt
	if _, err := os.Lstat(lock); err == nil {
		notice(&opts.Log, "%s exists: a writer is running or has crashed; records that it adds later are not imported", lock)
	}
	if err := src.checkIndex(ctx); err != nil {
		return nil, err
	}

	var total, invalid, blank uint64
	var first error
	tail, err := src.scan(ctx, "check", func(items []item) error {
		for i := range items {
			if items[i].blank {
				blank++
				continue
			}
			if blank > 0 { // A group whose offset is imported later would skip records.
				return fmt.Errorf("%s: record %d: %w; nothing was imported", from, total, ErrBlankLine)
			}
			if err := opts.Log.Validate.Check(items[i].data, opts.Log.MaxRecordBytes); err != nil {
				invalid++
				if first == nil {
					first = fmt.Errorf("%s: record %d: %w", from, total, err)
				}
			}
			total++
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case first != nil:
		return nil, fmt.Errorf("%w; nothing was imported (%d of %s invalid)", first, invalid, human.Count(total, "record"))
	case tail > 0:
		notice(&opts.Log, "%s: skipped the last %s, an incomplete line; a writer may have crashed", from, human.Count(tail, "byte"))
	}

	d := NewDestination(to, Options{Log: opts.Log})
	logs, err := d.Partitions()
	if err != nil {
		return nil, err
	}
	p := logs[0]
	start, next := p.Bounds()
	existing := p.Reader(start)
	a := Appender{To: d, Routing: Routing{Expect: &next}}
	var matched uint64
	_, err = src.scan(ctx, "import", func(items []item) error {
		items = withoutBlank(items)
		for ; len(items) > 0 && matched < next; items, matched = items[1:], matched+1 {
			if matched < start {
				continue // trimmed since an earlier import
			}
			rec, err := existing.Next()
			if err != nil {
				return err
			}
			if !bytes.Equal(rec.Data, items[0].data) {
				return fmt.Errorf("%s: record %d differs from %s; import into a new log, or the one used by an earlier import of this file", to, matched, from)
			}
		}
		return a.store(from, items)
	})
	if err == nil && matched < next {
		err = fmt.Errorf("%s has %d records, but %s has only %d; import into a new log", to, next, from, matched)
	}
	if a.Result.Unknown {
		err = fmt.Errorf("%w; more records may have been stored; run the import again to resume", err)
	}
	if closeErr := d.Close(); err == nil {
		err = closeErr
	}
	return &Imported{Existing: next, Stored: a.Result.Stored, Dropped: p.Stats().Retention.Records}, err
}

// source is a records file, up to the size that it had when it was opened.
type source struct {
	ImportOptions
	path string
	file io.ReaderAt
	size int64
}

// checkIndex rejects an index that contradicts the records, because either could
// be the damaged one. A short index or a partial entry is normal after a crash.
func (s *source) checkIndex(ctx context.Context) error {
	name := index.Path(s.path)
	report, problems, err := index.CheckFile(ctx, s.path, name, &index.Options{MaxProblems: 2, Progress: s.Progress("check " + name)})
	if errors.Is(err, fs.ErrNotExist) {
		notice(&s.Log, "%s does not exist; importing every line", name)
		return nil
	}
	if err != nil {
		return err
	}
	for _, problem := range problems {
		if problem.Kind != index.Partial {
			return fmt.Errorf("%s: %w: %v; nothing was imported", name, ErrSourceIndex, problem)
		}
		notice(&s.Log, "%s: %v", name, problem)
	}
	if report.Behind > 0 {
		notice(&s.Log, "%s ends at offset %d; also importing %s after it", name, report.Records, human.Count(report.Behind, "complete line"))
	}
	return nil
}

// scan passes the complete lines to each, in the form in which they are stored.
// It returns the number of bytes after the last newline.
func (s *source) scan(ctx context.Context, pass string, each func([]item) error) (tail int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	progress := s.Progress(pass + " " + s.path)
	lines := newScanner(ctx, io.NewSectionReader(s.file, 0, s.size), jsonl.Splitter{KeepBOM: true}, s.Log.MaxRecordBytes)
	lines.fullBatches = true
	if !s.Wrap { // with Wrap, a blank line is stored as a string like any other
		lines.blank = blankUnder(s.Log.Validate)
	}
	for done := int64(0); ; progress(done, s.size) {
		items, err := lines.next(ctx)
		if err == io.EOF {
			return s.size - done, nil
		}
		if err != nil {
			return 0, fmt.Errorf("%s: at byte %d: %w", s.path, done, err)
		}
		if last := items[len(items)-1]; last.err == nil && len(last.data) <= lines.limit && !bytes.HasSuffix(last.raw, newline) {
			items = items[:len(items)-1]
		}
		for i := range items {
			it := &items[i]
			switch {
			case it.err != nil || !s.Wrap:
			case utf8.Valid(it.data):
				it.data, it.err = codec.Marshal(string(it.data))
			default:
				it.err = ErrNotUTF8
			}
			if it.err != nil {
				return 0, fmt.Errorf("%s: record %d: %w", s.path, it.line-1, it.err)
			}
			done += int64(len(it.raw))
		}
		if err := each(items); err != nil {
			return 0, err
		}
	}
}
