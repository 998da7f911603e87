package group

// inFlight describes the delivered but unfinished records of one partition.
type inFlight struct {
	Next    uint64 // all records below this offset were delivered
	Done    uint64 // all records below this offset are finished
	Records int    // unfinished records, including Waiting
	Bytes   int64  // total size of the unfinished records
	Waiting int    // records waiting for a retry
}

// InFlight lets tests see the unfinished records of a partition. The result is zero if the member does not hold it.
func (m *privateMember) InFlight(partition int) inFlight {
	m.mu.Lock()
	s := m.streams[partition]
	m.mu.Unlock()
	if s == nil {
		return inFlight{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
	return inFlight{Next: s.window.next, Done: s.window.frontier(), Records: s.window.open, Bytes: s.window.bytes, Waiting: len(s.retry.queue)}
}
