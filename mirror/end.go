package mirror

import (
	"cmp"
	"context"
	"io/fs"
	"math"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/reader"
)

// endpoint is the source or the destination of a copy: a log, a topic, or a directory of those.
type endpoint struct {
	store.Location
	backend

	batchRecords, batchBytes int           // a batch for this destination ends at either limit
	limitOwner               string        // what limits the size of a record
	raiseLimit               string        // says how to raise that limit, if that is possible
	auditRemedy              string        // what to do about damaged audit files
	inertSettings            settings.Mask // the settings that have no effect here
	listPause                time.Duration // the least time between two searches for new logs
}

// newEndpoint chooses the backend and the limits for a location.
func newEndpoint(loc store.Location) endpoint {
	// The batches are large because each costs a local destination one fsync, or two if it has idempotency keys.
	e := endpoint{Location: loc, batchRecords: 32 << 10, batchBytes: 4 << 20, limitOwner: "the destination", auditRemedy: "use another copy of the log"}
	switch {
	case loc.Can(store.Segments):
		e.backend = &files{Location: loc}
		e.auditRemedy = "run 'jlq verify " + human.ShellPath(loc.String()) + " --public-key FILE.pub' and restore the files that it names"
	case loc.Can(store.Archival):
		e.backend = &objects{Location: loc}
		e.batchRecords = 256 << 10 // bounds the memory for the hashes of very short records
		e.batchBytes = archive.ObjectBytes
		e.limitOwner = "object storage"
		e.listPause = time.Minute // each request has a price
	default:
		e.backend = &stream{Location: loc}
		e.limitOwner = "the server's max_payload"
		e.raiseLimit = "; raise max_payload or the stream's max_msg_size and run the mirror again"
		e.inertSettings = settings.NeedSegments
	}
	return e
}

// backend has the steps that local files, a cluster and object storage each do in their own way. A method that takes the
// copy in progress, l, is called on its destination. The other interfaces have the steps that only some backends have.
type backend interface {
	// address returns a name that tells this destination from every other one of the source, which is at from.
	address(from endpoint) (string, error)
	// open opens the log for appending. A missing log is created at the offset start, with the ID of the source.
	open(ctx context.Context, l *link, start uint64) error
	// backfill stores the keys or hashes that an earlier run has left out, or warns that it cannot.
	backfill(ctx context.Context, l *link) error
	// follow copies new records until an error occurs or ctx ends. began is when the first copy started.
	follow(ctx context.Context, l *link, began time.Time) error
	// append stores the first records, at least one, at offset l.next, and returns how many. lines is the text of all the
	// records. c is the checkpoint that will sign them, or nil. After an error, stored is still valid and may be 0.
	append(ctx context.Context, l *link, lines []byte, records [][]byte, c *merkle.Checkpoint) (stored int, err error)
	// moveStart makes start the next offset of a log without records. start must exceed l.next.
	moveStart(ctx context.Context, l *link, start uint64) error
	// setID durably replaces the ID of the open log.
	setID(ctx context.Context, id position.ID) error
	// storeFile durably replaces a small file of the open log.
	storeFile(ctx context.Context, name string, data []byte) error

	// claimTopic prepares a destination without a topic.json to become a topic. If it holds
	// anything but the remains of an interrupted copy, the error wraps notTopic.
	claimTopic(notTopic error) error
	// storeTopic makes data the durable content of topic.json. nil keeps the content.
	storeTopic(ctx context.Context, data []byte) error

	// hashes returns a reader of the stored hashes of the Merkle tree that c signs.
	hashes(c *merkle.Checkpoint) (merkle.HashSource, error)
	// signedTree returns the Merkle tree of the records that the destination's own checkpoint, l.signed, covers. It
	// returns nil if those records must be hashed again. c is the checkpoint of the source.
	signedTree(l *link, c *merkle.Checkpoint) (*merkle.Frontier, error)
	// storeHashes stores the hashes that stand in for trimmed records at one level of the Merkle tree. first is the
	// index of the first one within that level.
	storeHashes(c *merkle.Checkpoint, level int, first int64, parts hashParts) error
	// storeCheckpoint stores c, after the records that it covers. tree is the Merkle tree of those records.
	storeCheckpoint(ctx context.Context, l *link, c *merkle.Checkpoint, history []byte, tree *merkle.Frontier) error
	// verifySigned checks the records, hashes and history of an audit log against its own
	// checkpoint. Comparing two logs is not enough, because both can be wrong in the same way.
	verifySigned(ctx context.Context, c *checker, log *openLog) error
}

// listing is a backend in which a name may be something other than a log. On a cluster, every name is a log or topic.
type listing interface {
	// isLog reports whether at, a location in this backend, is a log or topic, and whether it is a file.
	isLog(at store.Location) (log, file bool, err error)
}

// groupStore is a backend that holds consumer groups, their dead letters, and settings. Object storage holds none.
type groupStore interface {
	// addDead prepares the location to receive the dead letters that source describes. It returns
	// the permission for their files, which is that of the file at the path model.
	addDead(ctx context.Context, source deadState, model string) (fs.FileMode, error)
}

// keyStore is a backend that stores idempotency keys with the records. Only local files do.
type keyStore interface {
	keysToCopy(ctx context.Context, l *link, from, to uint64) (keyed, error)
}

// eraser is a backend whose records can be erased after they are stored. Only those in local files can.
type eraser interface {
	listErased(ctx context.Context, entries []erasure.Entry) error
	applyErasures(ctx context.Context, l *link) error
}

// directory is a backend that keeps each log as a directory of segments, which a user can edit and jlq can repair.
type directory interface {
	refuseForeign(ctx context.Context) error
	refuseStalePlain() error
	chooseWriter(j *job) error
	addRoot() error
	checkComplete(ctx context.Context, l *link) error
	close() error
}

// lifecycle is a backend of immutable objects, which a bucket's lifecycle rule deletes by age. Mirrors take no lock
// there. They publish records in a catalog, the object that lists a log's contents, and must renew it before it expires.
type lifecycle interface {
	openAndCopy(ctx context.Context, l *link) error
	compareExpired(l *link, start, end uint64) error
	noteExpired(ctx context.Context, c *checker, l *link, start uint64) (kept uint64, err error)
	keepDeleted(old, m *topicfile.Meta) (*topicfile.Meta, error)
	copyTopic(ctx context.Context, j *job, m *topicfile.Meta) error
}

func (e endpoint) partition(i int) endpoint { return newEndpoint(e.Join(strconv.Itoa(i))) }

func (e endpoint) isTopic() (bool, error) {
	found, err := exists(e.Join(filename.Topic))
	return found || topicfile.IsCopy(e.Location), ignore(err, syscall.ENOTDIR)
}

// inTopic reports whether e is one partition of a topic, even if that partition is lost. Opening e reports any error.
func (e endpoint) inTopic() bool {
	if e.Can(store.Archival) {
		return false // Object storage has no groups to share, and each request has a price.
	}
	if paths, err := offsets.Locate(e.Location); err == nil {
		return isPartition(paths)
	}
	if _, numbered := offsets.ParsePartition(filepath.Base(e.Name())); !numbered {
		return false
	}
	found, _ := exists(e.Join().Dir().Join(filename.Topic))
	return found
}

// exists reports whether a small file, log or topic is at loc.
func exists(loc store.Location) (bool, error) {
	_, err := loc.Stat()
	return err == nil, ignore(err, fs.ErrNotExist)
}

// pin notes the identity of the log, and returns a function that checks it later. That function fails if a log on a
// cluster or in object storage has since been deleted or created again. For local files the function always succeeds,
// because an editor may replace them harmlessly, and the mirror then compares their records again.
func (e endpoint) pin() (check func() error, err error) {
	if _, editable := e.backend.(directory); editable {
		return func() error { return nil }, nil
	}
	pinned, err := e.Identify(context.Background())
	return func() error {
		now, err := e.Identify(context.Background())
		if err == nil && now.Instance != pinned.Instance {
			return e.Error("open", segment.ErrRecreated)
		}
		return err
	}, err
}

// openLog is a source or destination that is open for reading.
type openLog struct {
	*reader.Log
	at        endpoint
	plain     bool          // the log is a plain file
	segmented bool          // the log is a local partition directory
	archive   store.Archive // nil unless the log is in object storage

	remembered     *erasure.List // the unapplied erasures that were read last
	rememberedFile store.Info    // describes their file at that time
	rememberedAt   time.Time     // when that file was last examined
}

// read opens the log at e for reading. opts may be nil.
func (j *job) read(e endpoint, opts *reader.Options) (*openLog, error) {
	opts = cmp.Or(opts, &reader.Options{})
	opts.FS, opts.MaxRecordBytes, opts.Logger = j.fs, math.MaxInt32, j.Logger
	opts.OnMismatch = cmp.Or(opts.OnMismatch, reader.MismatchWarn) // A mirror gives its own verdict on changed records.
	if e.Can(store.Segments) {
		// The last line of a plain file may be unfinished, and a copy could not take it back. reader.Open reports any error.
		if local, err := segment.Locate(e.FS(), e.Path()); err != nil || local.Plain {
			private.Of(opts).AsStored()
		}
	}
	r, err := reader.Open(e.Path(), opts)
	if err != nil {
		return nil, err
	}
	plain, remote := private.Of(r).Local().Plain, private.Of(r).Remote()
	log := &openLog{Log: r, at: e, plain: plain, segmented: !plain && remote == nil}
	log.archive, _ = remote.(store.Archive)
	return log, nil
}

// nextOffset returns the offset after the last record of the log at e. It fails if there may be more that cannot be read.
func (j *job) nextOffset(ctx context.Context, e endpoint) (uint64, error) {
	log, err := j.read(e, nil)
	if err != nil {
		return 0, err
	}
	defer log.Close() // it was only read
	_, next, err := log.Bounds(ctx)
	if err == nil {
		err = log.unreadable()
	}
	return next, err
}

// local reports whether the log is in local files.
func (log *openLog) local() bool { return log.plain || log.segmented }

// checkpoint returns the checkpoint of the log, or nil if it is not an audit log.
func (log *openLog) checkpoint() (*merkle.Checkpoint, error) {
	if log.plain {
		return nil, nil
	}
	c, err := merkle.CheckpointAt(log.at.Location)
	return c, ignore(err, merkle.ErrNotAudit)
}
