package ui

import (
	"io"

	"golang.org/x/sys/windows"
)

// Windows never returns EPIPE. A write to a pipe without a reader usually fails with ERROR_NO_DATA.
var brokenPipeErrors = []error{windows.ERROR_NO_DATA, windows.ERROR_BROKEN_PIPE, windows.ERROR_PIPE_NOT_CONNECTED}

// watchHangup does nothing, because Windows cannot wait for the reader of a pipe to exit.
func watchHangup(io.Writer, func()) {}
