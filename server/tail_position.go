package server

import (
	"maps"
	"slices"
	"strconv"

	"example.com/jlq/internal/storage/position"
)

// tailPosition is the cursor after the records that a live tail has sent. A cursor includes a checksum of the
// preceding record. That is computed only when the cursor is sent, so most records are never hashed.
type tailPosition struct {
	parts []tailPart // one for each partition, sorted by number
	moved bool       // the cursor has changed since it was last formatted
}

// tailPart is the cursor of a live tail in one partition.
type tailPart struct {
	number int
	position.Position
	last     []byte // a copy of the record before Offset; valid only if unhashed is set
	unhashed bool   // Position.Check has yet to be computed from last
}

func newTailPosition(at position.Set) tailPosition {
	t := tailPosition{moved: len(at) > 0}
	for _, n := range slices.Sorted(maps.Keys(at)) {
		t.parts = append(t.parts, tailPart{number: n, Position: at[n]})
	}
	return t
}

// advance moves past a record of partition n, whose ID is log.
func (t *tailPosition) advance(n int, log position.ID, offset uint64, record []byte) {
	i, found := slices.BinarySearchFunc(t.parts, n, func(p tailPart, n int) int { return p.number - n })
	if !found {
		t.parts = slices.Insert(t.parts, i, tailPart{number: n})
	}
	p := &t.parts[i]
	p.Position = position.Position{Log: log, Offset: offset + 1}
	if i < maxChecked {
		p.last, p.unhashed = append(p.last[:0], record...), true
	}
	t.moved = true
}

// cheap reports whether text costs little compared with a write to the client.
func (t *tailPosition) cheap() bool {
	const maxParts, maxRecord = 16, 2 << 10
	return len(t.parts) <= maxParts && !slices.ContainsFunc(t.parts, func(p tailPart) bool { return p.unhashed && len(p.last) > maxRecord })
}

// text returns the position as a cursor.
func (t *tailPosition) text() string {
	at := make(position.Set, len(t.parts))
	for i := range t.parts {
		p := &t.parts[i]
		if p.unhashed {
			p.Check, p.unhashed = position.Check(p.last), false
		}
		if cap(p.last) > pendingBytes {
			p.last = nil // a large record must not stay in every tail
		}
		at[p.number] = p.Position
		if i >= maxChecked {
			at[p.number] = position.Position{Offset: p.Offset}
		}
	}
	t.moved = false
	return at.String()
}

// offsets is [offsetsOnly] without its map and sort, because each record of a topic needs it.
func (t *tailPosition) offsets() string {
	text := make([]byte, 0, 12*len(t.parts))
	for i := range t.parts {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(strconv.AppendInt(text, int64(t.parts[i].number), 10), ':')
		text = strconv.AppendUint(text, t.parts[i].Offset, 10)
	}
	return string(text)
}
