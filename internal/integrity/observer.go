package integrity

import (
	"context"
	"crypto/sha256"
	"io"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/storage/segment"
)

// Observer receives the leaf hashes of the lines that Verify reads, so that an audit
// log is checked in one pass. It is called in order, on the goroutine of Verify. An
// error stops Verify.
type Observer struct {
	// Segment precedes the hashes and the problems of a segment. Lines that start in
	// the byte range [from, to) are not parsed as JSON, because the observer knows
	// their content.
	Segment func(h *segment.Handle, active bool) (from, to int64, err error)

	// Leaves receives the concatenated hashes of the next complete lines, and must not
	// retain them.
	Leaves func(hashes []byte) error
}

// hashLine adds the leaf hash of the complete line l to b.
func (c *classifier) hashLine(b *batch, l *segment.Line) error {
	if l.Data != nil {
		hash := tlog.RecordHash(l.Data)
		b.hashes = append(b.hashes, hash[:]...)
		return nil
	}
	// The line exceeds the limit in partition.json, which is not signed and may be wrong.
	// tlog.RecordHash would need it in memory.
	rec := segment.Stepped(c.h.Rec, func(int64) error { return context.Cause(c.ctx) })
	leaf := sha256.New()
	_, err := io.Copy(leaf, io.MultiReader(strings.NewReader("\x00"), io.NewSectionReader(rec, l.Start, l.End-1-l.Start)))
	b.hashes = leaf.Sum(b.hashes)
	return err
}
