package group

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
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
	lockTimeout   = 10 * time.Second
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

func (d *deadLetters) marksPath() string { return remote.Join(d.dir, filename.Redrive) }

// marks reads redrive.json.
func (d *deadLetters) marks() (marks, error) {
	data, err := vfs.ReadFile(d.opts.FS, d.marksPath(), maxMarksBytes)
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
		return m, &partition.CorruptError{Path: d.marksPath(), End: int64(len(data)),
			Err: errors.Join(errors.New("invalid redrive state; restore the file, or remove it to make all dead letters pending again"), err)}
	}
	if m.Format > marksFormat {
		return m, fmt.Errorf("%s: %w", d.marksPath(), partition.ErrNewerFormat)
	}
	return m, nil
}

// change updates redrive.json durably. It takes a lock because members and
// Redrive calls update the file concurrently.
func (d *deadLetters) change(do func(*marks)) (err error) {
	apply := func(m marks, err error) ([]byte, error) {
		if err != nil {
			return nil, err
		}
		do(&m)
		data, err := json.Marshal(&m)
		return append(data, '\n'), err
	}
	if remote.IsURL(d.dir) {
		return remote.Update(d.marksPath(), func(old []byte) ([]byte, error) { return apply(d.parseMarks(old)) })
	}
	lock, err := d.lockMarks()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	data, err := apply(d.marks())
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(vfs.Like(d.opts.FS, d.model), d.marksPath(), data, d.opts.Mode)
}

// lockMarks waits for the lock. The lock file is never removed, so all processes
// lock the same file.
func (d *deadLetters) lockMarks() (vfs.Lock, error) {
	name := d.marksPath() + filename.LockExt
	f, err := vfs.Like(d.opts.FS, d.model).Open(name, os.O_RDWR|os.O_CREATE, d.opts.Mode)
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		return nil, err
	}
	for waited := time.Duration(0); ; waited += 2 * time.Millisecond {
		lock, err := lockNamed(d.opts.FS, name)
		if err == nil || !errors.Is(err, vfs.ErrLocked) || waited >= lockTimeout {
			return lock, err
		}
		time.Sleep(2 * time.Millisecond)
	}
}
