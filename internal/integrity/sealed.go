package integrity

import (
	"context"
	"errors"

	"example.com/jlq/internal/storage/segment"
)

// VerifySealed checks one sealed segment of the log that meta describes. It returns
// the first problem as a [*segment.CorruptError].
func (l *Log) VerifySealed(ctx context.Context, meta *segment.Meta, pair segment.Pair) error {
	h, err := l.Open(pair)
	if err != nil {
		return err
	}
	var damage error
	v := &verifier{layout: &layout{Log: l, meta: meta}, ctx: ctx, totals: new(Totals), yield: func(p Problem) bool {
		if !p.Note {
			damage = &segment.CorruptError{Path: p.Path, Offset: p.Offset, Records: p.Records, Position: p.Position, Err: errors.New(p.Reason)}
		}
		return p.Note
	}}
	if err := v.segment(h, false); damage == nil {
		return err
	}
	return damage
}
