// Package monitor checks an audit log against the checkpoints of earlier runs, and reports what is new.
//
// It keeps two files. The checkpoint file holds concatenated checkpoints, as [audit.Checkpoint] returns them. The seen
// file, whose name adds ".seen", lists the erasures and notes that were reported. A run changes them only if the log
// passes. It replaces each atomically, in the order of these steps:
//
//	Step                            After a crash in this step, the next run
//	1. Verify the log.              does the same work
//	2. Deliver the events.          repeats the events
//	3. Add the verified checkpoint. repeats the erasures and notes, and finds the old or the new checkpoint file
//	4. Replace the seen file.       repeats the erasures and notes, unless it finds the new seen file
//
// The seen file is written last, so its existence proves that the checkpoint file has existed.
package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
)

// lockWait limits the wait for another run. Without a limit, one hung run would silence all later ones.
const lockWait = time.Minute

// settleWait is how long a run repeats a verification that finds only work in progress. The pauses between the passes
// grow, because each pass reads the whole log.
const (
	settleWait   = 10 * time.Second
	firstPause   = 50 * time.Millisecond
	longestPause = time.Second
)

// fileMode is the mode of new files. They hold nothing secret.
const fileMode = 0o644

// Monitor describes how to check one log. All fields but FS are required.
type Monitor struct {
	FS   vfs.FS // holds the monitor's own files; nil means [vfs.OS]
	File string // the path of the checkpoint file

	// Verify adds the trusted keys and any limits to opts, and verifies the log. It returns a nil error if it has a
	// report, even if that lists problems. A run can call it several times.
	Verify func(opts *audit.VerifyOptions) (audit.Report, error)

	// Deliver passes on the events of a run, if there are any. They count as reported once it returns nil.
	Deliver func([]Event) error
}

// ErrFailed means that the log has problems, and that they were delivered as events.
var ErrFailed = errors.New("verification failed")

// Run checks the log, and gives work in progress ten seconds to finish.
// It returns [ErrFailed] if the log has problems. Runs with the same checkpoint file take
// turns, and the error matches [vfs.ErrLocked] if another run takes more than a minute.
func (m Monitor) Run(ctx context.Context) (err error) {
	m.FS = cmp.Or(m.FS, vfs.OS)
	saved, err := locateCheckpoints(m.FS, m.File)
	if err != nil {
		return err
	}
	lock, err := waitForLock(ctx, m.FS, saved.path+filename.LockExt)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := lock.Close(); err == nil {
			err = closeErr
		}
	}()
	seen, err := readSeen(m.FS, m.File+filename.SeenExt)
	if err != nil {
		return err
	}

	earlier, err := saved.open()
	startAgain := "restore it from a backup, or run 'rm -f " + human.ShellPath(m.File) + " " + human.ShellPath(seen.path) + "' to trust the log as it is now"
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && seen.exists:
		return fmt.Errorf("%s: %w, but %s shows that it did, so a rollback would go unnoticed; %s", m.File, fs.ErrNotExist, seen.path, startAgain)
	case missing:
	case err != nil:
		return err
	default:
		defer earlier.Close() // It was only read.
		if earlier.Size() == 0 {
			return fmt.Errorf("%s: %w: the file is empty, so a rollback would go unnoticed; %s", m.File, audit.ErrMismatch, startAgain)
		}
	}
	last, err := m.verifyUntilSettled(ctx, earlier, seen.reported)
	if err != nil {
		return err
	}

	var events []Event
	if last.passed && earlier == nil {
		events = append(events, note(KindCreated, m.File, "creating this file with the log's present checkpoint; later runs detect a rollback to any earlier state"))
	}
	if seen.damaged {
		events = append(events, note(KindSeen, seen.path, "this file is damaged or belongs to another program, so erasures and notes are reported again, and a run that passes replaces it"))
	}
	if events = append(events, last.events...); len(events) > 0 {
		if err := m.Deliver(events); err != nil {
			return err
		}
	}
	if !last.passed {
		return ErrFailed
	}
	if err := saved.add(last.verified, earlier == nil); err != nil {
		return fmt.Errorf("the log has passed, but its checkpoint cannot be saved: %w", err)
	}
	return seen.save(last.reported)
}

// pass is the result of one verification.
type pass struct {
	passed   bool
	verified []byte   // the checkpoints that the records were found to match
	events   []Event  // every problem, and the erasures and notes that are new
	reported reported // what counts as reported once events are delivered
}

// verifyUntilSettled verifies the log against the checkpoints in earlier, which may be nil. While it finds only work in
// progress, it repeats the whole verification, and returns the last result unchanged.
//
// It does not ask whether a process holds a lock in the log. Whoever can change the log could hold one forever.
func (m Monitor) verifyUntilSettled(ctx context.Context, earlier *snapshot, seen reported) (pass, error) {
	var deadline time.Time
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		var p pass
		opts, unfinished := audit.VerifyOptions{}, map[audit.Problem]bool{}
		if earlier != nil {
			opts.CheckpointReader = io.NewSectionReader(earlier, 0, earlier.Size())
		}
		// Reading the checkpoint again afterward could return one that was signed in between, and never compared.
		private.Of(&opts).OnVerified(func(checkpoint []byte) { p.verified = append(p.verified, checkpoint...) })
		private.Of(&opts).OnUnfinished(func(found audit.Problem) { unfinished[found] = true })
		report, err := m.Verify(&opts)
		if err != nil {
			return pass{}, err
		}
		p.passed = report.Err() == nil
		p.events, p.reported = seen.compare(report, unfinished)

		if deadline.IsZero() { // The time counts from here, so that a log whose verification takes longer gets a second pass too.
			deadline = time.Now().Add(settleWait)
		}
		if !mayClear(p.events) || !time.Now().Before(deadline) {
			return p, nil
		}
		select {
		case <-time.After(min(pause, time.Until(deadline))):
		case <-ctx.Done():
			return pass{}, context.Cause(ctx)
		}
	}
}

// waitForLock takes the lock at path, and waits for up to lockWait.
func waitForLock(ctx context.Context, fsys vfs.FS, path string) (vfs.Lock, error) {
	deadline := time.Now().Add(lockWait)
	for {
		lock, err := offsets.TryLock(fsys, path, fileMode)
		switch {
		case err == nil:
			return lock, nil
		case !errors.Is(err, vfs.ErrLocked):
			return nil, fmt.Errorf("%w; the checkpoint file must be in a directory that exists, and that this user can write to", err)
		case time.Now().After(deadline):
			return nil, fmt.Errorf("%w; an earlier run has not ended within %s, so this one checked nothing; end it if it hangs, or run the monitor less often", err, human.Age(lockWait))
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}
