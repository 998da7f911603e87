package ingest

import (
	"bytes"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/partition"
)

// holdAtomic merges the last slot of s.held into the previous one if their records are consecutive
// and in the same state. A slot for each small record would take many times the memory of the
// input. If more batches follow, holdAtomic also copies data, the record of that slot, to s.lines.
func (s *sequence) holdAtomic(data []byte, more bool) {
	if more {
		s.lines = append(append(s.lines, data...), '\n')
	}
	if n := len(s.held); n > 1 {
		run, record := &s.held[n-2], &s.held[n-1]
		if run.slotState == record.slotState && (!run.stored || run.offsetAt(run.count) == record.offset) {
			run.count++
			s.held = s.held[:n-1]
		}
	}
}

// flushAtomic stores an atomic input, which consists of s.lines followed by the records last. It
// omits leading records that an earlier attempt stored, unless the log has lost any of them.
func (s *sequence) flushAtomic(t target, last [][]byte, total *Result) error {
	in := batches.Input{To: s.count, Digest: s.digest, Final: true}
	var slots []int
	for i := range s.held {
		run := &s.held[i]
		if run.repeated && !s.lost {
			in.From += uint64(run.count)
			continue
		}
		run.again = run.again || run.repeated
		run.stored, run.repeated = false, false
		slots = append(slots, i)
	}
	if len(slots) == 0 {
		return nil
	}
	records := make([][]byte, 0, s.count)
	for line := range bytes.Lines(s.lines) {
		records = append(records, line[:len(line)-1])
	}
	records = append(records, last...)
	unknown, err := eachPartition(t, []int{int(s.held[0].partition)}, false, func(i int, p *partition.Partition) error {
		return s.request(p, &s.shares[i], in, records[in.From:], slots)
	})
	total.Unknown = total.Unknown || unknown
	return err
}
