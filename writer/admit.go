package writer

// admit waits until a batch may be written, or returns the error that prevents it. exclusive is
// set if the caller has called beginExclusive. The caller holds mu.
func (w *Writer) admit(exclusive bool) error {
	stalled := false
	for {
		if w.err == nil && w.publishErr != nil {
			w.publish() // if the retry fails too, so does this append
		}
		switch {
		case w.err != nil:
			return w.err
		case w.publishErr != nil:
			return w.publishErr
		case w.tickets.busy() && !exclusive:
			w.excluded++
			w.changed.Wait()
			w.excluded--
			if w.excluded == 0 && len(w.atomics) > 0 && !w.tickets.busy() {
				w.changed.Broadcast() // see runAtomic
			}
		case !w.shared() && w.backlogFull():
			// A shared writer calls syncBacklog under its locks instead, because its
			// background sync would have to wait for exclusive access.
			if !stalled {
				w.stats.stalls, stalled = w.stats.stalls+1, true
			}
			w.changed.Wait()
		default:
			return nil
		}
	}
}

// backlogFull reports whether appends must wait for a sync, and if so requests one. The caller
// holds mu.
func (w *Writer) backlogFull() bool {
	if w.end()-w.synced.position >= stallBytes ||
		w.opts.Sync == SyncInterval && w.dirty.age() >= 2*w.opts.interval() {
		w.tasks.wantSync()
		return true
	}
	return false
}
