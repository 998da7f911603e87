package projection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// Options configures a [Projection]. A nil pointer selects the defaults. [Open] copies the options.
type Options struct {
	// Version is stored in the snapshot, and a snapshot of another version is not used. Change it whenever apply or the
	// type of the state changes in a way that gives the applied records another result.
	Version int

	// Group names the consumer group that keeps the records after the snapshot from retention, and shows them as its
	// lag. Nothing else may use it in the same partition. The default is projection-NAME-HASH, from the name and the
	// absolute path of a new snapshot. A snapshot keeps that group if it is moved or copied to another directory.
	// Projections therefore need names if they run side by side from copies, or from the same path on several hosts.
	//
	// In a topic, a named group keeps the records of every partition, so give that name to a projection of each.
	Group string

	// Skip lists the offsets of records that are not passed to apply, and need not decode. Adding an offset below the
	// snapshot rebuilds the state. Removing one does not.
	Skip []uint64

	// Logger receives warnings, as of a rebuild or of a snapshot that cannot be saved. Nil means [slog.Default].
	Logger *slog.Logger

	// FS replaces the operating system's file system in jlq's own tests. Other programs leave it nil.
	FS vfs.FS

	// snapshotEvery lets tests replace the time between two snapshots. With a negative value, only Close saves.
	snapshotEvery time.Duration
}

// Projection is a state of type S that follows a partition. It is safe for concurrent use, and must be closed.
type Projection[S any] struct {
	opts   Options
	loc    store.Location
	file   *snapshotFile
	group  string // the consumer group that keeps the records after the snapshot
	replay func(ctx context.Context, log *reader.Log, state *S, from *uint64, to uint64) error

	// After Open, these fields belong to the goroutine of run, and then to Close.
	log      *reader.Log // nil while it has to be opened again
	waiter   reader.Waiter
	erasures erasureCache
	instance string // identifies the directory or stream that the state was restored for
	saved    string // identifies the origin of the stored snapshot; "" if that does not have the current state
	locked   bool   // the state is incomplete, so viewing is locked
	holding  bool   // the last commit of the group has succeeded
	readOnly bool   // a warning has said that this user may not commit

	// viewing guards the next two fields. Only the goroutine of run changes them, so it reads them without the lock.
	viewing sync.RWMutex
	state   *S
	origin  origin

	mu       sync.Mutex
	asked    uint64        // counts the calls of Wait
	answered uint64        // what asked was when the last successful update began
	next     uint64        // the offset that this update reached
	updated  chan struct{} // is closed and replaced when answered or err is set
	err      error         // why the projection has stopped; it matches fs.ErrClosed after Close

	wake    chan struct{}      // makes run look at the log at once
	stop    context.CancelFunc // ends run after its current update
	abandon context.CancelFunc // ends that update too
	done    chan struct{}      // is closed when run has returned
	closing sync.Once
}

// origin says which records a state was computed from.
type origin struct {
	at          position.Position
	skipped     []uint64 // the offsets below at that Options.Skip has omitted, in ascending order
	erasures    string   // a hash of the erasures below at; "" if there are none
	holdsErased bool     // some of those records were erased only after they were applied
}

// Open restores the state from the file snapshot, if that is valid for the partition at path, and returns. The later
// records are applied in the background, and the log is then followed. The partition must exist, and may be on a
// cluster. The snapshot is a local file outside the log, and Open creates its directory. Only its owner can read a new one.
// If snapshot is a symbolic link, its target is used.
//
// A snapshot has one user at a time. For a second one, the error matches partition.ErrLocked. The error is a
// [*TrimmedError] if records are gone that the state needs.
//
// The snapshot is JSON, so Open refuses an S that JSON cannot restore, with an error that matches [fs.ErrInvalid]. That
// applies to unexported fields, fields with the tag `json:"-"`, and interfaces, except within a type that has its own
// methods to marshal and unmarshal. A state cannot be saved while it has a NaN, an infinity, a string of invalid UTF-8,
// or two references to one value. The projection then warns and continues, and Close returns the error.
func Open[S, E any](path, snapshot string, apply func(state *S, offset uint64, event E) error, opts *Options) (*Projection[S], error) {
	o := *cmp.Or(opts, &Options{})
	o.Skip = slices.Compact(slices.Sorted(slices.Values(o.Skip)))
	o.Logger = notice.OrDefault(o.Logger)
	o.FS = vfs.Anchor(o.FS, path, snapshot)
	if apply == nil || snapshot == "" {
		return nil, fmt.Errorf("projection: %w: Open needs an apply function and the path of a snapshot", fs.ErrInvalid)
	}
	if err := checkType(reflect.TypeFor[S]()); err != nil {
		return nil, fmt.Errorf("projection: %w: %w", fs.ErrInvalid, err)
	}
	if o.Group != "" {
		if err := offsets.CheckName(o.Group); err != nil {
			return nil, fmt.Errorf("projection: Options.Group: %w", err)
		}
	}
	loc := store.Resolve(o.FS, path)
	if err := loc.Writable("project"); err != nil {
		return nil, err
	}
	p := &Projection[S]{
		opts: o, loc: loc,
		updated: make(chan struct{}), wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
	p.replay = func(ctx context.Context, log *reader.Log, state *S, from *uint64, to uint64) error {
		return replay(ctx, log, state, apply, from, to, o.Skip)
	}
	// The log is opened first, so that a mistyped path creates no file.
	var err error
	p.log, err = openLog(loc, o.Logger)
	if err != nil {
		return nil, err
	}
	p.file, err = lockSnapshot(store.Resolve(o.FS, snapshot), loc)
	if err != nil {
		return nil, errors.Join(err, p.closeLog())
	}
	if err := p.start(context.Background()); err != nil {
		return nil, errors.Join(err, p.closeLog(), p.file.close())
	}
	work, abandon := context.WithCancel(context.Background())
	life, stop := context.WithCancel(work)
	p.stop, p.abandon = stop, abandon
	go p.run(life, work)
	return p, nil
}

// Wait returns nil once all records before the offset next are applied, and also all that the log showed to readers
// when Wait was called. Wait(ctx, 0) therefore catches up with the log. If ctx ends first, Wait returns the cause. If
// the projection has stopped, it returns that error, which matches [fs.ErrClosed] after Close.
func (p *Projection[S]) Wait(ctx context.Context, next uint64) error {
	// Even an offset that was reached needs a new look at the log, which may have been restored since.
	p.mu.Lock()
	p.asked++
	ticket := p.asked
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
	for {
		p.mu.Lock()
		reached, updated, err := p.answered >= ticket && p.next >= next, p.updated, p.err
		p.mu.Unlock()
		if err != nil || reached {
			return err
		}
		select {
		case <-updated:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// View calls read with the state, and with the offset after the records that it includes. That offset is never inside
// an atomic batch, and is the one to pass to AppendAt. If the projection has stopped, View only returns that error,
// which matches [fs.ErrClosed] after Close.
//
// Several views can run at once. View waits while records are being applied, which includes a whole replay, and no
// record is applied while read runs. read must not change the state, keep a reference to it, or call a method of p.
// If read panics, so does View, and the projection continues.
func (p *Projection[S]) View(read func(state *S, next uint64)) error {
	p.viewing.RLock()
	defer p.viewing.RUnlock()
	if err := p.stopped(); err != nil {
		return err
	}
	read(p.state, p.origin.at.Offset)
	return nil
}

// closeWait is how long Close lets a replay continue. A state can be saved only where a replay ends, because the log
// does not say where its earlier atomic batches begin.
const closeWait = 5 * time.Second

// Close stops following the log, saves a snapshot, and releases its lock. It waits for a running call of apply. If a
// replay needs more than five further seconds, Close abandons it and keeps the earlier snapshot.
//
// If an error has stopped the projection, Close saves nothing and returns that error. Otherwise a second call returns
// an error that matches [fs.ErrClosed]. The consumer group remains, until 'jlq group delete' removes it.
func (p *Projection[S]) Close() (err error) {
	first := false
	p.closing.Do(func() {
		first = true
		p.stop()
		timer := time.AfterFunc(closeWait, p.abandon)
		<-p.done
		timer.Stop()
		p.abandon()

		err = p.stopped()
		if errors.Is(err, errClosed) {
			err = nil
		} else if err == nil {
			err = p.save(context.Background())
		}
		p.fail(errClosed)
		err = errors.Join(err, p.closeLog(), p.file.close())
	})
	if !first {
		return p.stopped()
	}
	return err
}

// stopped returns the error that has stopped the projection, or nil.
func (p *Projection[S]) stopped() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// fail makes Wait and View return err from now on, unless they already return another error.
func (p *Projection[S]) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = cmp.Or(p.err, err)
	p.notify()
}

// notify wakes the callers of Wait. The caller holds mu.
func (p *Projection[S]) notify() {
	close(p.updated)
	p.updated = make(chan struct{})
}

func (p *Projection[S]) warn(message string, attrs ...any) {
	p.opts.Logger.Warn(message, append([]any{"log", p.loc.String(), "snapshot", p.file.path}, attrs...)...)
}
