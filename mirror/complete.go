package mirror

import (
	"context"
	"errors"
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/segment"
)

// checkComplete fails if the destination lacks a sealed segment, or has one of the wrong size. Copy only appends, so
// it would otherwise report success for a log with a hole. No record is read.
func (*files) checkComplete(ctx context.Context, l *link) error {
	dest, err := l.read(l.to, nil)
	if err != nil {
		return err
	}
	defer dest.Close() // it was only read
	from, next, err := dest.Bounds(ctx)
	if err != nil {
		return l.damagedCopy(err)
	}
	log := private.Of(dest.Log)
	for _, pair := range log.Files() {
		to := min(pair.Base, next)
		if from < to && !log.Complete(ctx, from, to) {
			// The retention of the copy may just have dropped the segment.
			if start, _, err := dest.Bounds(ctx); err != nil {
				return l.damagedCopy(err)
			} else if start < to {
				return l.damagedCopy(&segment.CorruptError{Path: l.to.String(), Offset: from, Records: to - from, Position: -1,
					Err: errors.New("a segment is missing or has the wrong size")})
			}
		}
		from = max(from, to)
	}
	return nil
}

// damagedCopy adds the remedy to an error that reports damage to a local destination.
func (l *link) damagedCopy(err error) error {
	if _, repairable := l.to.backend.(directory); !repairable || !isDamage(err) {
		return err
	}
	return fmt.Errorf("%w; mirror only appends, so run 'jlq repair --from %s %s'",
		err, human.ShellPath(l.from.String()), human.ShellPath(l.to.String()))
}
