package reader

import (
	"bytes"
	"time"

	"example.com/jlq/index"
)

// BehindLimit is the maximum number of bytes that [Log.Behind] reads.
const BehindLimit = 64 << 20

// settle is how long lines must remain unindexed to be counted. It is well above the 2
// ms for which a writer may defer publishing them.
const settle = 20 * time.Millisecond

// Behind returns the number and total size of the complete lines after the end of
// the index of a partition's last segment. A crashed writer leaves such lines. They
// become records when the partition is next opened for writing.
//
// If it finds any, Behind waits 20 ms to exclude lines that a running writer is
// about to publish. If size equals [BehindLimit], there may be more. Both results
// are 0 for a plain file and in the writer's process.
func (l *Log) Behind() (lines uint64, size int64, err error) {
	files, ok := l.external()
	if !ok {
		return 0, 0, nil
	}
	if _, _, err := files.watermark(); err != nil && !isMissingSegment(err) {
		return 0, 0, err
	}
	s := files.layout.Load().last()
	if s == nil {
		return 0, 0, nil
	}
	seg, err := files.acquireFresh(s)
	if err != nil {
		return 0, 0, err
	}
	defer seg.release()
	fileSize, err := seg.size()
	if err != nil {
		return 0, 0, err
	}
	end, err := seg.indexEnd()
	if err != nil || end >= fileSize {
		return 0, 0, err
	}
	time.Sleep(settle)
	if end, err = seg.indexEnd(); err != nil || end >= fileSize {
		return 0, 0, err
	}
	from, end := end, min(fileSize, end+BehindLimit)
	err = files.scan(l.ctx, seg, from, end, func(at int64, p []byte) bool {
		lines += uint64(bytes.Count(p, newline))
		if last := bytes.LastIndexByte(p, '\n'); last >= 0 {
			size = at + int64(last) + 1 - from
		}
		return true
	})
	if end-from == BehindLimit && lines > 0 {
		size = BehindLimit
	}
	return lines, size, err
}

// Unindexed reports whether a partition's index ends before the data that its writer
// synced, because the index was removed or truncated. The remaining records are
// invisible until the partition is opened for writing. The result is false for a
// plain file and in the writer's process. [Log.CheckEnd] reports this and other losses.
func (l *Log) Unindexed() (bool, error) {
	files, ok := l.external()
	if !ok {
		return false, nil
	}
	ly := files.layout.Load()
	s := ly.last()
	if s == nil || s.Base != ly.synced.Base {
		return false, nil
	}
	seg, err := files.acquireFresh(s)
	if err != nil {
		return false, err
	}
	defer seg.release()
	end, err := seg.indexEnd()
	return err == nil && end < ly.synced.Position, err
}

// indexEnd returns the last index entry, which is the end of the published data.
func (s *openSegment) indexEnd() (int64, error) {
	n, err := s.recount()
	if err != nil || n == 0 {
		return 0, err
	}
	return index.Entry(s.Idx, n)
}
