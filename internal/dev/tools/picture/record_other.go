//go:build !linux

package main

// record is implemented only on Linux.
func record(_, _ string) ([]byte, error) { return nil, errNoTerminal }
