//go:build !windows

package vfs_test

import "testing"

// asUnix is for systems that have errors of their own.
func asUnix(err error) error { return err }

func needPOSIXNames(*testing.T) {}
