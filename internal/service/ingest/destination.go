package ingest

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// Options configures a [Destination].
type Options struct {
	Log   partition.Options // for the log, or for each partition of the topic
	Topic bool              // the destination is a topic, which must already exist

	// Resident suits a long-running process, such as the server, during which other processes may change the log. Each
	// append then uses the current stored settings and partitions, and reopens a failed writer. Only [Destination.Create]
	// creates the log, and Log.SigningKey is ignored for an existing log that is not an audit log.
	Resident bool

	// Opened, if not nil, is called with the log's stored settings each time the log has been opened. The settings
	// are read only if Resident is set.
	Opened func(partition.Config)
}

// Destination is a log or a topic that receives records. Its first use opens it, and creates
// a missing log. It is safe for concurrent use.
type Destination struct {
	loc  store.Location
	opts Options

	mu      sync.RWMutex // guards open and opening; held for reading during an append
	open    *session     // the open log or topic; nil while it is closed
	opening func() error // the attempt to open it that concurrent calls share; nil if none is in progress

	keys   sync.Map // the idempotency keys in use, each with a channel that is closed when its append ends
	counts counts
	recent atomic.Pointer[recentConfig] // caches the log's stored settings, so that an append need not read them
	// expiry is the time, in Unix nanoseconds, at which old records must be trimmed even if no append has reopened the
	// log. 0 means never.
	expiry atomic.Int64
}

// session is a log or topic from when it is opened for appending until it is closed.
type session struct {
	target
	config partition.Config // the log's stored settings when it was opened; zero without Options.Resident
}

// NewDestination returns the destination at loc, which the caller must close. It does no I/O.
func NewDestination(loc store.Location, opts Options) *Destination {
	return &Destination{loc: loc, opts: opts}
}

// Append stores b, sets b.IDs, and adds the counts to total, also if it fails. If a record
// is invalid, it stores nothing and returns an [*InvalidError] for the first one, whose Line
// counts the records of b. An append that has begun may outlast ctx.
func (d *Destination) Append(ctx context.Context, b *Batch, total *Result) (stored int, err error) {
	b.IDs = b.IDs[:0]
	if err := cmp.Or(d.CheckRouting(b.Routing), context.Cause(ctx), d.CheckLog(b.Routing)); err != nil {
		return 0, err
	}
	if b.IdempotencyKey != "" {
		unlock, err := d.lockKey(ctx, b.IdempotencyKey)
		if err != nil {
			return 0, err
		}
		defer unlock()
	}
	write := func(t target) (err error) {
		if t, err = t.route(b.Routing); err != nil {
			return err
		}
		b.IDs = b.IDs[:0] // a failed attempt may have set them
		if b.sequenced() {
			stored, err = d.appendSequence(ctx, t, b, total)
			return err
		}
		stored, err = t.append(ctx, b, total)
		// The log validates a whole batch before it stores any of it, so records are
		// checked here only after a failure.
		if err != nil && stored == 0 {
			if invalid := d.CheckRecords(b.Records); invalid != nil {
				return invalid
			}
		}
		return err
	}
	if err = d.use(write); d.needsReopen(err) && stored == 0 && !total.Unknown && b.sequence == nil {
		err = d.use(write)
	}
	total.Stored += uint64(stored)
	return stored, err
}

// CheckRouting returns [ErrNeedsTopic] or [ErrNeedsPartition] if Append would. It does no I/O.
func (d *Destination) CheckRouting(r Routing) error {
	switch {
	case !d.opts.Topic && (r.Key != "" || r.Partition != nil):
		return ErrNeedsTopic
	case d.opts.Topic && r.Expect != nil && r.Partition == nil:
		return ErrNeedsPartition
	}
	return nil
}

// CheckLog returns an error that matches [partition.ErrNotAtomic] if r is atomic or has an idempotency key, and the
// destination is or would become a plain file. An open log refuses such an append itself, but opening it would already
// create or change the file.
func (d *Destination) CheckLog(r Routing) error {
	if !r.sequenced() || d.opts.Topic || !d.loc.Can(store.Segments) || d.current() != nil {
		return nil
	}
	local, err := segment.Locate(d.loc.FS(), d.loc.Path())
	if err == nil && local.Plain || errors.Is(err, fs.ErrNotExist) && foreign.LinesName(d.loc.Path()) {
		return d.loc.Error("append", batches.ErrPlainFile)
	}
	return nil // opening the log reports any other error
}

// CheckRecords returns the [*InvalidError] that Append would, or nil. It does no I/O.
func (d *Destination) CheckRecords(records [][]byte) error {
	for i, record := range records {
		if err := d.check(record); err != nil {
			return &InvalidError{Input: "batch", Line: i + 1, Raw: record, Err: err}
		}
	}
	return nil
}

func (d *Destination) check(record []byte) error {
	return private.Of(&d.opts.Log).Check(record, d.loc.MaxBytes())
}

// Create creates an empty log. It fails with a *partition.ConflictError if r expects an offset other than 0.
func (d *Destination) Create(r Routing) error {
	if err := d.CheckLog(r); err != nil {
		return err
	}
	if r.Expect != nil && *r.Expect != 0 {
		return &partition.ConflictError{Expect: *r.Expect}
	}
	p, err := partition.Open(d.loc.Path(), &d.opts.Log)
	if err != nil {
		return err
	}
	return p.Close()
}

// Partitions opens the destination if necessary, and returns the partitions that can receive
// records. The caller must not close them.
func (d *Destination) Partitions() (open []*partition.Partition, err error) {
	err = d.use(func(t target) (err error) {
		open, err = t.partitions(false)
		return err
	})
	return open, err
}

// use calls f with the open log or topic, which it opens if necessary. With Options.Resident, it closes a writer that
// has failed permanently, so that the next call reopens and recovers the log.
func (d *Destination) use(f func(target) error) (err error) {
	for {
		var config partition.Config
		if d.opts.Resident {
			// A writer follows only raised and removed limits, so it is reopened when the settings change.
			if config, err = d.settings(); err != nil {
				return err
			}
		}
		d.mu.RLock()
		s := d.open
		usable := s != nil && s.config == config
		if usable {
			err = f(s.target)
		}
		d.mu.RUnlock()

		switch {
		case d.needsReopen(err):
			d.Stats() // saves the final counts
			if cause, logger := errors.Join(err, d.close(s)), d.opts.Log.Logger; logger != nil {
				logger.Warn("reopening the log for appending", "log", d.loc.String(), "error", cause)
			}
			return err
		case usable:
			return err
		case s != nil:
			d.Stats()
			err = d.close(s)
		default:
			err = d.openOnce(config)
		}
		if err != nil {
			return err
		}
	}
}

// recentConfig is a cached copy of a log's stored settings.
type recentConfig struct {
	partition.Config
	read time.Time
	file vfs.Stamp // the state of the local settings file just before it was read; zero if there is none
}

// settings returns the log's stored settings, which it caches for up to a second. On a cluster, that saves an append a
// round trip, and is safe because a writer there reads the settings itself before it drops records. For a local log,
// the cache is used only while the settings file is unchanged.
func (d *Destination) settings() (partition.Config, error) {
	file, reusable := vfs.Stamp{}, d.loc.Can(store.Replication)
	if d.loc.Can(store.Segments) {
		file, reusable = d.settingsFile()
	}
	if r := d.recent.Load(); reusable && r != nil && r.file == file && time.Since(r.read) < time.Second {
		return r.Config, nil
	}
	config, _, err := partition.ReadConfig(d.loc.Path(), nil)
	if err == nil && reusable {
		d.recent.Store(&recentConfig{config, time.Now(), file})
	}
	return config, err
}

// settingsFile returns the stamp of a local log's settings file. ok is false if the settings could change without a
// change of that stamp, so that they must not be cached.
func (d *Destination) settingsFile() (file vfs.Stamp, ok bool) {
	if _, numbered := offsets.ParsePartition(filepath.Base(d.loc.Path())); numbered {
		return vfs.Stamp{}, false // a partition of a topic may inherit the topic's settings
	}
	file, err := vfs.StampFile(d.loc.FS(), d.loc.Join(filename.Config).Path())
	return file, err == nil && !file.Recent()
}

// needsReopen reports whether an append that failed with err might succeed with a new writer. That includes ErrNoKey,
// which occurs if the log became an audit log after it was opened.
func (d *Destination) needsReopen(err error) bool {
	return d.opts.Resident && (errors.Is(err, partition.ErrPoisoned) || errors.Is(err, partition.ErrReplaced) ||
		errors.Is(err, partition.ErrForeignWrite) || errors.Is(err, partition.ErrNoKey))
}

// openOnce opens the log or topic, unless it is open. Concurrent calls share one attempt, so that appends to a locked
// log all fail after one wait.
func (d *Destination) openOnce(config partition.Config) error {
	d.mu.Lock()
	if d.open == nil && d.opening == nil {
		d.opening = sync.OnceValue(func() error {
			t, err := d.openTarget()
			if err == nil && d.opts.Opened != nil {
				d.opts.Opened(config)
			}
			d.mu.Lock()
			defer d.mu.Unlock()
			d.opening = nil
			if err == nil {
				d.open = &session{t, config}
			}
			return err
		})
	}
	opening := d.opening
	d.mu.Unlock()
	if opening == nil {
		return nil
	}
	return opening()
}

func (d *Destination) openTarget() (_ target, err error) {
	opts := d.opts.Log
	if d.opts.Resident {
		opts.NoCreate = true
		opts.SigningKey, err = KeyFor(d.loc, opts.SigningKey)
		if err != nil {
			return nil, err
		}
	}
	if d.opts.Topic {
		t, err := topic.Open(d.loc.Path(), &topic.Options{Partition: opts})
		return &topicTarget{t, d.opts.Resident}, err
	}
	// An audit log without its signing key is refused before it is opened, because opening would record the modes of
	// opts in partition.json. Open reports any other lasting error.
	if opts.SigningKey == nil && d.loc.Can(store.Signing) {
		if err := merkle.CheckSigner(d.loc.FS(), d.loc.Path(), nil); errors.Is(err, merkle.ErrNoKey) || errors.Is(err, syscall.EIO) {
			return nil, err
		}
	}
	p, err := partition.Open(d.loc.Path(), &opts)
	if err != nil {
		return nil, err
	}
	if _, err := p.AppendBatch(nil); errors.Is(err, partition.ErrNoKey) {
		return nil, errors.Join(errors.Unwrap(err), p.Close())
	}
	return &logTarget{Partition: p}, nil
}

// KeyFor returns key if the log or topic at loc is an audit log, and otherwise nil.
func KeyFor(loc store.Location, key *audit.SigningKey) (*audit.SigningKey, error) {
	if !loc.Can(store.Signing) {
		return nil, nil
	}
	signed, err := audit.Enabled(loc.Path())
	if !signed {
		return nil, err
	}
	return key, err
}

// Close closes the log or topic if it is open. No append may be active. It does not save
// the final counts for [Destination.Stats], which would wait for a cluster that is unavailable.
func (d *Destination) Close() error { return d.close(d.current()) }

func (d *Destination) current() *session {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.open
}

// Suspend closes the log or topic until its next use, and keeps the totals for [Destination.Stats]. Unlike Close, it
// may run concurrently with other calls.
func (d *Destination) Suspend() error {
	d.Stats()
	defer d.Stats() // the second call drops the references to the closed partitions
	s := d.current()
	if s != nil {
		var due int64 // 0 without an age limit
		if s.config.MaxAge > 0 {
			due = time.Now().Add(s.config.MaxAge / 8).UnixNano()
		}
		d.expiry.Store(due)
	}
	return d.close(s)
}

// Expire trims the records that exceed the log's age limit, in place of a writer that Suspend has closed. It does
// nothing until that writer would have checked the limit.
func (d *Destination) Expire() error {
	if due := d.expiry.Load(); due == 0 || time.Now().UnixNano() < due {
		return nil
	}
	d.expiry.Store(time.Now().Add(time.Minute).UnixNano()) // try again in a minute if the log cannot be opened
	return errors.Join(d.use(func(t target) error {
		open, err := t.partitions(true)
		for _, p := range open {
			policy := partition.TrimPolicy{Retention: partition.Retention{MaxAge: d.open.config.MaxAge, MaxHeldAge: d.open.config.MaxHeldAge}}
			private.Of(&policy).SetRoutine()
			_, trimErr := p.ApplyTrim(policy)
			err = cmp.Or(err, trimErr)
		}
		return err
	}), d.Suspend())
}

// close ends s, unless another call has done so.
func (d *Destination) close(s *session) error {
	d.mu.Lock()
	current := s != nil && d.open == s
	if current {
		d.open = nil
	}
	d.mu.Unlock()
	if !current {
		return nil
	}
	return s.Close()
}

// Stats counts the work of a [Destination].
type Stats struct {
	Records, Bytes uint64
	Fsync          partition.Histogram // the durations of the fsyncs, in nanoseconds
}

func (s *Stats) add(other Stats) {
	s.Records += other.Records
	s.Bytes += other.Bytes
	s.Fsync.Add(other.Fsync)
}

// counts remembers the latest Stats of each open partition and the sum of the closed ones, so that the totals do not
// decrease when a partition is closed.
type counts struct {
	mu      sync.Mutex
	current map[*partition.Partition]Stats
	closed  Stats
}

// Stats returns the totals of all partitions that have been open. For a partition that its topic has closed, it uses
// the counts that the previous call saw.
func (d *Destination) Stats() (total Stats) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	var open []*partition.Partition
	if d.open != nil {
		open, _ = d.open.partitions(true) // the next append reports the error
	}

	c := &d.counts
	c.mu.Lock()
	defer c.mu.Unlock()
	current := map[*partition.Partition]Stats{}
	for _, p := range open {
		s := p.Stats().Written
		current[p] = Stats{s.Records, s.Bytes, s.Fsync}
		total.add(current[p])
		delete(c.current, p)
	}
	for _, last := range c.current {
		c.closed.add(last)
	}
	c.current = current
	total.add(c.closed)
	return total
}
