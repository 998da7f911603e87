package projection

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
)

// unusable is the reason why a snapshot cannot be used. It is worded to follow "because".
type unusable string

func (u unusable) Error() string { return string(u) }

const errNoSnapshot unusable = "there is no snapshot"

// start chooses the group, and restores the first state.
func (p *Projection[S]) start(ctx context.Context) error {
	stored, loadErr := p.file.load()
	warnings, err := p.chooseGroup(stored)
	if err != nil {
		return err
	}
	// If this fails, the snapshot may only be misplaced, and its group must not be deleted.
	if err := p.restore(ctx, stored, loadErr); err != nil {
		return err
	}
	for _, warning := range warnings {
		p.warn(warning)
	}
	return nil
}

// restore sets the state to that of the snapshot, or else to the state before offset 0. stored and loadErr are the
// results of [snapshotFile.load]. No view may be running.
func (p *Projection[S]) restore(ctx context.Context, stored *snapshot, loadErr error) error {
	identity, err := p.loc.Identify(ctx)
	if err != nil {
		return err
	}
	p.instance = identity.Instance
	state, err := new(S), loadErr
	if err == nil {
		err = stored.decode(p.opts.Version, state)
	}
	var from origin
	if err == nil {
		from, err = p.validate(ctx, stored)
	}
	if reason, ok := errors.AsType[unusable](err); ok {
		return p.startOver(ctx, reason)
	} else if err != nil {
		return err
	}
	p.state, p.origin, p.saved = state, from, stored.origin().key()
	// The process that stored the snapshot may have been killed before it synced the directory.
	if err := p.file.sync(); err != nil {
		return err
	}
	return p.hold(ctx, from.at)
}

// validate returns the origin of the stored state. The error is of type [unusable] if that state must be rebuilt.
func (p *Projection[S]) validate(ctx context.Context, stored *snapshot) (origin, error) {
	from := stored.origin()
	result, err := p.resume(ctx, from.at)
	switch {
	case err != nil:
		return origin{}, err
	case result.Diverged():
		return origin{}, errOtherHistory
	case result.Verdict == position.Trimmed:
		return origin{}, &TrimmedError{Log: p.loc.String(), From: from.at.Offset, Start: result.Now.Start, reason: "the snapshot " + p.file.path + " ends there"}
	}
	for _, offset := range p.opts.Skip {
		if offset < from.at.Offset && !slices.Contains(from.skipped, offset) {
			return origin{}, unusable(fmt.Sprintf("the snapshot includes offset %d, which Options.Skip lists", offset))
		}
	}
	erasures, err := p.erasures.hash(p.log, from.at.Offset)
	if err != nil {
		return origin{}, err
	}
	for _, first := range slices.Sorted(maps.Keys(stored.Recent)) {
		if first < result.Now.Start || erasures != from.erasures {
			continue
		}
		recent, err := hashRecords(ctx, p.log, first, from.at.Offset)
		if err != nil {
			continue // Damage in these records is no reason to give up a state that has them.
		}
		if recent != stored.Recent[first] {
			return origin{}, errOtherHistory
		}
		break
	}
	if erasures != from.erasures || from.holdsErased {
		if result.Now.Start == 0 {
			return origin{}, unusable("records that the snapshot includes were erased")
		}
		p.warnOfErased()
		from.erasures, from.holdsErased = erasures, true
	}
	from.at = result.At()
	return from, nil
}

const errOtherHistory unusable = "the log was restored, repaired or replaced after the snapshot was saved"

// startOver sets the state to the one before offset 0.
func (p *Projection[S]) startOver(ctx context.Context, reason unusable) error {
	// This check comes first, because a group at offset 0 would stop the retention of a log that it cannot use.
	start, _, err := p.log.Bounds(ctx)
	if err != nil {
		return err
	}
	if start > 0 {
		return &TrimmedError{Log: p.loc.String(), Start: start, reason: fmt.Sprintf("%s (%s)", reason, p.file.path)}
	}
	if reason != errNoSnapshot {
		p.warn("rebuilding the state from offset 0, because " + string(reason))
	}
	p.state, p.origin, p.saved = new(S), origin{}, ""
	return p.hold(ctx, position.Position{})
}

// resume compares a position with the log. It detects two restores that the position alone would miss: a copy that has
// taken the place of the log, and a record at the position that is no longer erased.
func (p *Projection[S]) resume(ctx context.Context, at position.Position) (position.Result, error) {
	result, err := private.Of(p.log).Resume(ctx, at)
	if err != nil || result.Diverged() {
		return result, err
	}
	identity, err := p.loc.Identify(ctx)
	unerased := at.Check == "" && result.Now.Check != ""
	if identity.Instance != p.instance || unerased {
		result.Verdict = position.Truncated
	}
	return result, err
}

func (p *Projection[S]) warnOfErased() {
	p.warn("the state and its snapshot keep the effect of records that were erased, because the records for a rebuild were trimmed")
}

// recentRecords is how many records before a snapshot it has a hash of. A position covers only the last one, and
// events are often equal, so a restored log that has grown again could pass that check by chance.
const recentRecords = 256

// hashRecords returns the start of the SHA-256 of the lines [from, to). It fails if a repair has left a blank line in
// place of one of those records.
func hashRecords(ctx context.Context, log *reader.Log, from, to uint64) (string, error) {
	erasures, err := private.Of(log).Erasures()
	if err != nil {
		return "", err
	}
	sum, next := sha256.New(), from
	for lines, err := range log.View(ctx, reader.ViewOptions{}).Blocks(from, to) {
		if err != nil {
			return "", err
		}
		if lines.First != next {
			break
		}
		for line := range bytes.Lines(lines.Data) {
			if jsonl.IsBlank(line) && !erasures.Erased(next) {
				return "", fmt.Errorf("the record at offset %d was lost", next)
			}
			sum.Write(line)
			next++
		}
	}
	if next != to {
		return "", fmt.Errorf("the record at offset %d: %w", next, fs.ErrNotExist)
	}
	return hex.EncodeToString(sum.Sum(nil))[:position.CheckDigits], nil
}

// erasureCache remembers the last result of hash, because a list can have a million items.
type erasureCache struct {
	list   *erasure.List
	before uint64
	sum    string
}

// hash identifies the finished erasures of the records before an offset. It returns "" if there are none. An unfinished
// erasure does not count, because a read can still return its records.
func (c *erasureCache) hash(log *reader.Log, before uint64) (string, error) {
	list, err := private.Of(log).Erasures()
	if err != nil || list == nil {
		return "", err
	}
	before = min(before, list.End())
	if list == c.list && before == c.before {
		return c.sum, nil
	}
	var text []byte
	erased := list.WithoutPending().Within(0, before)
	for _, r := range erased.Records {
		text = fmt.Appendf(text, "%d %d\n", r.From, r.To)
	}
	for _, m := range erased.Masks {
		text = fmt.Appendf(text, "%d %d %d\n", m.Offset, m.Start, m.End)
	}
	*c = erasureCache{list: list, before: before}
	if len(text) > 0 {
		c.sum = position.Check(text)
	}
	return c.sum, nil
}
