package shell

import (
	"fmt"
	"os"
	"slices"

	"example.com/jlq/internal/base/vfs"
)

// input is the stdin of one run of a command.
type input struct {
	file     *os.File
	writeEnd *os.File // nil unless file is a pipe that is filled while the command runs
}

// openInput returns a stdin that already holds all the parts. If they were written after the start of the command, a
// kill of this process would end the input early, and the command would act on what it got.
//
// If there is no room for them, openInput warns and streams them all the same, because a consumer that stopped here
// could never pass the record.
func (r *Runner) openInput(parts ...[]byte) (input, error) {
	file, cause := preload(parts)
	if cause == nil || vfs.Exhausted(cause) {
		return input{file: file}, cause
	}
	readEnd, writeEnd, err := os.Pipe()
	if err != nil {
		return input{}, err
	}
	r.warnOfStreaming.Do(func() {
		fmt.Fprintln(&stderrTail{runner: r}, "jlq: --exec: if jlq is killed, a command may get only part of a large record, because it cannot be buffered:", cause)
	})
	data := slices.Concat(parts...) // The write can outlast the caller's use of the parts.
	go func() {
		_, _ = writeEnd.Write(data) // A command need not read its input.
		writeEnd.Close()
	}()
	return input{readEnd, writeEnd}, nil
}

// close frees the input after the command has ended. That also ends a write that is still waiting for a reader.
func (in input) close() {
	in.file.Close()
	if in.writeEnd != nil {
		in.writeEnd.Close()
	}
}
