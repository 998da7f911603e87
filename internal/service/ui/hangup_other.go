//go:build !linux

package ui

import "io"

// watchHangup does nothing on this platform. The next write detects a closed pipe.
func watchHangup(io.Writer, func()) {}
