package reader

import (
	"iter"

	"example.com/jlq/internal/base/vfs"
)

// AssumeLines tells a plain file the offsets and positions of some lines, in ascending
// order, so that reads need not count the lines before them. It fails with [ErrChanged]
// if the log does not read the file that info describes.
func (p *privateLog) AssumeLines(info vfs.Info, starts iter.Seq2[uint64, int64]) error {
	_, seg, _, err := (*Log)(p).openPlain()
	if err != nil {
		return err
	}
	defer seg.release()
	if !seg.RecInfo.Same(info) {
		return ErrChanged
	}
	if err := seg.confirm(); err != nil {
		return err
	}
	var last mark
	for offset, position := range starts {
		last = mark{offset, position}
	}
	before := make([]byte, min(checkBytes, last.pos))
	if _, err := seg.readAt(before, last.pos-int64(len(before))); err != nil {
		return err
	}
	for offset, position := range starts {
		if position < last.pos {
			seg.lines.add(mark{offset, position}, nil)
		}
	}
	seg.lines.add(last, before)
	return nil
}
