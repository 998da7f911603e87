package ingest

import (
	"bytes"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/partition"
)

// holdAtomic keeps the record of the last slot, and joins that slot to the previous one if it can.
// A slot for each small record would take many times the memory of the input.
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

// flushAtomic stores an atomic input that ends with the records last. It omits a start that is
// stored already, unless the log has lost any part of it.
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
