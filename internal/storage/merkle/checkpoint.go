package merkle

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

const (
	maxCheckpointBytes = 1 << 20
	maxSize            = 1 << 56 // the most leaves in a tree, which keeps tlog's indexes and file positions from overflowing
)

// A running writer signs a record within one second. A reader that needs the signature looks for it at intervals of
// SignPoll, for up to SignWait.
const (
	SignWait = 3 * time.Second
	SignPoll = 50 * time.Millisecond
)

// Checkpoint is the signed size and root hash of a log's Merkle tree, whose leaves are the records. It has the C2SP
// tlog-checkpoint format. Its fields can be trusted only after [Checkpoint.Verify].
type Checkpoint struct {
	Origin string // identifies the log
	Size   int64  // number of leaves
	Root   tlog.Hash
	Note   []byte // the encoded checkpoint with its signatures

	// PlainSignature signs only Origin, Size and Root, as witnesses (third parties that cosign checkpoints) require.
	// Release 0.2.0 omits it.
	PlainSignature string

	// The remaining fields are jlq's own. They are stored as extension lines, which the format allows after the root.
	Time  time.Time // the time of signing, by the writer's clock
	First uint64    // offset of leaf 0
	// TileRoot is the root hash of the first n leaves, where n is Size rounded down to a multiple of 256. It can be
	// checked after any trim. It is zero if n is 0.
	TileRoot tlog.Hash
	Member   Member
	// HistoryBytes is the length of the signed part of the log's history file, which lists changes other than appends.
	HistoryBytes int
	HistoryHash  tlog.Hash // SHA-256 of those bytes
	Adopted      Adopted
	// ListsUnaccepted reports whether the checkpoint states Unaccepted. Releases up to 0.11.0 omit that, and so does a
	// log without an adoption.
	ListsUnaccepted bool
	Unaccepted      Unaccepted
	Marks           []AgeMark // the evidence of the records' ages, oldest first
	Closed          bool      // the writer closed the log cleanly, so no unsigned record should follow
}

// Member identifies a partition of a topic. It is zero outside a topic.
type Member struct {
	Topic      string
	Partition  int
	Partitions int // the highest partition count that a writer has seen
}

// Adopted summarizes the records that a writer found unsigned and then signed, for a verifier that has only a proof and
// not the log's history file. Records is their number. They all lie in the offsets [From, To), which may include other
// records too.
type Adopted struct{ Records, From, To uint64 }

// Spans reports whether offset lies between the first and the last adopted record.
func (a Adopted) Spans(offset uint64) bool { return a.From <= offset && offset < a.To }

// Next returns the offset of the first record that c does not cover.
func (c *Checkpoint) Next() uint64 { return c.First + uint64(c.Size) }

// text returns the part of the checkpoint that is signed.
func (c *Checkpoint) text() string {
	text := fmt.Sprintf("%s\n%d\n%s\ntime %s\nhistory %d %s\n",
		c.Origin, c.Size, c.Root, c.Time.Format(time.RFC3339), c.HistoryBytes, c.HistoryHash)
	if c.PlainSignature != "" {
		text += fmt.Sprintf("plain %s\n", c.PlainSignature)
	}
	if c.Size >= TileWidth {
		text += fmt.Sprintf("tiles %s\n", c.TileRoot)
	}
	if c.First > 0 {
		text += fmt.Sprintf("first %d\n", c.First)
	}
	if m := c.Member; m.Topic != "" {
		text += fmt.Sprintf("topic %s %d %d\n", m.Topic, m.Partition, m.Partitions)
	}
	if a := c.Adopted; a.Records > 0 {
		text += fmt.Sprintf("adopted %d %d %d\n", a.Records, a.From, a.To)
	}
	if c.ListsUnaccepted {
		text += fmt.Sprintf("unaccepted %s\n", c.Unaccepted.text())
	}
	if len(c.Marks) > 0 {
		text += "marks"
		for _, m := range c.Marks {
			text += fmt.Sprintf(" %d@%d", m.Next, m.Time.Unix())
		}
		text += "\n"
	}
	if c.Closed {
		text += "closed\n"
	}
	return text
}

// openUnverified splits a signed note into its text and signatures.
func openUnverified(data []byte) (*note.Note, error) {
	_, err := note.Open(data, nil)
	if unverified, ok := errors.AsType[*note.UnverifiedNoteError](err); ok {
		return unverified.Note, nil
	}
	return nil, mismatch("", "not a signed checkpoint, which ends with a blank line and signatures that start with an em dash (U+2014) in UTF-8")
}

// ParseCheckpoint parses a checkpoint without verifying its signatures. It retains
// data and ignores unknown extension lines. Errors match [ErrMismatch].
func ParseCheckpoint(data []byte) (*Checkpoint, error) {
	n, err := openUnverified(data)
	if err != nil {
		return nil, err
	}
	c := &Checkpoint{Note: data}
	lines := strings.Split(strings.TrimSuffix(n.Text, "\n"), "\n")
	if len(lines) < 3 {
		return nil, mismatch("", "the checkpoint lacks a size or a root hash")
	}
	for i, line := range lines {
		var hash string
		valid := line != ""
		switch key, value, _ := strings.Cut(line, " "); {
		case i == 0:
			c.Origin = line
		case i == 1:
			c.Size, err = strconv.ParseInt(line, 10, 64)
			valid = 0 <= c.Size && c.Size <= maxSize && line == strconv.FormatInt(c.Size, 10)
		case i == 2:
			c.Root, err = tlog.ParseHash(line)
		case key == "time":
			c.Time, err = time.Parse(time.RFC3339, value)
		case key == "history":
			if _, err = fmt.Sscanf(value, "%d %s", &c.HistoryBytes, &hash); err == nil {
				c.HistoryHash, err = tlog.ParseHash(hash)
			}
			valid = c.HistoryBytes >= 0
		case key == "plain":
			c.PlainSignature = value
		case key == "tiles":
			c.TileRoot, err = tlog.ParseHash(value)
		case key == "first":
			c.First, err = strconv.ParseUint(value, 10, 63)
		case key == "topic":
			_, err = fmt.Sscanf(value, "%s %d %d", &c.Member.Topic, &c.Member.Partition, &c.Member.Partitions)
			valid = c.Member.Partition >= 0 && c.Member.Partitions >= 0
		case key == "adopted":
			_, err = fmt.Sscanf(value, "%d %d %d", &c.Adopted.Records, &c.Adopted.From, &c.Adopted.To)
		case key == "unaccepted":
			c.ListsUnaccepted = true
			c.Unaccepted, err = parseUnaccepted(value)
		case key == "marks":
			c.Marks, err = parseAgeMarks(value)
		case line == "closed":
			c.Closed = true
		}
		if err != nil || !valid {
			return nil, mismatch("", "line %d of the checkpoint is invalid", i+1)
		}
	}
	return c, nil
}

func parseAgeMarks(text string) (marks []AgeMark, err error) {
	for field := range strings.SplitSeq(text, " ") {
		offset, seconds, _ := strings.Cut(field, "@")
		next, nextErr := strconv.ParseUint(offset, 10, 63)
		unix, unixErr := strconv.ParseInt(seconds, 10, 64)
		if err := errors.Join(nextErr, unixErr); err != nil {
			return nil, err
		}
		marks = append(marks, AgeMark{next, time.Unix(unix, 0).UTC()})
	}
	return marks, nil
}

// Verify checks that one of keys signed c. The error matches [ErrWrongKey] if only
// other keys did, and [ErrMismatch] if the checkpoint was changed after signing.
func (c *Checkpoint) Verify(keys ...*PublicKey) error {
	var given, signers []string
	for _, key := range keys {
		key = c.signerOf(key)
		_, err := note.Open(c.Note, note.VerifierList(key.verifier))
		if err == nil {
			return nil
		}
		if _, ok := errors.AsType[*note.InvalidSignatureError](err); ok {
			return fmt.Errorf("%w: the checkpoint does not match its signature by %s", ErrMismatch, key.ID())
		}
		given = append(given, key.ID())
	}
	n, err := openUnverified(c.Note)
	if err != nil {
		return err
	}
	for _, sig := range n.UnverifiedSigs {
		signers = append(signers, keyID(sig.Name, sig.Hash))
	}
	return fmt.Errorf("%w: the checkpoint is signed by %s, not by %s", ErrWrongKey, strings.Join(signers, " and "), strings.Join(given, " or "))
}

// ReadCheckpoint reads the latest checkpoint of a partition without verifying it. If
// there is none, the error matches [ErrMismatch] if partition.json marks the log as an
// audit log, and [ErrNotAudit] otherwise.
func ReadCheckpoint(fsys vfs.FS, dir string) (*Checkpoint, error) {
	return CheckpointAt(store.Local(fsys, dir))
}

// CheckpointAt reads the latest checkpoint of a log in any backend, without verifying it. Its errors are those
// of [ReadCheckpoint].
func CheckpointAt(dir store.Location) (*Checkpoint, error) {
	file := dir.Join(filename.Checkpoint)
	data, err := file.Read(maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		// A backend without segments has no partition.json, so only a checkpoint could show that this is an audit log.
		if !dir.Can(store.Segments) {
			return nil, fmt.Errorf("%s: %w", dir, ErrNotAudit)
		}
		meta, _, metaErr := segment.ReadMeta(dir.FS(), dir.Path())
		if _, corrupt := errors.AsType[*segment.CorruptError](metaErr); metaErr != nil && !corrupt {
			return nil, metaErr
		}
		if !meta.Audit {
			return nil, fmt.Errorf("%s: %w", dir, ErrNotAudit)
		}
		// Read the checkpoint again: the log may have become an audit log just after the first attempt.
		data, err = file.Read(maxCheckpointBytes)
	}
	if err != nil {
		return nil, required(file.String(), err)
	}
	c, err := ParseCheckpoint(data)
	if err != nil {
		return nil, mismatch(file.String(), "%v", err)
	}
	return c, nil
}

// DurableCheckpoint is like [CheckpointAt], but returns a checkpoint that is safe to publish.
func DurableCheckpoint(loc store.Location) (*Checkpoint, error) {
	c, err := CheckpointAt(loc)
	if err != nil {
		return nil, AsMismatch(err)
	}
	return c, SyncCheckpoint(loc)
}

// SyncCheckpoint makes a checkpoint that was read from loc safe to publish. The writer may not
// have synced its rename yet, and a power loss would then look like a rollback.
func SyncCheckpoint(loc store.Location) error {
	if !loc.Can(store.Segments) {
		return nil
	}
	// Read-only media reject the sync and have nothing to lose.
	if err := loc.FS().SyncDir(loc.Path()); err != nil && !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil
}
