package offsets

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"example.com/jlq/internal/storage/position"
)

const (
	// MaxPairs limits the acknowledged ranges, and separately the counts of failed deliveries (nacks), that a commit
	// stores for one group and partition.
	MaxPairs = 1024
	// MaxNacks is the highest stored nack count. Added to Entry.Attempts, it
	// fits in 32 bits.
	MaxNacks = maxAttempts / 2
	// maxFilePairs limits ranges and counts over all entries. It keeps the file
	// well below maxFileBytes, where commits would fail.
	maxFilePairs = 1 << 18
)

// Progress says which records at or above a committed offset are already acknowledged, and how often others have failed
// (were nacked). Discarding it is always safe: the records are delivered again. Its slices are shared between copies and
// must not be modified.
type Progress struct {
	Acked [][2]uint64 `json:"acked,omitempty"` // finished ranges [from, to), ascending, with gaps between them
	Nacks [][2]uint64 `json:"nacks,omitempty"` // offset and nack count of unfinished records, ascending
	// Check is a hash of the record at offset End()-1, which reveals whether it was replaced. It is "" if that record
	// was unreadable.
	Check string `json:"check"`
}

// End returns the offset after the last record that p describes, or 0 if p is
// empty.
func (p Progress) End() (end uint64) {
	if n := len(p.Acked); n > 0 {
		end = p.Acked[n-1][1]
	}
	if n := len(p.Nacks); n > 0 {
		end = max(end, p.Nacks[n-1][0]+1)
	}
	return end
}

// Position returns the position at [Progress.End] in a log.
func (p Progress) Position(log position.ID) position.Position {
	return position.Position{Log: log, Offset: p.End(), Check: p.Check}
}

// From returns the part of p that describes offset and later records.
func (p Progress) From(offset uint64) (rest Progress) {
	if p.End() <= offset {
		return rest
	}
	rest.Check = p.Check
	for _, r := range p.Acked {
		if r[1] > offset {
			rest.Acked = append(rest.Acked, [2]uint64{max(r[0], offset), r[1]})
		}
	}
	for _, n := range p.Nacks {
		if n[0] >= offset {
			rest.Nacks = append(rest.Nacks, n)
		}
	}
	return rest
}

// limitProgress keeps at most room acknowledged ranges and nack counts in the whole file. It discards the
// progress of each entry that does not fit.
func (f *File) limitProgress(room int) {
	for _, group := range slices.Sorted(maps.Keys(f.Groups)) {
		entries := f.Groups[group]
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			e := entries[key]
			if n := len(e.Progress.Acked) + len(e.Progress.Nacks); n <= room {
				room -= n
				continue
			}
			e.Progress = Progress{}
			entries[key] = e
		}
	}
}

func (d decoder) progress() (p Progress, err error) {
	err = d.object(func(name string) (err error) {
		switch name {
		case "acked":
			p.Acked, err = d.pairs(MaxNext)
		case "nacks":
			p.Nacks, err = d.pairs(MaxNacks)
		case "check":
			p.Check, err = d.check()
		default:
			err = d.skip()
		}
		return err
	})
	if err != nil {
		return p, err
	}
	for i, r := range p.Acked {
		if r[0] >= r[1] || i > 0 && r[0] <= p.Acked[i-1][1] {
			return p, fmt.Errorf("acked: range %v is empty or touches the previous range", r)
		}
	}
	return p, nil
}

// pairs reads an array of [offset, n] with ascending offsets and 1 ≤ n ≤ high.
func (d decoder) pairs(high uint64) (all [][2]uint64, err error) {
	if err := d.delim('['); err != nil {
		return nil, err
	}
	for d.More() {
		var pair [2]uint64
		if err := d.delim('['); err != nil {
			return nil, err
		}
		pair[0], err = number[uint64](d, 0, MaxNext-1)
		if err != nil {
			return nil, err
		}
		pair[1], err = number[uint64](d, 1, high)
		if err != nil {
			return nil, err
		}
		if err := d.delim(']'); err != nil {
			return nil, err
		}
		if len(all) > 0 && pair[0] <= all[len(all)-1][0] {
			return nil, errors.New("offsets are not ascending")
		}
		all = append(all, pair)
	}
	return all, d.delim(']')
}
