package server

import (
	"slices"

	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/topic"
)

// stored is the response that tells a client which records its append has stored.
type stored struct {
	Partition  *int     `json:"partition,omitempty"`
	First      *uint64  `json:"first,omitempty"`
	Count      uint64   `json:"count"`
	Repeated   uint64   `json:"repeated,omitempty"` // how many of Count an earlier request with the same idempotency key had stored
	Keyless    uint64   `json:"keyless,omitempty"`
	Partitions []stored `json:"partitions,omitempty"`
	Runs       []run    `json:"runs,omitempty"`          // the ranges of offsets; nil if all offsets are consecutive
	Missing    []int    `json:"missing_lines,omitempty"` // the lines of the body, from 1, that a topic failed to store while it stored others

	Skipped  int      `json:"skipped,omitempty"`
	Wrapped  int      `json:"wrapped,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// run is a range of consecutive offsets, or of records whose offsets are forgotten.
type run struct {
	First *uint64 `json:"first,omitempty"`
	Count uint64  `json:"count"`
}

func newRun(offset uint64) run {
	if offset == ingest.UnknownOffset {
		return run{Count: 1}
	}
	return run{new(offset), 1}
}

// next returns the offset that continues r.
func (r run) next() uint64 {
	if r.First == nil {
		return ingest.UnknownOffset
	}
	return *r.First + r.Count
}

// newStored describes the result of an append. lines has the line of each ID, from 0.
func newStored(ids []topic.ID, lines []int, total *ingest.Result) *stored {
	s := &stored{Repeated: total.Repeated, Keyless: total.Keyless}
	for n := 0; n < len(ids) && total.Stored > 0; n++ {
		switch id := ids[n]; {
		case id == ingest.NotStored:
			s.Missing = append(s.Missing, lines[n]+1)
		case id.Topic == "":
			s.addOffset(id.Offset)
		default:
			s.Count++
			i, found := slices.BinarySearchFunc(s.Partitions, id.Partition, func(p stored, n int) int { return *p.Partition - n })
			if !found {
				s.Partitions = slices.Insert(s.Partitions, i, stored{Partition: new(id.Partition)})
			}
			s.Partitions[i].addOffset(id.Offset)
		}
	}
	return s
}

// addOffset counts a record of one partition. On a cluster or with an idempotency key, the records
// of other producers can come between the batches of one request.
func (s *stored) addOffset(offset uint64) {
	if s.Count == 0 {
		s.First = newRun(offset).First
	}
	if all := (run{s.First, s.Count}); s.Runs == nil && offset != all.next() {
		s.Runs = []run{all}
	}
	s.Count++
	if s.Runs == nil {
		return
	}
	if last := &s.Runs[len(s.Runs)-1]; offset == last.next() {
		last.Count++
	} else {
		s.Runs = append(s.Runs, newRun(offset))
	}
}
