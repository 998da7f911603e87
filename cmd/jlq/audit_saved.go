package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"example.com/jlq/audit"
	"example.com/jlq/internal/record/charset"
)

// A checkpoint that is saved while verify reads the log would look like a rollback. So a file is
// read up to its present size, and this much of a pipe is read at once.
const pipeAheadBytes = 16 << 20

// fileAheadBytes is enough to find out whether a file is blank.
const fileAheadBytes = 4 << 10

// checkpointFiles reads the concatenation of files with saved checkpoints.
type checkpointFiles struct {
	io.Reader
	open []*os.File
}

// openCheckpoints opens files or pipes of any size. Call close afterward.
func openCheckpoints(paths []string) (*checkpointFiles, error) {
	files := &checkpointFiles{}
	var parts []io.Reader
	for _, path := range paths {
		part, err := files.add(path)
		if err != nil {
			files.close()
			return nil, err
		}
		parts = append(parts, part, strings.NewReader("\n"))
	}
	files.Reader = io.MultiReader(parts...)
	return files, nil
}

func (c *checkpointFiles) add(path string) (io.Reader, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	c.open = append(c.open, f)
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	content, ahead := io.Reader(f), int64(pipeAheadBytes)
	if info.Mode().IsRegular() {
		content, ahead = io.LimitReader(f, info.Size()), fileAheadBytes
	}
	content = charset.NewReader(content) // Each file has its own encoding.
	head, err := io.ReadAll(io.LimitReader(content, ahead))
	switch {
	case err != nil:
		return nil, err
	case len(bytes.TrimSpace(bytes.TrimPrefix(head, []byte("\ufeff")))) == 0: // it would go unnoticed among others
		return nil, fmt.Errorf("%s: %w: the file is empty; pass the output of 'jlq audit checkpoint'", path, audit.ErrMismatch)
	case int64(len(head)) < ahead:
		return bytes.NewReader(head), nil
	}
	return io.MultiReader(bytes.NewReader(head), content), nil
}

func (c *checkpointFiles) close() {
	for _, f := range c.open {
		f.Close() // it was only read
	}
}

// readCheckpoints concatenates the files of repair --checkpoint, which holds them all in memory.
func readCheckpoints(paths []string) ([]byte, error) {
	const limit = 64 << 20
	saved, err := openCheckpoints(paths)
	if err != nil {
		return nil, fmt.Errorf("--checkpoint: %w", err)
	}
	defer saved.close()
	text, err := io.ReadAll(io.LimitReader(saved, limit+1))
	if len(text) > limit {
		return nil, errors.New("--checkpoint: the files have more than 64 MiB; pass only the latest checkpoints")
	}
	return text, err
}
