package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

// errInUse ends the withdrawal of a group without a change to the offsets file.
var errInUse = errors.New("the group is in use")

// noteReturned notes that the consumer gets err, which may be nil, as the result of a fetch.
func (p *loop) noteReturned(err error) {
	if !p.handles && p.m.unstarted.Load() && vfs.Shortage(err) {
		p.m.returnedShortage.Store(true)
	}
}

// failedToStart reports whether the member has created its group, and has lacked the disk space or the descriptors to
// begin consuming ever since. A caller that has got no such error relies on the group to keep its records, as one does
// that joins only to register it.
func (m *Member) failedToStart() bool {
	return m.unstarted.Load() && m.returnedShortage.Load() && vfs.Shortage(private.Of(m).Failing())
}

// withdrawAfter removes a group that the caller has created, because the step that followed has failed with cause. It
// returns cause, and any error of the removal. own has the generations of the caller's claims, by partition.
func (g *Group) withdrawAfter(ctx context.Context, cause error, own map[int]uint64) error {
	if errors.Is(cause, store.ErrUnavailable) {
		return cause // The removal would wait for the cluster once more, and fail too.
	}
	return errors.Join(cause, g.withdraw(context.WithoutCancel(ctx), own))
}

// withdraw removes a new group that could not start, because it would hold back all retention. It keeps a group that has
// a member, or that anyone else has claimed or moved. own has the generations of the caller's claims, by partition.
// After a crash, the group is either registered or removed.
func (g *Group) withdraw(ctx context.Context, own map[int]uint64) error {
	var numbers []int
	err := offsets.Shrink(g.src.paths, g.opts.Mode, func(f *offsets.File) error {
		members, err := g.Members()
		if err != nil {
			return err
		}
		// A member that joins after this check finds the group missing, and registers it again.
		if len(members) > 0 || f.Groups[g.name] == nil {
			return errInUse
		}
		numbers = g.entryNumbers(*f)
		for _, n := range numbers {
			// Each claim and each move increments the generation, and the caller accounts for at most one.
			if e, _ := f.Lookup(g.name, g.src.key(n)); e.Gen > min(own[n], 1) {
				return errInUse
			}
		}
		delete(f.Groups, g.name)
		return nil
	})
	if errors.Is(err, errInUse) || errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("the new group %s could not start, and may hold back retention until you run 'jlq group delete %s %[1]s': %[3]w",
			g.name, human.ShellPath(g.src.paths.Path), err)
	}
	// The lock directories hold no state, so it does no harm if the cause of the failure also keeps them from being removed.
	_ = g.withClaims(ctx, numbers, func(claims []*claim) error {
		g.removeLockDirs(claims)
		return nil
	})
	return nil
}
