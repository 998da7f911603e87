package workload

import (
	"bufio"
	"bytes"
	"io"
	"math"
)

// BlockBytes is the size of the buffer of a [Baseline].
const BlockBytes = 256 << 10

// Tally is the work that both sides of a comparison of scans do for each record.
type Tally struct {
	Records int
	Bytes   int64 // excludes newlines
	last    byte  // depends on every record, so that a log that maps its file must load each one
}

// Add counts a record.
func (t *Tally) Add(record []byte) {
	t.Records++
	t.Bytes += int64(len(record))
	if len(record) > 0 {
		t.last ^= record[len(record)-1]
	}
}

// Baseline reads r to its end without jlq, and checks nothing. The caller supplies buf,
// so that its allocation is not timed.
type Baseline func(r io.Reader, buf []byte) (Tally, error)

// ReadBlocks is the baseline that looks at no byte. Its tally is therefore empty.
func ReadBlocks(r io.Reader, buf []byte) (Tally, error) {
	for {
		_, err := r.Read(buf)
		if err == io.EOF {
			return Tally{}, nil
		}
		if err != nil {
			return Tally{}, err
		}
	}
}

// SplitLines is the baseline that finds the lines of each block with [bytes.IndexByte].
func SplitLines(r io.Reader, buf []byte) (t Tally, err error) {
	var rest []byte
	for err == nil {
		if len(rest) == len(buf) {
			buf = make([]byte, 2*len(buf))
		}
		kept := copy(buf, rest)
		var n int
		n, err = r.Read(buf[kept:])
		rest = buf[:kept+n]
		for i := bytes.IndexByte(rest, '\n'); i >= 0; i = bytes.IndexByte(rest, '\n') {
			t.Add(rest[:i])
			rest = rest[i+1:]
		}
	}
	if err != io.EOF {
		return t, err
	}
	if len(rest) > 0 {
		t.Add(rest)
	}
	return t, nil
}

// ScanLines is the baseline that uses a [bufio.Scanner]. It gets the same buffer as the others,
// because the system calls of its default of 4 KiB would flatter jlq.
func ScanLines(r io.Reader, buf []byte) (t Tally, err error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(buf, math.MaxInt)
	for lines.Scan() {
		t.Add(lines.Bytes())
	}
	return t, lines.Err()
}
