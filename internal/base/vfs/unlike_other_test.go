//go:build !windows

package vfs_test

// asUnix is for systems that have errors of their own.
func asUnix(err error) error { return err }
