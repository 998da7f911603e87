//go:build !linux

package ui

import "io"

// watchHangup does nothing here: a reader that went away is noticed when the
// next record is printed.
func watchHangup(io.Writer, func()) {}
