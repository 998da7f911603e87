package integrity

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// This file compares the lines of a segment with the list of erasures, for the classifier.

// erasures is the list of a partition's erasures. An erasure can run during a verification, so it may be read again.
type erasures struct {
	*erasure.List
	damaged error    // what is wrong with the file, or nil; if it is set, every invalid blank line counts as erased
	file    vfs.Info // describes the file that was read last
	loaded  bool

	// first is the list as it was first read, and finished is the part of it that is not pending. An erasure that was
	// listed later may have run after the lines were read, so it does not show that a line should be blank.
	first, finished *erasure.List
}

func (l *Log) erasuresPath() string { return filepath.Join(l.Local.Path, filename.Erasures) }

func (l *Log) location() store.Location { return store.Local(l.FS, l.Local.Path) }

// loadErasures reads the list, unless its file is unchanged.
func (ly *layout) loadErasures() error {
	if ly.Local.Plain {
		return nil
	}
	e := &ly.erasures
	first := !e.loaded
	e.loaded = true
	info, err := ly.FS.Stat(ly.erasuresPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil || !first && info.Unchanged(e.file) {
		return err
	}
	e.file = info
	e.List, err = erasure.Load(ly.location())
	if corrupt, is := errors.AsType[*segment.CorruptError](err); is {
		e.damaged, err = corrupt.Err, nil
	}
	if first {
		e.first, e.finished = e.List, e.WithoutPending()
	}
	return err
}

// lineState says how a line compares with the list of erasures.
type lineState int

const (
	unlisted lineState = iota // the list does not change it
	stray                     // it is not listed, but is blank and invalid, so it may be an erased record that has moved
	blanked                   // it is erased, as listed
	masked                    // its text is masked, as listed
	unerased                  // it still has bytes that are listed
	unfit                     // its listed masks would make it invalid, so it must have been edited
)

// listedProblems holds the problem that is reported for a listed line in each state.
var listedProblems = [...]Problem{
	blanked:  {Kind: kindErased, Note: true, Cause: recordErased, Reason: "erased"},
	masked:   {Kind: kindErased, Note: true, Cause: textErased, Reason: "text was erased"},
	unerased: {Kind: kindErasure, Cause: notErased, Reason: "not erased as listed: an old copy was put back, or an edit has moved other records here"},
	unfit:    {Kind: kindErasure, Cause: unfitMask, Reason: "the erased text cannot be located, because the record was edited"},
}

// erasedLine holds how the classifier's current line compares with the list of erasures, and what is needed to compare
// the next one.
type erasedLine struct {
	state  lineState
	origin uint64 // the offset under which the line is listed, if it is

	taken  uint64 // the offset after the origin of the last line that was erased or masked as listed
	lag    uint64 // how many lines edits have inserted so far, as of the last line that matched the index; it wraps if negative
	window []byte // bytes of the records file that were read ahead
	at     int64  // the position of window
}

// checkErased compares the current line, [start, end), with the list of erasures. problem is what validation found in
// the line, or nil. If the list names the line, checkErased reports that in place of problem, and returns true.
func (c *classifier) checkErased(start, end int64, problem *flaggedLine) bool {
	e := &c.erased
	invalid := problem != nil && problem.Kind == kindRecord
	if c.Local.Plain || end-start > int64(c.limit)+1 || problem != nil && problem.Kind == kindNUL {
		return false
	}
	origins := c.origins(make([]uint64, 0, 8))
	if !invalid && !slices.ContainsFunc(origins, func(o uint64) bool { return c.erasures.Changes(o, o+1) }) {
		return false
	}
	e.state, e.origin = c.stateOf(c.readLine(start, end-1), start, origins, invalid)
	if e.state == blanked || e.state == masked {
		e.taken = max(e.taken, e.origin+1)
	}
	switch {
	case e.state == unlisted, e.state == stray, e.state == unfit && invalid:
		return false
	case e.state == unerased, e.state == unfit:
		if !c.erasures.finished.Changes(e.origin, e.origin+1) {
			return true // an unfinished erasure is reported once, and not for each record
		}
	}
	p := listedProblems[e.state]
	p.Records, p.Position, p.Length = 1, start, end-start
	c.reportLine(c.lines, p, Advice{})
	return true
}

// stateOf compares line, which lies at the position start, with the erasures that are listed at origins, the offsets
// that it may have had. It returns the result and the offset that it holds for.
func (c *classifier) stateOf(line []byte, start int64, origins []uint64, invalid bool) (state lineState, origin uint64) {
	blank, likely := erasure.IsBlank(line), origins[0]
	if blank && !slices.ContainsFunc(origins, c.erasures.Erased) && !c.locked {
		c.fail(c.loadErasures())
	}
	applied := func(origin uint64) []byte {
		changed := bytes.Clone(line)
		c.erasures.Apply(origin, changed)
		return changed
	}
	// Erased lines keep their order, so choose the lowest offset that fits and that no earlier line has taken.
	slices.Sort(origins)
	for _, o := range origins {
		switch erased := c.erasures.Erased(o); {
		case len(line) == 0, o < c.erased.taken && len(origins) > 1, erased != blank, !c.erasures.Changes(o, o+1):
		case blank:
			return blanked, o
		case !invalid && bytes.Equal(applied(o), line):
			return masked, o
		}
	}
	switch {
	case blank && invalid && c.erasures.damaged != nil:
		return blanked, likely
	case blank && invalid:
		return stray, likely
	case blank, len(line) == 0, !c.erasures.Changes(likely, likely+1):
		return unlisted, likely
	case !c.erasures.Erased(likely) && c.validate(start, applied(likely)) != nil:
		return unfit, likely
	}
	return unerased, likely
}

// origins appends the offsets that the current line may have had when it was listed, the most likely one first. There
// are several only after an edit has moved lines.
func (c *classifier) origins(offsets []uint64) []uint64 {
	a, e := &c.align, &c.erased
	if a.open == nil && !a.abandoned && c.unindexed.Records == 0 {
		e.lag = c.lines - (a.next - 1)
	}
	offsets = append(offsets, c.h.Base+c.lines-1-e.lag)
	if e.lag != 0 { // A repair may have corrected the list, and been interrupted before the index.
		offsets = append(offsets, c.h.Base+c.lines-1)
	}
	// While the lines disagree with the index, each hypothesis about the edit implies another offset. The one that has
	// matched most lines is the likeliest. One match proves nothing, because a hypothesis is derived from it.
	longest := uint64(1)
	for i := 0; a.open != nil && i < len(a.hypotheses); i++ {
		h := &a.hypotheses[i]
		if h.run == 0 || h.next < 2 {
			continue
		}
		offsets = append(offsets, c.h.Base+h.next-2)
		if last := len(offsets) - 1; h.run > longest {
			longest = h.run
			offsets[0], offsets[last] = offsets[last], offsets[0]
		}
	}
	return offsets
}

// readLine returns the bytes [start, end), which are valid until the next call. It reads ahead, because a run of erased
// records can be long.
func (c *classifier) readLine(start, end int64) []byte {
	const ahead = 16 << 10
	e := &c.erased
	if start < e.at || end > e.at+int64(len(e.window)) {
		size := int(min(max(end, start+ahead), c.size) - start)
		e.at, e.window = start, slices.Grow(e.window[:0], size)[:size]
		_, err := io.ReadFull(io.NewSectionReader(c.h.Rec, start, int64(size)), e.window)
		c.fail(readError(c.h.Records, err))
	}
	return e.window[start-e.at : end-e.at]
}

// excuseErased withdraws the checksum mismatches of blocks that match once the list is applied to them. An erasure
// stores the checksums before it overwrites the records, and may also have run since the checksums were read.
func (c *classifier) excuseErased() {
	if c.sums == nil || len(c.sums.Changed) == 0 {
		return
	}
	if !c.locked {
		c.fail(c.loadErasures())
	}
	if c.erasures.List == nil || c.err != nil {
		return
	}
	current, err := checksum.ReadAll(c.FS, c.h.Checksums())
	c.fail(err)
	c.sums.Changed = slices.DeleteFunc(c.sums.Changed, func(b checksum.Block) bool {
		first := c.h.Base + b.First
		i := slices.IndexFunc(current, func(now checksum.Block) bool { return now.Start == b.Start && now.End == b.End })
		if i < 0 || b.End > c.size || !c.erasures.Changes(first, c.h.Base+b.Next) {
			return false
		}
		lines := bytes.Clone(c.readLine(b.Start, b.End))
		c.erasures.Apply(first, lines)
		return current[i].Matches(lines)
	})
}
