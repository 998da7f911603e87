package shell

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"example.com/jlq/internal/base/vfs"
)

// input is the stdin of one run of a command.
type input struct {
	file     *os.File
	writeEnd *os.File // nil unless file is a pipe that is filled while the command runs
}

// errFeeder reports that the process which fills a command's stdin has failed.
var errFeeder = errors.New("the process that feeds its stdin failed")

// openInput returns a pipe that delivers all the parts without the help of this process. Otherwise a kill of this
// process would end the input early, and the command would act on what it got. If the pipe's feeder fails, the input
// stalls instead of ending, and abort is called with [errFeeder].
//
// If there is no room for them, openInput warns and streams them all the same, because a consumer that stopped here
// could never pass the record.
func (r *Runner) openInput(abort func(error), parts ...[]byte) (input, error) {
	in, cause := preload(parts, abort)
	if cause == nil || vfs.Exhausted(cause) {
		return in, cause
	}
	data := bytes.NewReader(slices.Concat(parts...)) // The write can outlast the caller's use of the parts.
	readEnd, writeEnd, err := primedPipe(data)
	if err != nil {
		return input{}, err
	}
	r.warnOfStreaming.Do(func() {
		fmt.Fprintln(&stderrTail{runner: r}, "jlq: --exec: if jlq is killed, a command may get only part of a large record, because it cannot be buffered:", cause)
	})
	go func() {
		_, _ = data.WriteTo(writeEnd) // A command need not read its input.
		writeEnd.Close()
	}()
	return input{readEnd, writeEnd}, nil
}

// primedPipe returns a pipe into which it has moved the first bytes of source. A script that tests whether input is
// waiting would take an empty pipe for no input, and its record would be acked unread.
func primedPipe(source io.Reader) (readEnd, writeEnd *os.File, err error) {
	const leastCapacity = 512 // Every pipe holds this many bytes, so the write needs no reader.
	readEnd, writeEnd, err = os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	if _, err := io.CopyN(writeEnd, source, leastCapacity); err != nil && err != io.EOF {
		return nil, nil, errors.Join(err, readEnd.Close(), writeEnd.Close())
	}
	return readEnd, writeEnd, nil
}

// close frees the input after the command has ended. That also ends a write that is still waiting for a reader.
func (in input) close() {
	in.file.Close()
	if in.writeEnd != nil {
		in.writeEnd.Close()
	}
}
