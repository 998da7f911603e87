package render

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// neighbors is how many records on each side of a record are copied from a log that has no files.
const neighbors = 1000

// Place returns where an editor finds a record of in.Log as text. If offset is [reader.UnknownOffset],
// the record is at position in a plain file. A compressed segment, or part of a log without files, is
// decoded into a temporary copy. The caller must close the result, which does not depend on the log.
func Place(ctx context.Context, console *ui.Console, in query.Input, offset uint64, position int64) (ui.Place, error) {
	if offset == reader.UnknownOffset {
		return ui.Place{File: in.Log.Path(), Position: position}, nil
	}
	f := newLogFiles(ctx, in)
	file, line := f.find(offset)
	if f.log != nil && !f.anyCompressed && !f.lost {
		if _, err := os.Stat(file); err != nil {
			return ui.Place{}, err
		}
		_, position, _, err := in.Log.View(ctx, reader.ViewOptions{}).Locate(offset)
		if errors.As(err, new(*segment.CorruptError)) || errors.Is(err, jsonl.ErrTooLarge) {
			return ui.Place{File: file, Line: line}, nil // a good reason to open an editor
		}
		return ui.Place{File: file, Position: position}, err
	}

	span := reader.Span{From: offset - min(offset, neighbors), To: offset + neighbors + 1}
	if next := slices.Index(f.files, f.named) + 1; f.anyCompressed && next < len(f.files) {
		span = reader.Span{From: f.named.Base, To: f.files[next].Base}
	} else {
		start, next, err := in.Log.Bounds(ctx)
		if err != nil {
			return ui.Place{}, err
		}
		span = reader.Span{From: max(span.From, start), To: min(span.To, next)}
	}
	dir, err := os.MkdirTemp("", "jlq-")
	if err != nil {
		return ui.Place{}, fmt.Errorf("%s: cannot create a temporary copy: %w", in.Path, err)
	}
	name := fmt.Sprintf("offsets-%d-to-%d%s", span.From, span.To-1, filename.RecordsExt)
	place := ui.Place{File: filepath.Join(dir, name), TempDir: dir}
	place.Position, err = copyRecords(ctx, console, in, span, offset, place.File)
	if err != nil {
		return ui.Place{}, errors.Join(err, place.Close())
	}
	return place, nil
}

// copyRecords writes a span of records to a new file, and returns the position of the one at offset.
// Other records that cannot be read become empty lines, so that the rest keep their line numbers.
func copyRecords(ctx context.Context, console *ui.Console, in query.Input, span reader.Span, offset uint64, path string) (position int64, err error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o400)
	if err != nil {
		return 0, err
	}
	defer func() { err = cmp.Or(err, file.Close()) }()
	log := in.Log.View(ctx, reader.ViewOptions{Notify: console.Warn, Skip: func(d reader.Damage) error {
		if d.Offset <= offset && offset < d.Offset+d.Records {
			return d.Err
		}
		code := notice.RecordsDamaged
		if errors.Is(d.Err, jsonl.ErrTooLarge) {
			code = notice.RecordTooLarge
		}
		console.Warn(notice.New(code, in.Path, fmt.Errorf("%w; left out of the editor's copy", d.Err)))
		return nil
	}})
	w := bufio.NewWriterSize(file, 256<<10)
	next, found := span.From, false
	var size int64
	for rec, err := range log.Range(span.From, span.To) {
		if err != nil {
			return 0, err
		}
		gap := strings.Repeat("\n", int(rec.Offset-next))
		if rec.Offset == offset {
			position, found = size+int64(len(gap)), true
		}
		w.WriteString(gap) // w keeps the first error, and WriteByte returns it
		w.Write(rec.Data)
		if err := w.WriteByte('\n'); err != nil {
			return 0, err
		}
		size += int64(len(gap) + len(rec.Data) + 1)
		next = rec.Offset + 1
	}
	if !found {
		return 0, fmt.Errorf("%s: offset %d is no longer in the log", in.Path, offset)
	}
	return position, w.Flush()
}
