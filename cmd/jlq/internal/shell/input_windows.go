package shell

import (
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/windows"
)

// preload returns the read end of a pipe that holds all the parts and has no writer. Windows lets a pipe have any size.
func preload(parts [][]byte, _ func(error)) (input, error) {
	data := slices.Concat(parts...)
	var readEnd, writeEnd windows.Handle
	if err := windows.CreatePipe(&readEnd, &writeEnd, nil, uint32(len(data))); err != nil {
		return input{}, os.NewSyscallError("CreatePipe", err)
	}
	defer windows.CloseHandle(writeEnd)
	// The size is only a request, so the write must not wait for a reader.
	mode := uint32(windows.PIPE_NOWAIT)
	err := windows.SetNamedPipeHandleState(writeEnd, &mode, nil, nil)
	var written uint32
	if err == nil && len(data) > 0 {
		err = windows.WriteFile(writeEnd, data, &written, nil)
	}
	if err == nil && int(written) < len(data) {
		err = errors.New("the pipe is too small")
	}
	if err != nil {
		return input{}, errors.Join(err, windows.CloseHandle(readEnd))
	}
	return input{file: os.NewFile(uintptr(readEnd), "stdin")}, nil
}
