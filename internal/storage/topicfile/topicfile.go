// Package topicfile reads and encodes topic.json, which makes a directory a topic and lists its partitions.
package topicfile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

const (
	Format        = 1       // the version of topic.json that this package writes
	MaxPartitions = 10_000  // the limit on the partitions of a topic, including deleted ones
	MaxBytes      = 1 << 20 // the limit on the size of topic.json
)

// ErrNotTopic reports a directory without a topic.json.
var ErrNotTopic = errors.New("not a topic: it has no topic.json")

// Meta is the content of topic.json. topic.Meta is its public name, and documents the fields.
type Meta struct {
	Format     int    `json:"format"`
	Name       string `json:"name"`
	Partitions int    `json:"partitions"` // the number ever created, including deleted ones
	Hidden     Hidden `json:"hidden,omitzero"`
	Deleted    []int  `json:"deleted,omitempty"`
	Audit      bool   `json:"audit,omitempty"`

	guessed bool
}

// Guessed reports whether m describes a copy of a topic's records files, which has no topic.json.
func Guessed(m *Meta) bool { return m.guessed }

// Hidden lists the partitions hidden from each audience, in ascending order.
type Hidden struct {
	Producers []int `json:"producers,omitempty"`
	Consumers []int `json:"consumers,omitempty"`
}

// IsZero reports whether nothing is hidden.
func (h Hidden) IsZero() bool { return len(h.Producers)+len(h.Consumers) == 0 }

// Has reports whether partition i exists.
func (m *Meta) Has(i int) bool {
	return i >= 0 && i < m.Partitions && !slices.Contains(m.Deleted, i)
}

// All returns the numbers of the existing partitions.
func (m *Meta) All() []int { return m.without(nil) }

// Produced returns the numbers of the partitions visible to producers.
func (m *Meta) Produced() []int { return m.without(m.Hidden.Producers) }

// Consumed returns the numbers of the partitions visible to consumers.
func (m *Meta) Consumed() []int { return m.without(m.Hidden.Consumers) }

func (m *Meta) without(hidden []int) []int {
	out := make([]int, 0, m.Partitions)
	for i := range m.Partitions {
		if m.Has(i) && !slices.Contains(hidden, i) {
			out = append(out, i)
		}
	}
	return out
}

// Read is like [ReadStored], but also accepts a copy of a topic's records files, which has no topic.json. That topic is
// named after its directory. Its name and its number of partitions are guesses, on which no append may rely.
func Read(dir store.Location) (Meta, error) {
	m, notTopic := ReadStored(dir)
	if !errors.Is(notTopic, ErrNotTopic) {
		return m, notTopic
	}
	n, err := copiedPartitions(dir)
	if n == 0 {
		return m, cmp.Or(err, notTopic)
	}
	path, err := filepath.Abs(vfs.Reach(dir.FS(), dir.Path()))
	m = Meta{Format: Format, Name: filepath.Base(path), Partitions: n, guessed: true}
	if offsets.CheckName(m.Name) != nil {
		m.Name = "copy"
	}
	return m, cmp.Or(err, Check(&m))
}

// IsCopy reports whether dir is known to be a copy of a topic's records files. Opening dir reports any error.
func IsCopy(dir store.Location) bool {
	n, err := copiedPartitions(dir)
	return err == nil && n > 0
}

// copiedPartitions returns the number of partitions if dir is a copy of a topic's records files, and otherwise 0.
func copiedPartitions(dir store.Location) (int, error) {
	if !dir.Can(store.Segments) {
		return 0, nil
	}
	return segment.CopiedPartitions(dir.FS(), dir.Path())
}

// ReadStored reads the topic.json in dir. The error matches [ErrNotTopic] if dir is
// not a topic, and [segment.ErrNewerFormat] if the format is too new. A damaged or lost
// file is reported as a [*segment.CorruptError].
func ReadStored(dir store.Location) (Meta, error) {
	file := dir.Join(filename.Topic)
	data, err := file.Read(MaxBytes)
	switch {
	case errors.Is(err, vfs.ErrTooLarge):
		return Meta{}, corrupt(file, err)
	case errors.Is(err, fs.ErrNotExist):
		return Meta{}, Missing(dir)
	case err != nil:
		return Meta{}, err
	}
	return Decode(file, data)
}

// Missing returns the error for a missing topic.json. It distinguishes a missing
// directory, a topic that lost the file, and a directory that never was a topic.
func Missing(dir store.Location) error {
	if _, err := dir.Stat(); err != nil {
		return err
	}
	if _, err := dir.Join(filename.TopicLock).Stat(); err == nil {
		return corrupt(dir.Join(filename.Topic), segment.ErrTopicLost)
	}
	if IsCopy(dir) {
		return segment.TopicCopyError(dir.Path(), ErrNotTopic)
	}
	return dir.Error("open", ErrNotTopic)
}

// Decode is Parse with errors that name the file.
func Decode(file store.Location, data []byte) (Meta, error) {
	m, err := Parse(data)
	switch {
	case errors.Is(err, segment.ErrNewerFormat):
		return Meta{}, file.Error("open", err)
	case err != nil:
		return Meta{}, corrupt(file, err)
	}
	return m, nil
}

// Parse decodes and validates the content of a topic.json.
func Parse(data []byte) (Meta, error) {
	var m Meta
	if err := segment.CheckFormat(data, Format); err != nil {
		return m, err
	}
	if err := human.Unmarshal(data, &m); err != nil {
		return m, err
	}
	return m, Check(&m)
}

// Check validates m. An invalid name or partition number would become part of a path.
func Check(m *Meta) error {
	if err := offsets.CheckName(m.Name); err != nil {
		return err
	}
	if m.Partitions < 1 || m.Partitions > MaxPartitions {
		return fmt.Errorf("invalid partition count %d; must be 1 to %d", m.Partitions, MaxPartitions)
	}
	for _, list := range [][]int{m.Hidden.Producers, m.Hidden.Consumers, m.Deleted} {
		for i, n := range list {
			if n < 0 || n >= m.Partitions || i > 0 && n <= list[i-1] {
				return fmt.Errorf("invalid list of hidden or deleted partitions %v; must be ascending partition numbers below %d", list, m.Partitions)
			}
		}
	}
	return nil
}

// Encode returns m as the content of a topic.json in the current format.
func Encode(m Meta) ([]byte, error) {
	m.Format = Format
	data, err := json.Marshal(m)
	return append(data, '\n'), err
}

// Exists reports whether dir has a topic.json, even a damaged one, or is a copy of a topic's records files. It fails if
// an outage would make a topic look like a log. Other errors are left to the attempt to open dir as a log.
func Exists(dir store.Location) (bool, error) {
	_, err := dir.Join(filename.Topic).Stat()
	if errors.Is(err, store.ErrLink) {
		return true, nil // reading it reports the link
	}
	if errors.Is(err, fs.ErrNotExist) {
		return IsCopy(dir), nil
	}
	if err == nil || dir.Can(store.Segments) {
		return err == nil, nil
	}
	if _, asLog := dir.OpenLog(context.Background()); errors.Is(asLog, segment.ErrTopic) || errors.Is(asLog, store.ErrUnavailable) {
		return false, err
	}
	return false, nil
}

// corrupt returns the error for a topic.json that is damaged as a whole.
func corrupt(file store.Location, err error) error {
	return &segment.CorruptError{Path: file.String(), Offset: segment.UnknownOffset, Err: err}
}
