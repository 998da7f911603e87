// Package proofs makes and checks proofs that records are in an audit log.
//
// [One] and [Check] handle one record, and [WriteAll] and [CheckAll] any number. A proof follows c2sp.org/tlog-proof:
//
//	c2sp.org/tlog-proof@v1
//	index N
//	the hashes from the record's leaf to the root, one per line
//	a blank line
//	the text of the checkpoint
//	a blank line
//	the signatures, one per line
//
// The proofs of several records follow each other without a separator.
package proofs

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/merkle"
)

const header = "c2sp.org/tlog-proof@v1"

// MaxBytes limits the size of one proof. A proof of a record has about 2 kB, and so has a consistency proof for each
// partition.
const MaxBytes = 16 << 20

// proof is the content of a c2sp.org/tlog-proof file.
type proof struct {
	index      int64 // the record's index among the leaves of the tree
	hashes     tlog.RecordProof
	checkpoint *merkle.Checkpoint
}

// IsOfRecord reports whether text starts like the proof of a record, and not like a consistency proof.
func IsOfRecord(text []byte) bool { return strings.HasPrefix(merkle.Normalize(text), header+"\n") }

// HoldsCheckpoint reports whether the first mebibyte of r has the size and the root of a checkpoint on consecutive lines,
// which no lines of JSON have. The checkpoint may be damaged, in any encoding, or among other text.
func HoldsCheckpoint(r io.Reader) (bool, error) {
	text, err := io.ReadAll(io.LimitReader(r, 1<<20))
	sizeAndRoot := regexp.MustCompile(`\d[ \t]*[\r\n][>\s]*[A-Za-z0-9+/]{43}=`) // Mail quotes a line with ">".
	return sizeAndRoot.Match(bytes.ReplaceAll(text, []byte{0}, nil)), err
}

// parse parses one proof. It never quotes text in an error, because it could be a secret key.
func parse(text []byte) (*proof, error) {
	text, err := charset.Decode(text)
	if err != nil {
		return nil, err
	}
	head, note, complete := strings.Cut(merkle.Normalize(text), "\n\n")
	line, head, _ := strings.Cut(head, "\n")
	if line == "" {
		return nil, errors.New("it is empty")
	}
	if line != header {
		return nil, errors.New("the first line is not " + header)
	}
	if !complete {
		return nil, errors.New("the checkpoint is missing")
	}
	line, head, _ = strings.Cut(head, "\n")
	if extra, ok := strings.CutPrefix(line, "extra "); ok { // not signed, so not used
		if _, err := base64.StdEncoding.DecodeString(extra); err != nil {
			return nil, errors.New("the extra line is not base64")
		}
		line, head, _ = strings.Cut(head, "\n")
	}
	index, err := strconv.ParseInt(strings.TrimPrefix(line, "index "), 10, 64)
	if err != nil || index < 0 || line != fmt.Sprint("index ", index) {
		return nil, errors.New("the index line is missing or invalid")
	}
	p := &proof{index: index}
	p.hashes, err = ParseHashes(head)
	if err != nil {
		return nil, err
	}
	p.checkpoint, err = merkle.ParseCheckpoint([]byte(note))
	if err == nil && p.checkpoint.IsPlain() { // anyone could use one to hide an adoption or to renumber a record
		err = errors.New("its checkpoint is plain, so it does not state the record's offset")
	}
	return p, err
}

// ParseHashes parses lines of hashes. An error never quotes them.
func ParseHashes(text string) (hashes []tlog.Hash, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		h, err := tlog.ParseHash(line)
		if err != nil || h.String() != line {
			return nil, fmt.Errorf("hash %d is not 32 bytes in base64", len(hashes)+1)
		}
		hashes = append(hashes, h)
	}
	return hashes, nil
}

// AppendPath appends the end of a proof: the hashes, a blank line and the checkpoint.
func AppendPath(text []byte, hashes []tlog.Hash, checkpoint []byte) []byte {
	for _, h := range hashes {
		text = fmt.Appendln(text, h)
	}
	return append(append(text, '\n'), checkpoint...)
}

// proves reports whether the hashes lead from record to the checkpoint's root.
func (p *proof) proves(record []byte) bool { return p.provesHash(tlog.RecordHash(record)) }

func (p *proof) provesHash(leaf tlog.Hash) bool {
	return tlog.CheckRecord(p.hashes, p.checkpoint.Size, p.checkpoint.Root, p.index, leaf) == nil
}
