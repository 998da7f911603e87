//go:build !linux

package partition_test

import "testing"

// requireSparse does nothing here. Only the Linux version checks the disk space of a file.
func requireSparse(*testing.T, string) {}
