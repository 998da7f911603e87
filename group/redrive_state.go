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

// redriveState is the content of redrive.json. It identifies dead letters by their
// offsets in the dead-letter partition. An unlisted dead letter is pending.
type redriveState struct {
	Format  int            `json:"format"`
	Wanted  ranges         `json:"wanted,omitempty"`  // redrive requested
	Settled ranges         `json:"settled,omitempty"` // redriven or dropped
	Tried   map[uint64]int `json:"tried,omitempty"`   // deliveries of each wanted dead letter
}

const (
	redriveFormat   = 1
	maxRedriveBytes = 256 << 20
)

func (m *redriveState) want(n uint64) {
	if !m.Settled.has(n) {
		m.Wanted.add(n)
	}
}

func (m *redriveState) settle(n uint64) {
	m.unwant(n)
	m.Settled.add(n)
}

func (m *redriveState) unwant(n uint64) {
	m.Wanted.remove(n)
	delete(m.Tried, n)
}

func (m *redriveState) try(n uint64) {
	if m.Tried == nil {
		m.Tried = map[uint64]int{}
	}
	m.Tried[n]++
}

func (d *deadLetters) redriveFile() store.Location { return d.dir.Join(filename.Redrive) }

// readRedrive reads redrive.json.
func (d *deadLetters) readRedrive() (redriveState, error) {
	data, err := d.redriveFile().Read(maxRedriveBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return d.parseRedrive(nil)
	}
	if err != nil {
		return redriveState{}, err
	}
	return d.parseRedrive(data)
}

// parseRedrive decodes redrive.json. data is nil if the file does not exist.
func (d *deadLetters) parseRedrive(data []byte) (redriveState, error) {
	if data == nil {
		return redriveState{Format: redriveFormat}, nil
	}
	var m redriveState
	if err := json.Unmarshal(data, &m); err != nil || m.Format < 1 {
		return m, &partition.CorruptError{Path: d.redriveFile().String(), End: int64(len(data)),
			Err: errors.Join(errors.New("invalid redrive state; restore the file, or remove it to make all dead letters pending again"), err)}
	}
	if m.Format > redriveFormat {
		return m, fmt.Errorf("%s: %w", d.redriveFile(), partition.ErrNewerFormat)
	}
	return m, nil
}

// updateRedrive updates redrive.json durably. Members and Redrive calls may do so concurrently.
func (d *deadLetters) updateRedrive(do func(*redriveState)) error {
	return d.redriveFile().Like(d.model).UpdateShared(d.opts.Mode, func(old []byte) ([]byte, error) {
		m, err := d.parseRedrive(old)
		if err != nil {
			return nil, err
		}
		do(&m)
		data, err := json.Marshal(&m)
		return append(data, '\n'), err
	})
}
