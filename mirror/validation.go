package mirror

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"path/filepath"
	"sort"
	"strings"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// countUnchecked returns how many of the first records must be stored in the validation mode frame. The others can have
// the mode strict. The records begin at offset l.next. strictAfter reports whether the source has the mode strict for
// the offset after the counted records.
//
// A record needs the mode frame if it has that mode in the source, or if it is not JSON, such as the blank line that a
// repair leaves. partition.json has one boundary between the modes, so all earlier records then need it too.
func (f *files) countUnchecked(l *link, records [][]byte) (n int, strictAfter bool, err error) {
	from, err := f.strictFrom.find(l)
	if err != nil {
		return 0, false, err
	}
	if from > l.next {
		n = int(min(from-l.next, uint64(len(records))))
	}
	var erased *erasure.List
	for i := len(records) - 1; i >= n; i-- {
		if jsonl.CheckStrict(records[i], -1) == nil {
			continue
		}
		blank := len(bytes.TrimSpace(records[i])) == 0
		if !blank && !l.source.segmented {
			// This source evidently takes any line. Changing the mode for each one would cost several syncs.
			f.strictFrom.offset = math.MaxUint64
			return len(records), false, nil
		}
		if blank && erased == nil {
			erased, err = erasure.Load(f.Location)
			if err != nil && !isDamage(err) { // A damaged list explains no blank line.
				return 0, false, err
			}
		}
		if !erased.Explains(l.next+uint64(i), records[i]) {
			n = i + 1
		}
	}
	// A keyed batch is stored in one append, so it has one mode.
	if end := l.next + uint64(n); n > 0 && l.keys.splits(end) {
		n = int(min(l.keys.from(end)[0].End()-l.next, uint64(len(records))))
	}
	strictAfter = l.next+uint64(n) >= from
	if n > 0 && strictAfter && l.source.segmented {
		l.warnOnce("not all earlier records are known to be JSON, so verify and repair check them here only by their checksums",
			"log", f.String(), "before", l.next+uint64(n))
	}
	return n, strictAfter, nil
}

// strictStart is the offset from which a source has validated its records strictly.
type strictStart struct {
	boundary segment.Boundary // the same place, as the source's partition.json gives it
	offset   uint64
}

// find returns that offset for the source of l, which is [math.MaxUint64] in the mode frame. A plain file, a cluster
// and object storage record no mode. Their offset is 0 until the caller sets it.
func (s *strictStart) find(l *link) (uint64, error) {
	if !l.source.segmented {
		return s.offset, nil
	}
	meta, found, err := segment.ReadMeta(l.fs, l.from.Path())
	switch {
	case err != nil || !found:
		return 0, err
	case meta.Validate != segment.ValidateStrictName:
		return math.MaxUint64, nil
	case meta.Unchecked == s.boundary:
		return s.offset, nil
	}
	// The boundary is a byte position in a segment, so search for its record. Each record has at least one byte.
	at := meta.Unchecked
	name := segment.PairAt("", at.Base).Records // The name of a compressed segment begins with this one.
	before := sort.Search(int(min(at.Position, math.MaxInt)), func(i int) bool {
		file, position, _, locateErr := l.source.Locate(at.Base + uint64(i))
		// A record that is absent or damaged does not stop the copy here, because it may have been copied long ago.
		if !errors.As(locateErr, new(*segment.RangeError)) && !isDamage(locateErr) {
			err = cmp.Or(err, locateErr)
		}
		return locateErr != nil || position >= at.Position || !strings.HasPrefix(filepath.Base(file), name)
	})
	if err != nil {
		return 0, err
	}
	*s = strictStart{at, at.Base + uint64(before)}
	return s.offset, nil
}
