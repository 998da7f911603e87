package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// bothErasures returns the erasures of the source and of dest as one list. The records that it names may differ in the
// listed bytes, because either log can be erased without the other.
func (l *link) bothErasures(dest *openLog) (*erasure.List, error) {
	a, err := private.Of(l.source.Log).Erasures()
	if err != nil {
		return nil, err
	}
	b, err := private.Of(dest.Log).Erasures()
	return erasure.NewList(append(a.Entries(), b.Entries()...)...), err
}

// erasedIn returns the lines of the records [first, next) as they are once list is applied.
func erasedIn(list *erasure.List, first, next uint64, lines []byte) []byte {
	if list.Changes(first, next) {
		lines = bytes.Clone(lines)
		list.Apply(first, lines)
	}
	return lines
}

// shownIn returns the part of e that the lines of c bear out: its records that are blank, and its masks over asterisks.
func shownIn(e erasure.Entry, c chunk) erasure.Entry {
	listed := erasure.NewList(e.Within(c.first, c.next))
	shown := erasure.Entry{Time: e.Time, Reason: e.Reason}
	if listed == nil {
		return shown
	}
	offset := c.first
	for line := range bytes.Lines(c.lines) {
		record := bytes.TrimSuffix(line, newline)
		if listed.Explains(offset, record) {
			shown.Add(offset)
		}
		for _, m := range listed.Within(offset, offset+1).Masks {
			// A later erasure may have blanked the masked record.
			if m.End <= len(record) && len(bytes.Trim(record[m.Start:m.End], "*")) == 0 || erasure.IsBlank(record) {
				shown.Masks = append(shown.Masks, m)
			}
		}
		offset++
	}
	return shown
}

// listErased lists the erased and masked records of b in the destination, before it gets them. It refuses a record
// that the destination had erased before it lost its end, because copying that would bring it back.
func (l *link) listErased(ctx context.Context, b *batch) error {
	if !bytes.Equal(erasedIn(l.erasedAhead, b.first, b.next(), b.lines), b.lines) {
		return diverged(l.from, l.to, "it lists an erasure at %s, past its end, but the source has not erased that; "+
			"erase it in the source, or run 'jlq repair %s' to forget the erasure",
			offsetsText([]erasure.Entry{l.erasedAhead.Within(b.first, b.next())}), human.ShellPath(l.to.String()))
	}
	if b.lines[0] != erasure.Blank && !bytes.Contains(b.lines, []byte{'\n', erasure.Blank}) && bytes.IndexByte(b.lines, erasure.Asterisk) < 0 {
		return nil
	}
	// An erasure lists its records before it changes them, so a list that is read after them has all that they show.
	list, err := private.Of(l.source.Log).Erasures()
	if err != nil || !list.Changes(b.first, b.next()) {
		return err
	}
	var entries []erasure.Entry
	for _, e := range list.Entries() {
		entries = append(entries, shownIn(e, chunk{first: b.first, next: b.next(), lines: b.lines}))
	}
	if dest, ok := l.to.backend.(*files); ok {
		return private.Of(dest.writer).ListErased(ctx, entries)
	}
	old, err := erasure.Load(l.to.Location)
	if err != nil {
		return err
	}
	data, err := old.With(entries...).Encode()
	if err == nil {
		err = l.to.storeFile(ctx, filename.Erasures, data)
	}
	if errors.Is(err, store.ErrTooLarge) || errors.Is(err, fs.ErrPermission) {
		l.warnOnce("cannot store the list of erasures, so readers of the copy and of a restored log take erased records for invalid ones; "+
			"keep a copy in a directory too", "log", l.to.String(), "error", errors.Unwrap(err))
		return nil
	}
	return err
}

// unapplied returns the parts of the source's erasures, list, that the destination lacks at its offsets from on.
func (l *link) unapplied(list *erasure.List, from uint64) (entries []erasure.Entry, err error) {
	if !list.Changes(from, l.next) {
		return nil, nil
	}
	own, err := erasure.Load(l.to.Location)
	if err != nil {
		return nil, err
	}
	finished := own.WithoutPending()
	for _, e := range list.Entries() {
		// A follower gets to an erasure that is in progress when it ends.
		if e = finished.Unlisted(e.Within(from, l.next)); !e.Empty() && !(e.Pending && l.Follow) {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// updateErasures deals with the records that the source has erased after they were copied. It applies those erasures if
// Options.Erasures is set, and otherwise warns of them. before is the destination's next offset at the previous call.
func (l *link) updateErasures(ctx context.Context, before uint64) error {
	list, err := private.Of(l.source.Log).Erasures()
	if err != nil || list == l.erased && !list.Changes(before, l.next) {
		return err
	}
	l.erased = list
	if l.Erasures && list != nil {
		return l.applyErasures(ctx, list)
	}
	entries, err := l.unapplied(list, l.start)
	l.warnOfErasures(l.to.Location, entries)
	return err
}

// noteErasures reports the erasures that only one of the logs has. Both hold the records [first, next).
func (c *checker) noteErasures(l *link, dest *openLog, first, next uint64) error {
	list, err := private.Of(l.source.Log).Erasures()
	if err != nil {
		return err
	}
	own, err := private.Of(dest.Log).Erasures()
	if err != nil {
		return err
	}
	extra := list.Unlisted(own.Within(first, next))
	for _, r := range extra.Changed() {
		c.addRange(Identical, l.to.String(), r.From, r.To, "erased only in the copy")
	}
	entries, err := l.unapplied(list, l.start)
	l.warnOfErasures(l.to.Location, entries)
	return err
}

// warnOfErasures names the records that the partition dest holds although the source has erased them.
func (j *job) warnOfErasures(dest store.Location, entries []erasure.Entry) {
	if len(entries) == 0 {
		return
	}
	n := notice.Newf(notice.ErasedKept, dest.String(), "the copy still holds what the source has erased at %s; %s", offsetsText(entries), j.erasureRemedy(dest))
	if _, repeated := j.warned.LoadOrStore(n.Error(), true); !repeated {
		notice.Log(j.Logger, n)
	}
}

// signedAsErased returns an error if the source erased the record at offset before it became an audit log, and the
// destination still holds that record. No checkpoint of the source can then match the destination.
func (l *link) signedAsErased(offset uint64) error {
	list, err := private.Of(l.source.Log).Erasures()
	if err != nil || l.signed != nil {
		return err
	}
	entries, err := l.unapplied(list, l.start)
	if err != nil || !erasure.NewList(entries...).Changes(offset, offset+1) {
		return err
	}
	return diverged(l.from, l.to, "it still holds what the source erased at offset %d before 'jlq audit init' signed the result; %s", offset, l.erasureRemedy(l.to.Location))
}

// erasureRemedy says how to remove from the partition dest what the source has erased.
func (j *job) erasureRemedy(dest store.Location) string {
	if !dest.Can(store.Segments) {
		return "nothing can be erased there, so mirror to a new destination, and then delete this one"
	}
	log, flags, action := j, "--erasures", "run"
	if j.lettersOf != nil {
		log, flags = j.lettersOf, "--erasures --groups"
	}
	if log.Follow {
		action = "stop this mirror and run"
	}
	return fmt.Sprintf("to erase that too, %s: jlq mirror %s %s %s", action, flags, human.ShellPath(log.from.String()), human.ShellPath(log.to.String()))
}

// offsetsText names the records that entries change, as in "offsets 3, 7 to 9".
func offsetsText(entries []erasure.Entry) string {
	const most = 10
	all := erasure.NewList(entries...).Within(0, math.MaxUint64)
	ranges := all.Changed()
	var parts []string
	for _, r := range ranges[:min(len(ranges), most)] {
		if r.To-r.From == 1 {
			parts = append(parts, fmt.Sprint(r.From))
		} else {
			parts = append(parts, fmt.Sprintf("%d to %d", r.From, r.To-1))
		}
	}
	text := strings.Join(parts, ", ")
	if len(ranges) > most {
		text += fmt.Sprintf(" and %d more", erasure.Count(ranges[most:]))
	}
	if erasure.Count(ranges) == 1 {
		return "offset " + text
	}
	return "offsets " + text
}

// checkErasuresOption refuses Options.Erasures for a destination whose records cannot change.
func (j *job) checkErasuresOption(to store.Location) error {
	if j.Erasures && !to.Can(store.Segments) {
		return fmt.Errorf("%s: %w: records cannot be erased on a cluster or in object storage; "+
			"mirror to a new destination without --erasures, and then delete this one", to, fs.ErrInvalid)
	}
	return nil
}
