package proofs

import (
	"bytes"
	"errors"
	"io"
	"os"
)

// spoolMemory is the number of bytes that a spool keeps in memory, which is enough for several thousand proofs.
const spoolMemory = 8 << 20

// spool holds bytes in memory, and moves them to a temporary file whenever they exceed spoolMemory.
type spool struct {
	size   int64
	file   *os.File // holds the first bytes; nil until it is needed
	name   string   // the path of file, unless that has been removed already
	memory []byte   // holds the rest
}

func (s *spool) add(data []byte) (err error) {
	s.memory = append(s.memory, data...)
	s.size += int64(len(data))
	if len(s.memory) <= spoolMemory {
		return nil
	}
	if s.file == nil {
		s.file, err = os.CreateTemp("", "jlq-proofs-")
		if err != nil {
			return err
		}
		// A file without a name does not outlive a killed process. Windows cannot remove a file that is open.
		if os.Remove(s.file.Name()) != nil {
			s.name = s.file.Name()
		}
	}
	_, err = s.file.Write(s.memory)
	s.memory = s.memory[:0]
	return err
}

// section returns a reader of length bytes from position on. It is valid until the next call of add.
func (s *spool) section(position, length int64) io.Reader {
	inFile, end := s.size-int64(len(s.memory)), position+length
	rest := bytes.NewReader(s.memory[max(0, position-inFile):max(0, end-inFile)])
	if position >= inFile {
		return rest
	}
	first := io.NewSectionReader(s.file, position, min(end, inFile)-position)
	return struct{ io.Reader }{io.MultiReader(first, rest)} // The WriteTo method of a MultiReader allocates a buffer in each call.
}

func (s *spool) close() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	if s.name != "" {
		err = errors.Join(err, os.Remove(s.name))
	}
	return err
}
