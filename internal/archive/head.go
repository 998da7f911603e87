package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

const (
	format       = 1
	maxHeadBytes = 8 << 20
	maxFileBytes = 1 << 20 // limits a small file in the head, which every reader fetches
	maxLevels    = 12      // enough for 2^60 objects

	// headLife is how long a head is reused. Opening a log consults it several times, and a
	// follower polls it.
	headLife = time.Second
)

// head is one version of the catalog of a log or topic. It is immutable once it is stored.
type head struct {
	ID uint32 `json:"id"` // a random number that tells a log from an earlier one with the same name
	// Renewed is the day on which the log's shared objects, which all its records depend on, were last rewritten.
	// Rewriting keeps a lifecycle rule of the bucket from deleting them.
	Renewed string `json:"renewed,omitempty"`
	// Topic is the content of topic.json in the catalog of a topic. The fields below it are used only in the catalog of a
	// log.
	Topic json.RawMessage `json:"topic,omitempty"`

	LogID      position.ID `json:"log_id,omitempty"` // the ID of the source log; releases up to 0.3.0 drop it when they write
	InTopic    bool        `json:"in_topic,omitempty"`
	Start      uint64      `json:"start"`
	Next       uint64      `json:"next"`
	Last       string      `json:"last,omitempty"`       // the position.Check of the last record, which stays available after its object expires
	TimeField  string      `json:"time_field,omitempty"` // the time field of the search index, from jsonl.TimeField.Encode
	Checkpoint string      `json:"checkpoint,omitempty"`
	Frontier   []byte      `json:"frontier,omitempty"` // the right edge of the checkpoint's Merkle tree, from which the tree can be extended
	Entries    []entry     `json:"entries,omitempty"`  // the top nodes of the catalog, by ascending offset and descending Level

	// Files holds the content of the log's small JSON files by name; see [Writer.StoreFile]. Releases up to 0.4.0 drop
	// it when they write.
	Files map[string]json.RawMessage `json:"files,omitempty"`
}

// signed returns the checkpoint, or nil.
func (h *head) signed() *merkle.Checkpoint {
	c, _ := merkle.ParseCheckpoint([]byte(h.Checkpoint)) // the mirror and the audit checks report a malformed one
	return c
}

// headFile is the stored form of a head.
type headFile struct {
	Format   int             `json:"format"`
	Checksum uint32          `json:"crc32c"`
	Catalog  json.RawMessage `json:"catalog"`
}

func (h *head) encode() ([]byte, error) {
	catalog, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(headFile{format, checksum(catalog), catalog})
	return append(data, '\n'), err
}

var errInvalidHead = errors.New("the object is not a valid catalog")

// parseHead returns errInvalidHead, or an error that matches [segment.ErrNewerFormat].
func parseHead(data []byte) (*head, error) {
	var file headFile
	if err := json.Unmarshal(data, &file); file.Format > format {
		return nil, fmt.Errorf("%w: format %d; the highest supported format is %d", segment.ErrNewerFormat, file.Format, format)
	} else if err != nil || file.Format != format || checksum(file.Catalog) != file.Checksum {
		return nil, errInvalidHead
	}
	h := new(head)
	if json.Unmarshal(file.Catalog, h) != nil || h.Next > math.MaxInt64 || !validEntries(h.Entries, h.Start, h.Next, maxLevels) {
		return nil, errInvalidHead
	}
	return h, nil
}

// stored is the result of reading the catalog of a log or topic.
type stored struct {
	*head // nil if err is set
	fetched
	err  error
	read time.Time
}

func headKey(name string) string { return path.Join(name, filename.Catalog) }

// head returns the head of a log or topic as of at most headLife ago.
func (b *backend) head(ctx context.Context, name string) (*stored, error) {
	if s, ok := b.cache.get(headKey(name)).(*stored); ok && time.Since(s.read) < headLife {
		return s, s.err
	}
	return b.currentHead(ctx, name)
}

// currentHead reads the head of a log or topic.
func (b *backend) currentHead(ctx context.Context, name string) (*stored, error) {
	s, began := new(stored), time.Now()
	var parseErr error
	s.fetched, s.err = b.fetch(ctx, headKey(name), Part{Length: maxHeadBytes}, func(o Object) string {
		s.head, parseErr = parseHead(o.Data)
		if parseErr == errInvalidHead {
			return parseErr.Error()
		}
		return ""
	})
	switch {
	case s.err != nil:
	case s.intact:
		s.err = parseErr
	case s.current.Absent:
		s.err = fs.ErrNotExist
	default:
		s.err = b.lostHead(name, s.fault)
	}
	// A slow reply must not replace a head that was read or written meanwhile.
	if other, ok := b.cache.get(headKey(name)).(*stored); ctx.Err() == nil && !(ok && other.read.After(began)) {
		b.remember(name, s)
	}
	return s, s.err
}

func (b *backend) remember(name string, s *stored) {
	s.read = time.Now()
	b.cache.put(headKey(name), s, 2*len(s.Data))
}

// putHead stores h in place of the version that old describes. If another writer was first, the error
// matches [store.ErrConflict].
func (b *backend) putHead(ctx context.Context, name string, h *head, old Condition) (*stored, error) {
	data, err := h.encode()
	if err != nil {
		return nil, err
	}
	etag, err := b.put(ctx, headKey(name), data, old)
	if errors.Is(err, store.ErrConflict) {
		// An attempt whose reply was lost may have stored it.
		if now, readErr := b.currentHead(ctx, name); readErr == nil && now.fault == "" && bytes.Equal(now.Data, data) {
			return now, nil
		}
	}
	if err != nil {
		return nil, err
	}
	s := &stored{head: h, fetched: fetched{Object: Object{Data: data, ModTime: time.Now()}, intact: true, current: Condition{ETag: etag}}}
	b.remember(name, s)
	return s, nil
}
