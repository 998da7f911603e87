package partition

import (
	"sync"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// SetParentSynced says that the caller syncs the directory above the log before the first append, so that the
// partitions of a topic can share that sync.
func (o *privateOptions) SetParentSynced() { o.parentSynced = true }

// PostponeSyncs lets a log that needs no repair open without a sync of its files, for a caller that may never change
// it. Open still locks and checks the log, and starts its background jobs.
func (o *privateOptions) PostponeSyncs() { o.postpone = true }

// postponedSyncs holds syncs that recovery has left until the log is first changed. They guard against a killed writer
// or an editor that has renamed or truncated a file without a sync. It is safe for concurrent use.
//
//	a power loss       leaves
//	before the syncs   what it would have left if the log had not been opened
//	between them       the same as during a recovery that postpones nothing
//	after them         the files on which the append, roll or trim relies
type postponedSyncs struct {
	mu    sync.Mutex
	syncs []func() error
	err   error // why a sync failed; it is never retried
}

// set replaces the syncs of any earlier recovery.
func (p *postponedSyncs) set(syncs []func() error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.syncs = syncs
}

// run does the remaining syncs. An error is permanent and matches [segment.ErrUncertain], unless a sync could not even
// start for lack of a file descriptor.
func (p *postponedSyncs) run() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ; len(p.syncs) > 0 && p.err == nil; p.syncs = p.syncs[1:] {
		if err := p.syncs[0](); vfs.Exhausted(err) {
			return err
		} else if err != nil {
			p.err = segment.Uncertain(err)
		}
	}
	return p.err
}
