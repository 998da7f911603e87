//go:build unix

package shell

import (
	"errors"
	"os"
	"slices"
	"syscall"
)

// pipeBytes is the capacity that Linux usually lets a pipe have. Other systems grant less. A pipe is preferred to a
// file, because scripts test for one to see whether they have input.
const pipeBytes = 1 << 20

// preload returns a pipe or an unnamed file from which all the parts can be read without the help of this process.
func preload(parts [][]byte) (*os.File, error) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	if size <= pipeBytes {
		if pipe, err := filledPipe(slices.Concat(parts...)); pipe != nil || err != nil {
			return pipe, err
		}
	}
	file, err := memoryFile()
	if err != nil {
		file, err = unnamedFile()
	}
	if err != nil {
		return nil, err
	}
	// WriteAt leaves the position at the start, where the command begins to read.
	var position int64
	for _, part := range parts {
		if _, err := file.WriteAt(part, position); err != nil {
			return nil, errors.Join(err, file.Close())
		}
		position += int64(len(part))
	}
	return file, nil
}

// filledPipe returns the read end of a pipe that holds data and has no writer. The result is nil if data does not fit.
func filledPipe(data []byte) (*os.File, error) {
	readEnd, writeEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer writeEnd.Close()
	fd := int(writeEnd.Fd())
	growPipe(fd, len(data))
	if syscall.SetNonblock(fd, true) == nil {
		if n, _ := syscall.Write(fd, data); n == len(data) { // Whatever cuts the write short, a file may still work.
			return readEnd, nil
		}
	}
	return nil, readEnd.Close()
}

// unnamedFile returns an empty file in the temporary directory. Its name is removed before anything is written, so that
// no crash leaves a record there.
func unnamedFile() (*os.File, error) {
	file, err := os.CreateTemp("", "jlq-stdin-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
