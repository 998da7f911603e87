package render

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"example.com/jlq/internal/base/spool"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/query"
)

// The heading of a table comes first, but needs the keys of all records. A Printer has two ways to learn them. It can
// survey the records in a first read, or hold the rows until the last record has been read. A new key adds a column at
// the right, so a held row only lacks some empty cells at its end.

// SurveyColumns runs q to give the table a column for each key of its results. It prints and reports nothing, and fails
// only if ctx ends: the run that prints the records meets any other problem again, after the rows that precede it.
// The layout's ColumnsAreKeys must be true.
func (p *Printer) SurveyColumns(ctx context.Context, s *query.Source, q query.Query) error {
	p.Layout.GrowColumns()
	defer p.Layout.FixColumns()
	q.Notify, q.Explain = func(query.Event) {}, false
	fork := func() query.Formatter {
		layout, err := p.Layout.Fork()
		if err != nil {
			return nil // the layout itself then sees every record
		}
		var record recordfmt.Record
		return func(dst []byte, rec *query.Record, valid bool) ([]byte, bool) {
			record = recordfmt.Record{Data: rec.Data, Checked: valid}
			return dst, layout.AddColumns(&record) == nil
		}
	}
	_, err := s.Print(ctx, &q, io.Discard, fork, func(rec *query.Record, valid bool) error {
		err := p.Layout.AddColumns(&recordfmt.Record{Data: rec.Data, Checked: valid})
		if _, full := err.(*recordfmt.KeyError); full {
			return err
		}
		return nil // a record that cannot be printed has no keys
	})
	if err != nil {
		return context.Cause(ctx)
	}
	return nil
}

// heldRows collects rows. Each is preceded by two little-endian uint32s: its length in bytes, and the number of
// columns that the table had when the row was formatted.
type heldRows struct {
	spool spool.Buffer
	err   error // the failure of a write, after which the content of spool is undefined
}

const (
	rowHeaderSize = 8
	// verbatim replaces the number of columns for text that is not a row.
	verbatim = math.MaxUint32
)

func (h *heldRows) write(text []byte) (int, error) {
	n, err := h.spool.Write(text)
	if err != nil {
		h.err = fmt.Errorf("cannot keep the rows until all columns are known: %w; set TMPDIR to a directory with room, or name the columns with --fields", err)
	}
	return n, h.err
}

// HoldRows keeps the output back until ReleaseRows, which the caller must call, so that the table gets a column for
// each key. The layout's ColumnsAreKeys must be true.
func (p *Printer) HoldRows() {
	const memory = 4 << 20
	p.Layout.GrowColumns()
	p.held = &heldRows{spool: spool.Buffer{Memory: memory}}
}

// appendOutput is like append, but adds the header of a held row if p holds rows.
func (s *scratch) appendOutput(dst []byte, p *Printer, layout *recordfmt.Layout, rec *query.Record, data []byte, valid bool) ([]byte, error) {
	if p.held == nil {
		return s.append(dst, p, layout, rec, data, valid)
	}
	begin := len(dst)
	dst, err := s.append(append(dst, make([]byte, rowHeaderSize)...), p, layout, rec, data, valid)
	if err != nil {
		return dst[:begin], err
	}
	binary.LittleEndian.PutUint32(dst[begin:], uint32(len(dst)-begin-rowHeaderSize))
	binary.LittleEndian.PutUint32(dst[begin+4:], uint32(layout.Columns()))
	return dst, nil
}

// appendVerbatim appends text that is not a record, in the form that Write takes.
func (p *Printer) appendVerbatim(dst []byte, text string) []byte {
	if p.held != nil {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(text)))
		dst = binary.LittleEndian.AppendUint32(dst, verbatim)
	}
	return append(dst, text...)
}

// ReleaseRows prints the heading and the rows that were held, if any. It stops early if ctx ends. The workers must have
// stopped.
func (p *Printer) ReleaseRows(ctx context.Context) (err error) {
	held := p.held
	if held == nil {
		return nil
	}
	p.held = nil
	defer func() {
		if closeErr := held.spool.Close(); err == nil {
			err = closeErr
		}
	}()
	p.Layout.FixColumns()
	if held.err != nil {
		return held.err
	}
	if p.Layout.Columns() == 0 {
		if p.printed {
			p.rejected++
			p.Console.Report("%s: not shown: the records are empty objects, so the table has no columns", p.Path)
		}
		return nil
	}

	const blockSize = 64 << 10
	rows := bufio.NewReaderSize(io.NewSectionReader(&held.spool, 0, held.spool.Size()), blockSize)
	block := p.Layout.Heading(nil)
	header := make([]byte, rowHeaderSize)
	for {
		if _, err := io.ReadFull(rows, header); err == io.EOF {
			return p.Console.Out.WriteLine(block, "")
		} else if err != nil {
			return err
		}
		size, columns := int(binary.LittleEndian.Uint32(header)), binary.LittleEndian.Uint32(header[4:])
		begin := len(block)
		block = slices.Grow(block, size)[:begin+size]
		if _, err := io.ReadFull(rows, block[begin:]); err != nil {
			return err
		}
		if columns != verbatim {
			block = p.Layout.AppendRowEnd(block, int(columns), size == 0)
		}
		if len(block) < blockSize {
			continue
		}
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := p.Console.Out.WriteLine(block, ""); err != nil {
			return err
		}
		block = block[:0]
	}
}
