package vfstest

import (
	"math"
	"sync/atomic"
	"syscall"
)

// BlockBytes is the size of the blocks of a [Disk].
const BlockBytes = 4096

// Disk is a [Mem] of limited size, and a [vfs.Gauge]. As on ext4, a file takes whole blocks and a directory takes one.
// A write or a Mkdir that does not fit fails with ENOSPC.
type Disk struct {
	*Fault
	// VolumeBytes is the size that Space reports, which includes the files of other programs. Set it before any use.
	VolumeBytes uint64

	mem    *Mem
	blocks atomic.Int64 // the blocks that the files of mem may take
}

// NewDisk returns mem as a disk that has ample space until [Disk.Leave] is called. hook is as for [NewFault].
func NewDisk(mem *Mem, hook func(Op) error) *Disk {
	d := &Disk{mem: mem, VolumeBytes: math.MaxInt32 * BlockBytes}
	d.blocks.Store(math.MaxInt32)
	d.Fault = NewFault(mem, func(op Op) error {
		if hook != nil {
			if err := hook(op); err != nil {
				return err
			}
		}
		if n := d.needs(op); n > 0 && n > d.free() {
			return syscall.ENOSPC
		}
		return nil
	})
	return d
}

// Leave resizes the disk so that the given number of blocks is free, as if another program had taken or freed the rest.
func (d *Disk) Leave(blocks int64) { d.blocks.Store(d.used() + blocks) }

// Space implements [vfs.Gauge].
func (d *Disk) Space(string) (free, total uint64, _ error) {
	return uint64(d.free()) * BlockBytes, d.VolumeBytes, nil
}

func (d *Disk) free() int64 { return max(0, d.blocks.Load()-d.used()) }

// needs returns the number of new blocks that op takes.
func (d *Disk) needs(op Op) int64 {
	if op.Kind != OpMkdir && op.Kind != OpWrite && op.Kind != OpWriteAt {
		return 0
	}
	info, err := d.mem.Stat(op.Path)
	switch {
	case op.Kind == OpWrite:
		return blocksOf(info.Size+int64(op.Size)) - blocksOf(info.Size)
	case op.Kind == OpWriteAt:
		return blocksOf(op.Off+int64(op.Size)) - blocksOf(info.Size)
	case err != nil:
		return 1
	}
	return 0
}

// used returns the number of blocks of all files and directories that have a name.
func (d *Disk) used() (blocks int64) {
	d.mem.mu.Lock()
	defer d.mem.mu.Unlock()
	seen := map[*node]bool{}
	var count func(*node)
	count = func(n *node) {
		if seen[n] {
			return
		}
		seen[n] = true
		blocks += blocksOf(int64(len(n.data)))
		if n.mode.IsDir() {
			blocks++
		}
		for _, entry := range n.entries {
			count(entry)
		}
	}
	count(d.mem.root)
	return blocks
}

func blocksOf(size int64) int64 { return (size + BlockBytes - 1) / BlockBytes }
