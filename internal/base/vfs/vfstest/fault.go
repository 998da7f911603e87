package vfstest

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// OpKind is a kind of operation.
type OpKind int

// The kinds of operations. OpStat covers names, open files and reading a label. OpClose covers
// files and locks.
const (
	OpOpen OpKind = iota
	OpWrite
	OpWriteAt
	OpReadAt
	OpTruncate
	OpSync
	OpSyncDir
	OpRename
	OpRemove
	OpLink
	OpMkdir
	OpStat
	OpLock
	OpList
	OpClose
	OpLabel
)

var opNames = [...]string{
	"open", "write", "writeat", "readat", "truncate", "sync", "syncdir",
	"rename", "remove", "link", "mkdir", "stat", "lock", "list", "close", "label",
}

// String returns the name that errors use.
func (k OpKind) String() string {
	if k < 0 || int(k) >= len(opNames) {
		return fmt.Sprintf("op(%d)", int(k))
	}
	return opNames[k]
}

// Changes reports whether an operation of this kind can change the state after a crash. Crashing
// before any other operation is equivalent to crashing after it.
func (k OpKind) Changes() bool {
	return !slices.Contains([]OpKind{OpReadAt, OpStat, OpLock, OpList, OpClose}, k)
}

// Op describes one operation on a file system.
type Op struct {
	N    int // the operation's sequence number, from 1
	Kind OpKind
	Path string
	To   string // the new name in a rename or link
	Off  int64  // the position, or the new size of a truncate
	Size int    // bytes to read or write
}

// ShortWrite is an injected error that lets the first N bytes of a write
// reach the file and then fails with Err.
type ShortWrite struct {
	N   int
	Err error
}

// Error implements error.
func (e ShortWrite) Error() string { return fmt.Sprintf("short write of %d bytes: %v", e.N, e.Err) }

// Unwrap returns Err.
func (e ShortWrite) Unwrap() error { return e.Err }

// CrashAt returns a hook for [NewFault] that fails the n-th operation, from
// 1, and all that follow with [ErrCrashed].
func CrashAt(n int) func(Op) error {
	return func(op Op) error {
		if op.N >= n {
			return ErrCrashed
		}
		return nil
	}
}

// Fault wraps a file system, records every operation, and lets a hook fail it. It is neither a
// [vfs.Mapper] nor a [vfs.Networker], so no access bypasses the hook.
type Fault struct {
	fs   vfs.FS
	hook func(Op) error
	mu   sync.Mutex
	ops  []Op
}

// NewFault wraps fs. If hook is not nil, the goroutine of each operation calls it first. If it
// returns an error, the operation fails without effect. There are two exceptions: a [ShortWrite]
// writes a prefix, and a close always closes.
func NewFault(fs vfs.FS, hook func(Op) error) *Fault { return &Fault{fs: fs, hook: hook} }

// Ops returns the operations so far.
func (f *Fault) Ops() []Op {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.ops)
}

// Syncs returns the number of syncs of files and directories so far.
func (f *Fault) Syncs() int {
	return len(slices.DeleteFunc(f.Ops(), func(op Op) bool { return op.Kind != OpSync && op.Kind != OpSyncDir }))
}

// before records an operation and calls the hook.
func (f *Fault) before(op Op) error {
	f.mu.Lock()
	op.N = len(f.ops) + 1
	f.ops = append(f.ops, op)
	f.mu.Unlock()
	if f.hook == nil {
		return nil
	}
	err := f.hook(op)
	if _, ok := errors.AsType[*fs.PathError](err); ok || err == nil {
		return err
	}
	return &fs.PathError{Op: op.Kind.String(), Path: op.Path, Err: err}
}

// run does an operation that returns only an error.
func (f *Fault) run(op Op, do func() error) error {
	if err := f.before(op); err != nil {
		return err
	}
	return do()
}

// get does an operation that returns a value.
func get[T any](f *Fault, op Op, do func() (T, error)) (v T, err error) {
	if err := f.before(op); err != nil {
		return v, err
	}
	return do()
}

// Open implements [vfs.FS].
func (f *Fault) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return get(f, Op{Kind: OpOpen, Path: name}, func() (vfs.File, error) {
		file, err := f.fs.Open(name, flag, perm)
		if err != nil {
			return nil, err
		}
		return &faultFile{File: file, f: f}, nil
	})
}

// Mkdir implements [vfs.FS].
func (f *Fault) Mkdir(name string, perm fs.FileMode) error {
	return f.run(Op{Kind: OpMkdir, Path: name}, func() error { return f.fs.Mkdir(name, perm) })
}

// Remove implements [vfs.FS].
func (f *Fault) Remove(name string) error {
	return f.run(Op{Kind: OpRemove, Path: name}, func() error { return f.fs.Remove(name) })
}

// Rename implements [vfs.FS].
func (f *Fault) Rename(oldname, newname string) error {
	return f.run(Op{Kind: OpRename, Path: oldname, To: newname},
		func() error { return f.fs.Rename(oldname, newname) })
}

// Link implements [vfs.FS].
func (f *Fault) Link(oldname, newname string) error {
	return f.run(Op{Kind: OpLink, Path: oldname, To: newname},
		func() error { return f.fs.Link(oldname, newname) })
}

// Stat implements [vfs.FS].
func (f *Fault) Stat(name string) (vfs.Info, error) {
	return get(f, Op{Kind: OpStat, Path: name}, func() (vfs.Info, error) { return f.fs.Stat(name) })
}

// Claimed implements [vfs.FS]. It counts as an [OpStat].
func (f *Fault) Claimed(dir string) (bool, error) {
	return get(f, Op{Kind: OpStat, Path: dir}, func() (bool, error) { return f.fs.Claimed(dir) })
}

// Lstat implements [vfs.FS].
func (f *Fault) Lstat(name string) (vfs.Info, error) {
	return get(f, Op{Kind: OpStat, Path: name}, func() (vfs.Info, error) { return f.fs.Lstat(name) })
}

// List implements [vfs.FS].
func (f *Fault) List(dir string) ([]string, error) {
	return get(f, Op{Kind: OpList, Path: dir}, func() ([]string, error) { return f.fs.List(dir) })
}

// AppendOnly implements [vfs.Protector]. It cannot fail, so it does not count as an operation.
func (f *Fault) AppendOnly(name string) bool {
	p, ok := f.fs.(vfs.Protector)
	return ok && p.AppendOnly(name)
}

// Immutable implements [vfs.Protector]. It does not count as an operation either.
func (f *Fault) Immutable(name string) bool {
	p, ok := f.fs.(vfs.Protector)
	return ok && p.Immutable(name)
}

// SyncDir implements [vfs.FS].
func (f *Fault) SyncDir(dir string) error {
	return f.run(Op{Kind: OpSyncDir, Path: dir}, func() error { return f.fs.SyncDir(dir) })
}

// Lock implements [vfs.FS].
func (f *Fault) Lock(name string) (vfs.Lock, error) {
	return get(f, Op{Kind: OpLock, Path: name}, func() (vfs.Lock, error) {
		l, err := f.fs.Lock(name)
		if err != nil {
			return nil, err
		}
		return &faultLock{l, f, name}, nil
	})
}

// close always closes, so that an injected error does not leak a descriptor.
func (f *Fault) close(path string, do func() error) error {
	err := f.before(Op{Kind: OpClose, Path: path})
	if cerr := do(); err == nil {
		err = cerr
	}
	return err
}

type faultLock struct {
	vfs.Lock
	f    *Fault
	name string
}

func (l *faultLock) Close() error { return l.f.close(l.name, l.Lock.Close) }

// faultFile is an open file of a [Fault].
type faultFile struct {
	vfs.File
	f *Fault
}

func (f *faultFile) ReadAt(p []byte, off int64) (int, error) {
	return get(f.f, Op{Kind: OpReadAt, Path: f.Name(), Off: off, Size: len(p)},
		func() (int, error) { return f.File.ReadAt(p, off) })
}

func (f *faultFile) WriteAt(p []byte, off int64) (int, error) {
	return f.write(Op{Kind: OpWriteAt, Path: f.Name(), Off: off, Size: len(p)}, p,
		func(p []byte) (int, error) { return f.File.WriteAt(p, off) })
}

func (f *faultFile) Write(p []byte) (int, error) {
	return f.write(Op{Kind: OpWrite, Path: f.Name(), Size: len(p)}, p, f.File.Write)
}

func (f *faultFile) write(op Op, p []byte, do func([]byte) (int, error)) (int, error) {
	err := f.f.before(op)
	short, ok := errors.AsType[ShortWrite](err)
	switch {
	case err == nil:
		return do(p)
	case !ok:
		return 0, err
	}
	n, werr := do(p[:max(0, min(short.N, len(p)))])
	if werr != nil {
		return n, werr
	}
	return n, &fs.PathError{Op: op.Kind.String(), Path: op.Path, Err: short.Err}
}

func (f *faultFile) Truncate(size int64) error {
	return f.f.run(Op{Kind: OpTruncate, Path: f.Name(), Off: size}, func() error { return f.File.Truncate(size) })
}

func (f *faultFile) Sync() error { return f.f.run(Op{Kind: OpSync, Path: f.Name()}, f.File.Sync) }

func (f *faultFile) SyncModTime(t time.Time) error {
	return f.f.run(Op{Kind: OpSync, Path: f.Name()}, func() error { return f.File.SyncModTime(t) })
}

func (f *faultFile) Stat() (vfs.Info, error) {
	return get(f.f, Op{Kind: OpStat, Path: f.Name()}, f.File.Stat)
}

// Label implements [vfs.Labeler].
func (f *faultFile) Label() (string, error) {
	return get(f.f, Op{Kind: OpStat, Path: f.Name()}, func() (string, error) {
		if l, ok := f.File.(vfs.Labeler); ok {
			return l.Label()
		}
		return "", f.noLabels()
	})
}

// SetLabel implements [vfs.Labeler].
func (f *faultFile) SetLabel(text string) error {
	return f.f.run(Op{Kind: OpLabel, Path: f.Name(), Size: len(text)}, func() error {
		if l, ok := f.File.(vfs.Labeler); ok {
			return l.SetLabel(text)
		}
		return f.noLabels()
	})
}

func (f *faultFile) noLabels() error {
	return &fs.PathError{Op: OpLabel.String(), Path: f.Name(), Err: errors.ErrUnsupported}
}

func (f *faultFile) Close() error { return f.f.close(f.Name(), f.File.Close) }
