// Package vfstest provides file systems for tests. [Mem] keeps files in memory
// and simulates crashes and power loss. [Fault] wraps any [vfs.FS] to record
// operations and inject errors.
package vfstest
