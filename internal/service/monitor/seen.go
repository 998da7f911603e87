package monitor

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/vfs"
)

const (
	seenFormat   = 1
	maxSeenBytes = 256 << 20 // enough for three million erasures and notes
)

// reported is the content of the seen file. It has hashes instead of text, because the reason for an erasure can be
// confidential.
type reported struct {
	Format int `json:"format"`
	// Erasures maps the ID of each erasure to the number of its records that were readable at the last run.
	Erasures map[string]uint64 `json:"erasures"`
	Notes    []string          `json:"notes"` // the IDs of the notes of the last run
}

// seenFile is the seen file as a run found it.
type seenFile struct {
	reported // empty if the file is missing or damaged

	fsys    vfs.FS
	path    string
	text    []byte
	exists  bool
	damaged bool
}

// readSeen reads the file at path, which need not exist. Content that cannot be parsed is not an error, because
// ignoring it only repeats reports, and the log must still be checked.
func readSeen(fsys vfs.FS, path string) (*seenFile, error) {
	text, err := vfs.ReadFile(fsys, path, maxSeenBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return &seenFile{fsys: fsys, path: path}, nil
	} else if err != nil {
		return nil, err
	}
	s := &seenFile{fsys: fsys, path: path, text: text, exists: true}
	// Unmarshal sets Format even if a later format has given another key a new type.
	err = json.Unmarshal(text, &s.reported)
	if s.Format > seenFormat {
		return nil, fmt.Errorf("%s: the file has format %d, but this version of jlq reads only format %d; upgrade jlq, or remove the file to have everything reported again", path, s.Format, seenFormat)
	}
	if err != nil || s.Format != seenFormat {
		s.reported, s.damaged = reported{}, true
	}
	return s, nil
}

// save stores now, unless the file has that content. The caller must hold the lock.
func (s *seenFile) save(now reported) error {
	text, err := json.Marshal(now)
	if err != nil {
		return err
	}
	if text = append(text, '\n'); bytes.Equal(text, s.text) {
		return nil
	}
	if err := vfs.ReplaceFile(s.fsys, s.path, text, fileMode); err != nil {
		return fmt.Errorf("cannot save what was reported, so the next run may repeat it: %w", err)
	}
	return nil
}
