package mirror

import (
	"context"
	"io/fs"
	"math"
	"strconv"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// endpoint is the source or the destination of a copy: a log or a topic.
type endpoint struct {
	store.Location
	backend
}

// backend has the steps that depend on whether an endpoint is in local files, on a cluster or in
// object storage. The method open and those listed after it write to a destination, and their argument l is the copy
// in progress. Only open acquires resources.
type backend interface {
	// hashes returns a reader of the stored hashes of the Merkle tree that c signs.
	hashes(c *merkle.Checkpoint) (merkle.HashSource, error)
	// verifySigned checks the records, hashes and history of an audit log against its own
	// checkpoint. Comparing two logs is not enough, because both can be wrong in the same way.
	verifySigned(ctx context.Context, c *checker, log *openLog) error

	// open opens the log for appending. If it is missing, it is created at the offset start,
	// with the ID of the source.
	open(ctx context.Context, l *link, start uint64) error
	// setID durably replaces the ID of the open log.
	setID(ctx context.Context, id position.ID) error
	// check returns an error if the open log was deleted or replaced.
	check(ctx context.Context) error
	// moveStart makes start the next offset of a log without records. start must exceed l.next.
	moveStart(ctx context.Context, l *link, start uint64) error
	// batchLimits returns the number and the size of the records at which a batch ends.
	batchLimits() (records, bytes int)
	// maxBatch returns the most records that append accepts.
	maxBatch() int
	// append stores the first records, at least one, at offset l.next, and returns how many. lines is the text of all the
	// records. c is the checkpoint that will sign them, or nil. After an error, stored is still valid and may be 0.
	append(ctx context.Context, l *link, lines []byte, records [][]byte, c *merkle.Checkpoint) (stored int, err error)
	// published returns the offset below which readers of the destination see every record. The source may trim the
	// records below that offset.
	published(l *link) uint64
	// signedTree returns the Merkle tree of the records that the destination's own checkpoint,
	// l.signed, covers. It returns nil if those records must be hashed again. c is the checkpoint
	// of the source.
	signedTree(l *link, c *merkle.Checkpoint) (*merkle.Frontier, error)
	// storeHashes stores the hashes that stand in for trimmed records at one level of the Merkle tree. first is the
	// index of the first one within that level.
	storeHashes(c *merkle.Checkpoint, level int, first int64, parts hashParts) error
	// storeCheckpoint stores c, after the records that it covers. tree is the Merkle tree of those records.
	storeCheckpoint(ctx context.Context, l *link, c *merkle.Checkpoint, history []byte, tree *merkle.Frontier) error
	// storeFile durably replaces a small file of the open log.
	storeFile(ctx context.Context, name string, data []byte) error
	close() error

	// claimTopic prepares a destination without a topic.json to become a topic. If it holds
	// anything but the remains of an interrupted copy, the error wraps notTopic.
	claimTopic(notTopic error) error
	// addPartition prepares a partition of a topic for open.
	addPartition() error
	// addDead prepares the location to receive the dead letters that source describes. It returns
	// the permission for their files, which is that of the file at the path model.
	addDead(ctx context.Context, source deadState, model string) (fs.FileMode, error)
	// storeTopic makes data the durable content of topic.json. nil keeps the content.
	storeTopic(ctx context.Context, data []byte) error
}

func newEndpoint(loc store.Location) endpoint {
	if loc.Can(store.Segments) {
		return endpoint{loc, &files{Location: loc}}
	}
	if loc.Can(store.Archival) {
		return endpoint{loc, &objects{Location: loc}}
	}
	return endpoint{loc, &stream{Location: loc}}
}

func (e endpoint) partition(i int) endpoint { return newEndpoint(e.Join(strconv.Itoa(i))) }

func (e endpoint) isTopic() (bool, error) {
	_, err := e.Join(filename.Topic).Stat()
	return err == nil, ignore(ignore(err, fs.ErrNotExist), syscall.ENOTDIR)
}

// pin notes the identity of the log, and returns a function that checks it later. That function fails if a log on a
// cluster or in object storage has since been deleted or created again. For local files the function always succeeds,
// because an editor may replace them harmlessly, and the mirror then compares their records again.
func (e endpoint) pin() (check func() error, err error) {
	if e.Can(store.Segments) {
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

func (e endpoint) topicMeta() (topic.Meta, error) {
	return topicfile.Read(e.Location)
}

// checkpoint returns the checkpoint of a log, or nil if it is not an audit log.
func (e endpoint) checkpoint() (*merkle.Checkpoint, error) {
	if e.Can(store.Segments) {
		if info, err := e.Stat(); err == nil && !info.Dir {
			return nil, nil // a plain file
		}
	}
	c, err := merkle.CheckpointAt(e.Location)
	return c, ignore(err, merkle.ErrNotAudit)
}

// openLog is a source or destination that is open for reading.
type openLog struct {
	*reader.Log
	at        endpoint
	plain     bool // the log is a plain file
	segmented bool // the log is a local partition directory

	remembered     *erasure.List // the unapplied erasures that were read last
	rememberedFile store.Info    // describes their file at that time
}

// read opens the log at e for reading. With wholeLines, a last line without a newline is not a
// record.
func (j *job) read(e endpoint, wholeLines bool) (*openLog, error) {
	return j.readWith(e, reader.Options{WholeLines: wholeLines})
}

// readWith opens the log at e for reading, with opts and the options that every read of a mirror needs.
func (j *job) readWith(e endpoint, opts reader.Options) (*openLog, error) {
	opts.FS, opts.MaxRecordBytes, opts.Logger = j.fs, math.MaxInt32, j.Logger
	log, err := reader.Open(e.Path(), &opts)
	if err != nil {
		return nil, err
	}
	plain := private.Of(log).Local().Plain
	return &openLog{Log: log, at: e, plain: plain, segmented: !plain && e.Can(store.Segments)}, nil
}
