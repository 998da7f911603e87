package group

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// marks is the content of redrive.json. It identifies dead letters by their
// offsets in the dead-letter partition. An unlisted dead letter is pending.
type marks struct {
	Format  int            `json:"format"`
	Wanted  ranges         `json:"wanted,omitempty"`  // redrive requested
	Settled ranges         `json:"settled,omitempty"` // redriven or dropped
	Tried   map[uint64]int `json:"tried,omitempty"`   // deliveries of each wanted dead letter
}

const (
	marksFormat   = 1
	maxMarksBytes = 256 << 20
)

func (m *marks) want(n uint64) {
	if !m.Settled.has(n) {
		m.Wanted.add(n)
	}
}

func (m *marks) settle(n uint64) {
	m.unwant(n)
	m.Settled.add(n)
}

func (m *marks) unwant(n uint64) {
	m.Wanted.remove(n)
	delete(m.Tried, n)
}

func (m *marks) try(n uint64) {
	if m.Tried == nil {
		m.Tried = map[uint64]int{}
	}
	m.Tried[n]++
}

func (d *deadLetters) redriveFile() store.Location { return d.dir.Join(filename.Redrive) }

// marks reads redrive.json.
func (d *deadLetters) marks() (marks, error) {
	data, err := d.redriveFile().Read(maxMarksBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return d.parseMarks(nil)
	}
	if err != nil {
		return marks{}, err
	}
	return d.parseMarks(data)
}

// parseMarks decodes redrive.json. data is nil if the file does not exist.
func (d *deadLetters) parseMarks(data []byte) (marks, error) {
	if data == nil {
		return marks{Format: marksFormat}, nil
	}
	var m marks
	if err := json.Unmarshal(data, &m); err != nil || m.Format < 1 {
		return m, &partition.CorruptError{Path: d.redriveFile().String(), End: int64(len(data)),
			Err: errors.Join(errors.New("invalid redrive state; restore the file, or remove it to make all dead letters pending again"), err)}
	}
	if m.Format > marksFormat {
		return m, fmt.Errorf("%s: %w", d.redriveFile(), partition.ErrNewerFormat)
	}
	return m, nil
}

// change updates redrive.json durably. Members and Redrive calls may do so concurrently.
func (d *deadLetters) change(do func(*marks)) error {
	return d.redriveFile().Like(d.model).UpdateShared(d.opts.Mode, func(old []byte) ([]byte, error) {
		m, err := d.parseMarks(old)
		if err != nil {
			return nil, err
		}
		do(&m)
		data, err := json.Marshal(&m)
		return append(data, '\n'), err
	})
}
