package vfstest

import (
	"io/fs"
	"os"

	"example.com/jlq/internal/base/vfs"
)

// Lock implements [vfs.FS].
func (m *Mem) Lock(name string) (l vfs.Lock, err error) {
	busy := false
	err = m.do("lock", name, func() error {
		n, err := m.find(name)
		if err != nil {
			return err
		}
		if busy = m.locks[n]; !busy {
			m.locks[n] = true
			l = &memLock{m: m, node: n, name: name, info: n.info()}
		}
		return nil
	})
	if busy {
		return nil, &vfs.LockedError{Path: name, PID: os.Getpid()}
	}
	return l, err
}

// Locked implements [vfs.FS].
func (m *Mem) Locked(dir string) (locked bool, err error) {
	err = m.do("test lock", dir, func() error {
		n, err := m.find(dir)
		locked = m.locks[n]
		return err
	})
	return locked, err
}

// memLock locks a node, not a name.
type memLock struct {
	m      *Mem
	node   *node
	name   string
	info   vfs.Info
	closed bool
}

func (l *memLock) Info() vfs.Info { return l.info }

func (l *memLock) Close() error {
	return l.m.do("unlock", l.name, func() error {
		if l.closed {
			return fs.ErrClosed
		}
		l.closed = true
		delete(l.m.locks, l.node)
		return nil
	})
}
