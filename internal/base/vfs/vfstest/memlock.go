package vfstest

import (
	"io/fs"
	"os"
	"sync/atomic"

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
		if busy = m.locks[n] != nil; !busy {
			m.locks[n] = &memLock{m: m, node: n, name: name, info: n.info()}
			l = m.locks[n]
		}
		return nil
	})
	if busy {
		return nil, &vfs.LockedError{Path: name, PID: os.Getpid()}
	}
	return l, err
}

// Claimed implements [vfs.FS].
func (m *Mem) Claimed(dir string) (claimed bool, err error) {
	err = m.do("test lock", dir, func() error {
		n, err := m.find(dir)
		claimed = m.locks[n] != nil && m.locks[n].claimed.Load()
		return err
	})
	return claimed, err
}

// memLock locks a node, not a name.
type memLock struct {
	m      *Mem
	node   *node
	name   string
	info   vfs.Info
	closed bool

	claimed atomic.Bool
}

func (l *memLock) Info() vfs.Info { return l.info }

func (l *memLock) Claim() { l.claimed.Store(true) }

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
