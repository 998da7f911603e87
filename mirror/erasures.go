package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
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
	return erasure.Union(a, b), err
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

// loadInherited reads the erasures that the source remembers, before new records are copied. A following job reads them
// at most once in each interval of its checks, because on a cluster that takes a request.
func (l *link) loadInherited() error {
	if l.NoErasures || l.Follow && time.Since(l.source.rememberedAt) < poll {
		return nil
	}
	return l.source.loadRemembered()
}

// eraseRemembered erases in b what the source remembers as erased but still holds, so that a restore never stores those
// bytes. It sets b.inherited. c is the checkpoint that signs the records, or nil.
func (l *link) eraseRemembered(b *batch, c *merkle.Checkpoint) {
	b.inherited = nil
	if l.NoErasures || !l.source.remembered.Changes(b.first, b.next()) {
		return
	}
	list := l.source.remembered.Clip(b.first, b.next())
	if c != nil || l.signed != nil {
		// In an audit log, only a signed erasure leaves the root as it is.
		var signed erasure.Entry
		for _, run := range l.signedErased {
			signed.Records = append(signed.Records, erasure.Range{From: run.From, To: run.To()})
		}
		list = erasure.Without(list, erasure.Without(list, erasure.NewList(signed)))
	}
	if list != nil {
		list.Apply(b.first, b.lines)
		b.inherited = list
	}
}

// listErased lists the erased and masked records of b in the destination, before it gets them. It refuses a record
// that the destination had erased before it lost its end, because copying that would bring it back.
func (l *link) listErased(ctx context.Context, b *batch) error {
	if !bytes.Equal(erasedIn(l.erasedAhead, b.first, b.next(), b.lines), b.lines) {
		return diverged(l.from, l.to, "it lists an erasure at %s, past its end, but the source has not erased that; "+
			"erase it in the source, or run 'jlq repair %s' to forget the erasure",
			offsetsText(l.erasedAhead.Clip(b.first, b.next())), human.ShellPath(l.to.String()))
	}
	if b.lines[0] != erasure.Blank && !bytes.Contains(b.lines, []byte{'\n', erasure.Blank}) && bytes.IndexByte(b.lines, erasure.Asterisk) < 0 {
		return nil
	}
	// An erasure lists its records before it changes them, so a list that is read after them has all that they show.
	list, err := private.Of(l.source.Log).Erasures()
	if b.inherited != nil {
		list = erasure.Union(list, b.inherited)
	}
	if err != nil || !list.Changes(b.first, b.next()) {
		return err
	}
	var entries []erasure.Entry
	for _, e := range list.Entries() {
		entries = append(entries, shownIn(e, chunk{first: b.first, next: b.next(), lines: b.lines}))
	}
	if dest, ok := l.to.backend.(eraser); ok {
		return dest.listErased(ctx, entries)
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

// noteErasures reports the erasures that only one of the logs has. Both hold the records [first, next). A running mirror
// has until c.deadline to apply or remember them.
func (c *checker) noteErasures(ctx context.Context, l *link, first, next uint64) error {
	_, erasable := l.to.backend.(eraser)
	for {
		b, dest, err := l.readBacklog(ctx, l.start)
		if err != nil {
			return err
		}
		unknown := erasure.Without(b.inherited, dest.remembered)
		curable := unknown != nil || b.direct != nil && erasable
		if curable && time.Now().Before(c.deadline) && sleep(ctx, retry) == nil {
			continue
		}
		source, err := l.source.erasures()
		if err != nil {
			return err
		}
		add := func(v Verdict, list *erasure.List, reason string) {
			for _, r := range list.Changed() {
				c.addRange(v, l.to.String(), r.From, r.To, reason)
			}
		}
		add(Identical, erasure.Without(dest.listed.Clip(first, next), source.listed), "erased only in the copy")
		add(Behind, b.direct, "erased only in the source")
		add(Behind, unknown, "only the source remembers an erasure")
		l.warnOfBacklog(l.to, b)
		return nil
	}
}

// warnOfBacklog names the erased records that the partition dest holds.
func (j *job) warnOfBacklog(dest endpoint, b backlog) {
	if b.all() != nil {
		cmp.Or(j.lettersOf, j).keepsErased.Store(true)
	}
	remedy := j.erasureRemedy()
	if b.direct != nil {
		j.noticeOnce(notice.ErasedKept, dest, "the copy still holds what the source has erased at %s; %s", offsetsText(b.direct), remedy)
	}
	if b.inherited != nil {
		j.noticeOnce(notice.ErasedKept, dest, "the copy holds what was erased at %s, because the source has not applied that erasure; %s", offsetsText(b.inherited), remedy)
	}
}

// signedAsErased returns an error if the source erased the record at offset before it became an audit log, and the
// destination still holds that record. No checkpoint of the source can then match the destination.
func (l *link) signedAsErased(ctx context.Context, offset uint64) error {
	if l.signed != nil {
		return nil
	}
	b, _, err := l.readBacklog(ctx, l.start)
	if err != nil || !b.direct.Changes(offset, offset+1) {
		return err
	}
	return diverged(l.from, l.to, "it still holds what the source erased at offset %d before 'jlq audit init' signed the result; %s", offset, l.erasureRemedy())
}

// erasureRemedy says how to remove from the destination what the source has erased, or remembers as erased.
func (j *job) erasureRemedy() string {
	if _, ok := j.to.backend.(eraser); !ok {
		return "nothing can be erased there, so mirror to a new destination, and then " + cmp.Or(j.lettersOf, j).retirement()
	}
	log, action := cmp.Or(j.lettersOf, j), "run"
	if log.Follow {
		action = "stop this mirror and run"
	}
	flags := "--erasures"
	if log.NoGroups && j.lettersOf == nil { // The advice must not give an auditor's copy the dead letters.
		flags += " --groups=false"
	}
	return fmt.Sprintf("to erase that too, %s: jlq mirror %s %s %s", action, flags, human.ShellPath(log.from.String()), human.ShellPath(log.to.String()))
}

// offsetsText names the records that list changes, as in "offsets 3, 7 to 9".
func offsetsText(list *erasure.List) string {
	const most = 10
	ranges := list.Changed()
	text := human.Offsets(erasure.Count(ranges), ranges[:min(len(ranges), most)])
	if len(ranges) > most {
		text += fmt.Sprintf(" and %d more", erasure.Count(ranges[most:]))
	}
	return text
}
