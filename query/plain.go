package query

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
)

// This file handles plain files that another program rotates or appends to during a query.

// pin returns a source that reads the plain files that s names now, even if another program renames (rotates) them
// before the query reaches them. It examines up to the given number of files at once. The caller must call release.
func (s *Source) pin(workers int) (_ *Source, release func(), err error) {
	members := slices.Clone(s.sources())
	pins, errs := make([]func(), len(members)), make([]error, len(members))
	release = func() {
		for _, unpin := range pins {
			if unpin != nil {
				unpin()
			}
		}
	}
	inorder.All(min(workers, vfs.Workers()), len(members), func(i int) {
		if m := members[i]; m.plain && !m.streamed && m.small == nil {
			members[i] = new(*m)
			members[i].log.Log, pins[i], errs[i] = private.Of(m.log.Log).Pin()
		}
	})
	if err := cmp.Or(errs...); err != nil {
		release()
		return nil, nil, err
	}
	return Union(members...), release, nil
}

// reportUnread warns of each plain file that ends with unfinished JSON within the query's range. Such a line is not
// an error, because a query on a live log would then fail or succeed depending on when the writer flushes.
func reportUnread(inputs []*input) error {
	for _, in := range inputs {
		// A temporary copy of a stream needs no warning, because an unfinished line there is still being copied.
		spooled := in.source.origins != nil
		if !in.source.plain || in.source.streamed || spooled || in.stopped || in.unopened() {
			continue
		}
		size, start, err := private.Of(in.log).Unread()
		if err != nil {
			return err
		}
		if size > 0 && in.includesEnd(size) {
			in.warn(notice.LineUnfinished, fmt.Errorf("%s: %w: %s, `%s`", in.path, jsonl.ErrUnterminated, human.Count(size, "byte"), human.Excerpt(start)))
		}
	}
	return nil
}

// includesEnd reports whether the range that the query selects could include the unfinished last line of a plain file,
// if that line became a record. unread is the size of that line in bytes.
func (in *input) includesEnd(unread int64) bool {
	r := in.run
	missing := func(offset uint64) bool {
		_, _, _, err := in.log.Locate(offset)
		return errors.As(err, new(*partition.RangeError))
	}
	if page := in.pageBytes(); page != nil {
		if page.To < in.fileSize()-unread {
			return false
		}
	} else if page, ok := in.pageSpan(); ok && !missing(page.To) {
		return false
	}
	switch to := r.Range.To; to.Kind {
	case AtStart, BeforeEnd:
		return false
	case AtOffset:
		return to.N > 0 && missing(to.N-1)
	}
	until := r.Times.Until
	if until.IsZero() {
		return true
	}
	last, _ := in.lastLine()
	at, ok := jsonl.Time(last.Data, r.timeField())
	return !ok || at.Before(until)
}
