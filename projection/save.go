package projection

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/position"
)

// save stores a snapshot unless the stored one is current, and then lets retention drop the records that it includes.
// The state must be complete.
func (p *Projection[S]) save(ctx context.Context) error {
	if err := p.reopenLog(); err != nil {
		return err
	}
	// A state that the log has outdated must not replace a snapshot that may still be valid.
	result, err := p.resume(ctx, p.origin.at)
	if err != nil || result.Diverged() || result.Verdict == position.Trimmed {
		return err
	}
	if key := p.origin.key(); key != p.saved {
		if err := p.store(ctx, result.Now.Start); err != nil {
			return err
		}
		p.saved = key
	}
	return p.hold(ctx, p.origin.at)
}

// store replaces the snapshot. start is the first offset of the log.
func (p *Projection[S]) store(ctx context.Context, start uint64) error {
	state, err := encodeState(p.state)
	if err != nil {
		return fmt.Errorf("%s: cannot save the state: %w", p.file.path, err)
	}
	from, next := p.origin, p.origin.at.Offset
	s := &snapshot{
		Format: format, Version: p.opts.Version, Position: from.at.String(), Group: p.group,
		Skipped: from.skipped, Erasures: from.erasures, HoldsErased: from.holdsErased, State: state,
	}
	// If the last applied record was trimmed, its segment was sealed and synced.
	if next > start {
		if err := private.Of(p.log).SyncBefore(next); errors.Is(err, fs.ErrPermission) {
			p.warn("cannot sync the log, so a power loss may make the snapshot unusable", "error", err)
		} else if err != nil {
			return err
		}
		// Shorter runs are hashed too, because retention may soon drop the start of a long one.
		s.Recent = map[uint64]string{}
		for n, first := uint64(2), next; n <= recentRecords && first > start; n *= 2 {
			first = max(start, next-min(next, n))
			recent, err := hashRecords(ctx, p.log, first, next)
			if err != nil {
				break // A record that was trimmed or damaged after it was applied does not prevent the snapshot.
			}
			s.Recent[first] = recent
		}
	}
	return p.file.store(s)
}

// key returns a text that differs between origins. It is never empty.
func (o origin) key() string {
	return fmt.Sprint(o.at.String(), " ", o.skipped, " ", o.erasures, " ", o.holdsErased)
}
