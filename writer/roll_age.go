package writer

import "time"

// startAgeIfEmpty notes the time if the active segment is about to get its first record. SegmentAge
// counts from then, so an empty segment never expires. The caller holds mu.
func (w *Writer) startAgeIfEmpty() {
	if w.opts.SegmentAge > 0 && w.activeRecords() == 0 {
		w.rolling.created = time.Now()
		w.rolling.unsaved = w.shared()
	}
}

// saveAge stores in partition.json when the active segment got its first record, if that time is still unsaved.
// Other processes that append to the log would otherwise count SegmentAge from the segment's creation.
func (w *Writer) saveAge() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.rolling.unsaved {
		return nil
	}
	w.rolling.unsaved = false
	if err := w.owner.Save(w.synced.position, w.rolling.created); err != nil {
		return w.poison(err)
	}
	return nil
}

// createdAt returns the time of the segment's first record for partition.json, or zero without an
// age limit.
func (w *Writer) createdAt() time.Time {
	if w.opts.SegmentAge <= 0 {
		return time.Time{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rolling.created
}

// startRoller starts the goroutine that rolls the active segment at Options.SegmentAge, in case no append comes to do
// so.
func (w *Writer) startRoller() {
	r := &w.rolling
	r.timer.quit = make(chan struct{})
	r.created = time.Now()
	if c := w.owner.Created; !c.IsZero() && c.Before(r.created) {
		r.created = c // a time in the future is ignored, because it would delay the roll
	}
	if w.opts.SegmentAge > 0 && w.owner.Next != nil {
		w.updateExpired()
		r.timer.running.Go(w.rollByAge)
	}
}

// updateExpired compares the age of the active segment with its limit. The caller holds mu.
func (w *Writer) updateExpired() {
	w.rolling.expired = w.activeRecords() > 0 && time.Since(w.rolling.created) >= w.opts.SegmentAge
}

func (w *Writer) rollByAge() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			timer.Reset(w.rollIfExpired())
		case <-w.rolling.timer.quit:
			return
		}
	}
}

// rollIfExpired rolls the active segment if it has reached Options.SegmentAge, and returns the delay until the next
// check.
func (w *Writer) rollIfExpired() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.updateExpired()
	if w.rolling.expired {
		w.lockAndRollIfDue(0, 0)
	}
	age := w.opts.SegmentAge
	if w.activeRecords() == 0 || w.err != nil {
		return max(age, time.Millisecond)
	}
	now := time.Now()
	return max(w.rolling.created.Add(age).Sub(now), w.rolling.retryAt.Sub(now), time.Millisecond)
}
