package proofs

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"io"

	"golang.org/x/mod/sumdb/tlog"
)

const (
	maxLineBytes int64 = 1<<31 + 1 // the size of the largest record that any log accepts, with its newline
	maxKeptBytes       = 1 << 20   // how much of a line is kept, to explain why it matches no proof
)

// candidate is a text that is claimed to be a record. A check needs only its hash, so a long one is not held in memory.
type candidate struct {
	hash  tlog.Hash
	start []byte // the text without its newline, or the start of a long one

	// Only readCandidate sets these.
	size  int64 // the number of bytes that were read; 0 at the end of the input
	ended bool  // the line has a newline
}

// candidateOf returns the candidate for a text in memory, which may end in one newline.
func candidateOf(text []byte) candidate {
	text = bytes.TrimSuffix(text, []byte("\n"))
	return candidate{hash: tlog.RecordHash(text), start: text}
}

// readCandidate reads the next line. One that is too long to be a record is cut, and then matches no proof.
func readCandidate(r *bufio.Reader) (c candidate, _ error) {
	leaf := sha256.New()
	leaf.Write([]byte{0}) // This is the prefix of a leaf in RFC 6962, as in tlog.RecordHash.
	for {
		piece, err := r.ReadSlice('\n')
		c.size += int64(len(piece))
		piece, c.ended = bytes.CutSuffix(piece, []byte("\n"))
		leaf.Write(piece)
		if len(c.start) < maxKeptBytes {
			c.start = append(c.start, piece...)
		}
		switch {
		case err == nil, err == io.EOF, c.size > maxLineBytes:
			c.hash = tlog.Hash(leaf.Sum(nil))
			return c, nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return candidate{}, err
		}
	}
}
