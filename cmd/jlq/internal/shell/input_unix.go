//go:build unix

package shell

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
)

// pipeBytes is the capacity that Linux usually lets a pipe have. Other systems grant less.
const pipeBytes = 1 << 20

// feederScript runs the program $0. It ignores the signals that a service manager sends to every process, because a
// command that survives them still needs its input. It is a variable so that tests can find the process.
var feederScript = `trap '' HUP INT TERM; exec "$0"`

// preload returns a pipe that holds all the parts, or else one that another process fills from an unnamed file. The
// file itself would not do, because scripts test for a pipe to see whether they have input.
func preload(parts [][]byte, abort func(error)) (input, error) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	if size <= pipeBytes {
		if pipe, err := filledPipe(slices.Concat(parts...)); pipe != nil || err != nil {
			return input{file: pipe}, err
		}
	}
	file, err := memoryFile()
	if err != nil {
		file, err = unnamedFile()
	}
	if err != nil {
		return input{}, err
	}
	defer file.Close()
	// WriteAt leaves the position at the start, where the feeder begins to read.
	var position int64
	for _, part := range parts {
		if _, err := file.WriteAt(part, position); err != nil {
			return input{}, err
		}
		position += int64(len(part))
	}
	return fedPipe(file, abort)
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

// fedPipe starts the feeder, a cat that copies file to the returned pipe. The feeder exits at the end of the file, or
// when the pipe has no reader left. It can thus outlive the command, for a background process that has the pipe.
func fedPipe(file *os.File, abort func(error)) (input, error) {
	cat, err := exec.LookPath("/bin/cat") // The PATH of a service may lack it.
	if err != nil {
		cat, err = exec.LookPath("cat")
	}
	if err != nil {
		return input{}, err
	}
	readEnd, writeEnd, err := primedPipe(file) // The feeder shares the file's position, so it continues from there.
	if err != nil {
		return input{}, err
	}
	feeder := detached("sh", "-c", feederScript, cat)
	feeder.Stdin, feeder.Stdout = file, writeEnd
	if err := feeder.Start(); err != nil {
		return input{}, errors.Join(err, readEnd.Close(), writeEnd.Close())
	}
	go func() {
		if err := feeder.Wait(); err != nil {
			// The write end stays open, because the command would take the end of the pipe for that of its input.
			abort(fmt.Errorf("%w: %v", errFeeder, err))
			return
		}
		writeEnd.Close()
	}()
	return input{readEnd, writeEnd}, nil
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
