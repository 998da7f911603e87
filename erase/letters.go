package erase

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
)

// checkLetters looks for dead letters whose offset a repair has given to another record. It fails if that offset is
// selected, because the erasure would destroy what may be the only copy of a record. Otherwise it reports them as
// unreached by a selection of offsets, because they may hold a selected record.
func (p *part) checkLetters(ctx context.Context) error {
	selected := erasure.NewList(p.entry)
	list, err := erasure.Load(p.location())
	if err != nil {
		return err
	}
	return p.read(p.Path, func(log *reader.Log) (refusal error) {
		check := func(dir string, number uint64, l *deadletter.Letter) {
			changes := selected.Changes(l.Offset, l.Offset+1)
			if refusal != nil || l.Offset < p.trimmed.start || !changes && len(p.ranges) == 0 || p.matchesLetter(l) {
				return
			}
			record, err := log.Get(l.Offset)
			switch {
			case errors.Is(err, reader.ErrErased), err == nil && mayHold(l, record, list):
			case err == nil && changes:
				refusal = fmt.Errorf("%s: nothing was erased: a dead letter for offset %d holds another record than the log does, and would change too; "+
					"save it with 'jlq get %[3]s %[4]d' if you need it, run 'jlq erase --execute %[3]s %[4]d', and repeat the command",
					p.Path, l.Offset, human.ShellPath(dir), number)
			default:
				p.miss(KindDeadLetters, p.paths.Dead.Path())
			}
		}
		// This is a dry run. Unreadable dead letters must not keep a secret in the log. eraseLetters meets the same error, and returns it.
		_, _ = deadletter.Erase(ctx, p.location(), deadletter.Erasure{Visit: check})
		return errors.Join(refusal, context.Cause(ctx))
	})
}

// matchesLetter reports whether the filter selects l by its own record.
func (p *part) matchesLetter(l *deadletter.Letter) bool {
	if p.Where == nil || l.Left {
		return false
	}
	match, err := private.Of(p.Where).Compiled().Match(l.Data())
	return match && err == nil
}

// mayHold reports whether l can be a copy of record, the log's record at l.Offset. list holds the log's erasures.
func mayHold(l *deadletter.Letter, record []byte, list *erasure.List) bool {
	if jsonl.IsBlank(record) {
		return true
	}
	if l.Left {
		return l.Check == "" || l.Check == position.Check(record) || list.Changes(l.Offset, l.Offset+1)
	}
	record, copied := bytes.TrimSpace(record), bytes.TrimSpace(l.Data())
	if len(record) != len(copied) {
		return false
	}
	// An interrupted erasure may have masked only one of the two.
	for i, b := range record {
		if b != copied[i] && b != erasure.Asterisk && copied[i] != erasure.Asterisk {
			return false
		}
	}
	return true
}
