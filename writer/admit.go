package writer

// admit waits until a batch may be written, or returns the error that prevents it. A batch waits
// while another caller has exclusive access, and while too much data is unsynced. exclusive means
// that this caller is the one with exclusive access. The caller holds mu.
func (w *Writer) admit(exclusive bool) error {
	stalled := false
	for {
		if w.err == nil && w.publishErr != nil {
			// Retry the failed index write. If it fails again, this append fails too.
			w.publish()
		}
		switch {
		case w.err != nil:
			return w.err
		case w.publishErr != nil:
			return w.publishErr
		case w.tickets.busy() && !exclusive:
			w.blockedAppends++
			w.changed.Wait()
			w.blockedAppends--
			if w.blockedAppends == 0 && len(w.atomics) > 0 && !w.tickets.busy() {
				// Atomic appends let blocked ordinary appends go first. This was the last of those, so wake them.
				w.changed.Broadcast()
			}
		case !w.shared() && w.backlogFull():
			// Wait for the background sync to reduce the unsynced data. A writer that shares its log with other
			// processes must not wait here, because its background sync needs exclusive access, which this caller
			// may have. Such a writer syncs just before it writes instead.
			if !stalled {
				w.stats.stalls++
				stalled = true
			}
			w.changed.Wait()
		default:
			return nil
		}
	}
}

// backlogFull reports whether so much data is unsynced, or for so long, that appends must wait. If
// so, it also requests a background sync. The caller holds mu.
func (w *Writer) backlogFull() bool {
	if w.end()-w.synced.position >= stallBytes ||
		w.opts.Sync == SyncInterval && w.dirty.age() >= 2*w.opts.interval() {
		w.tasks.wantSync()
		return true
	}
	return false
}
