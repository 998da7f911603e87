package writer

// appendExclusive excludes all other appends while it stores data. Appends with an expected offset need that, and so do
// calls that span several batches.
func (w *Writer) appendExclusive(data [][]byte, expect *uint64) result {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.beginExclusive()
	defer w.endExclusive()
	if err := w.lockSharedWithMu(); err != nil {
		return result{err: err}
	}
	defer w.unlockShared()
	all := result{first: w.live.Next()}
	if expect != nil && all.first != *expect {
		all.err = &ConflictError{Expect: *expect, Next: all.first}
		return all
	}
	for len(data) > 0 && all.err == nil {
		n := w.fit(data)
		part := w.appendPart(data[:n])
		all.stored += part.stored
		all.unknown, all.err = part.unknown, part.err
		data = data[n:]
	}
	return all
}

// fit returns how many leading records of data fit in one batch. The first always fits.
func (w *Writer) fit(data [][]byte) int {
	size := int64(0)
	for i, rec := range data {
		size += int64(len(rec)) + 1
		if i > 0 && (size > w.batchLimit || uint64(i) == w.opts.SegmentRecords) {
			return i
		}
	}
	return len(data)
}

// appendPart stores one batch. The caller has exclusive access and holds mu.
func (w *Writer) appendPart(data [][]byte) result {
	if err := w.admit(true); err != nil {
		return result{err: err}
	}
	if w.opts.Sync != SyncAlways && !w.shared() {
		w.rollIfDue(len(data), lineBytes(data))
		if w.err != nil {
			return result{err: w.err}
		}
		return w.writeBatch(data)
	}
	g := w.newGroup()
	g.add(data)
	w.mu.Unlock()
	w.commit(g)
	w.mu.Lock()
	return g.result
}
