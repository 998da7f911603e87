package restore

import (
	"bytes"
	"errors"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// signed supplies the hashes of an audit log's records. It supplies only those that the log's signed checkpoint proves.
type signed struct {
	head   *merkle.Checkpoint
	erased merkle.Erased
	// candidates are the sources of hashes, in the order in which they are tried. The first reads the stored hashes. In
	// case those are lost, the others compute them from the records of the log and of the copy.
	candidates []*merkle.Trusted
}

// openSigned opens the signed hashes of the log. It returns nil unless the log has a valid checkpoint. The ordinary
// repair that follows a restore reports an invalid one.
func (r *restorer) openSigned() (*signed, error) {
	var erased merkle.Erased
	head, err := merkle.ReadCheckpoint(r.FS, r.Local.Path)
	if err == nil {
		erased, err = merkle.ErasedAt(store.Local(r.FS, r.Local.Path), head) // This checks the signature.
	}
	if errors.Is(err, merkle.ErrNotAudit) || errors.Is(err, merkle.ErrMismatch) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	tree, err := merkle.OpenTree(r.FS, r.Local.Path, head)
	if err != nil {
		return nil, err
	}
	s := &signed{head: head, erased: erased}
	for _, read := range []merkle.HashSource{tree.Read, r.derive(tree, s, false), r.derive(tree, s, true)} {
		s.candidates = append(s.candidates, merkle.Trust(read, r.Local.Path, head))
	}
	return s, nil
}

// derive returns a source that hashes the records of the log, and with useCopy prefers those of the copy. It takes the
// hash of an erased record from its signed erasure. The other hashes, and those of the higher levels, come from tree.
func (r *restorer) derive(tree *merkle.Tree, s *signed, useCopy bool) merkle.HashSource {
	head := s.head
	return func(level int, index int64, dst []byte) error {
		if level > 0 {
			return tree.Read(level, index, dst)
		}
		log, err := r.openLog()
		if err != nil {
			return err
		}
		defer log.Close() // It was only read.
		windows := []*window{new(r.newWindow(log, reader.MismatchIgnore, 0))}
		if useCopy {
			windows = append(windows, new(r.newWindow(r.source.log, reader.MismatchIgnore, r.source.unchecked.shift)))
		}
		end := head.First + uint64(index) + uint64(len(dst)/tlog.HashSize)
		for ; len(dst) > 0; index, dst = index+1, dst[tlog.HashSize:] {
			var record []byte
			for _, w := range windows {
				if line, err := w.line(head.First+uint64(index), end); err != nil {
					return err
				} else if !isBlank(line) {
					record = line[:len(line)-1]
				}
			}
			if leaf, ok := s.erased.Leaf(head.First + uint64(index)); ok {
				copy(dst, leaf[:])
			} else if record != nil {
				hash := tlog.RecordHash(record)
				copy(dst, hash[:])
			} else if err := tree.Read(0, index, dst[:tlog.HashSize]); err != nil {
				return err
			}
		}
		return nil
	}
}

// erasures returns the signed erasures as a list. s may be nil.
func (s *signed) erasures() *erasure.List {
	if s == nil {
		return nil
	}
	var all erasure.Entry
	for _, run := range s.erased {
		all.Records = append(all.Records, erasure.Range{From: run.From, To: run.To()})
	}
	return erasure.NewList(all)
}

// requireListed fails the restore if line, which is at the cursor at, was blanked by a signed erasure that the log's
// list of erasures lacks. Otherwise the line would be taken for damage, and the erased record would come back.
func (s *survey) requireListed(at cursor, line []byte) {
	offset := s.pair.Base + at.record
	if s.signed == nil || line == nil || !erasure.IsBlank(line[:len(line)-1]) || s.erasures.Erased(offset) {
		return
	}
	if _, ok := s.signed.erased.Leaf(offset); ok && !s.isGap(at.record, line, at.position) {
		s.fail(fmt.Errorf("%s: record %d was erased with a signature, but the list of erasures lacks it, so it could come back; "+
			"repeat 'jlq erase' with the offsets that 'jlq verify --public-key' shows as erased, and then this command", s.Local.Path, offset))
	}
}

// erasedWithSignature reports whether line is the blank line that a signed erasure has left of record k.
func (s *survey) erasedWithSignature(k uint64, line []byte) bool {
	if s.signed == nil || !isBlank(line) || !s.erasures.Erased(s.pair.Base+k) {
		return false
	}
	_, ok := s.signed.erased.Leaf(s.pair.Base + k)
	return ok
}

// verdict is what the signed hashes say about a line.
type verdict int

const (
	unsigned verdict = iota // the record is not signed, or it is erased
	unknown                 // the record is signed, but the checkpoint proves no available hash of it
	genuine                 // the line has the signed hash
	forged                  // the line has another hash
)

// judge compares line with the signed hash of record k of the segment.
func (s *survey) judge(k uint64, line []byte) verdict {
	offset, record := s.pair.Base+k, bytes.TrimSuffix(line, newline)
	isSigned := s.signed != nil && s.signed.head.First <= offset && offset < s.signed.head.Next()
	if !isSigned || s.erasures.Explains(offset, record) {
		return unsigned
	}
	for _, hashes := range s.signed.candidates {
		hash, err := hashes.Hash(0, int64(offset-s.signed.head.First))
		switch {
		case err == nil && hash == tlog.RecordHash(record):
			return genuine
		case err == nil:
			return forged
		case !errors.Is(err, merkle.ErrMismatch):
			s.fail(err)
		}
	}
	return unknown
}
