// Package blanks records where a log on a cluster may have blank lines, so that a count reads only that part.
//
// A mirror widens the range before it appends a blank line that is not an erased record. The range may therefore be
// too wide, which costs only time:
//
//	failure                        the range                      a count
//	killed before the update       unchanged, as is the log       is right
//	killed before the append       ends past the end of the log   reads the part that exists
//	the log was created again      describes the earlier log      reads that part in vain
//	the file is invalid or newer   unknown, and is left as it is  reads the whole log
package blanks

import (
	"encoding/json"
	"errors"
	"io/fs"
	"math"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

const (
	format       = 1
	maxFileBytes = 4 << 10
)

// document is the content of the file. Its range of offsets is half-open.
type document struct {
	Format int    `json:"format"`
	From   uint64 `json:"from"`
	To     uint64 `json:"to"`
}

// Load returns the offsets [from, to) that hold the blank lines which mirrors have marked in the log at dir.
// The range is empty if there are none, and covers every offset if the file cannot be understood.
func Load(dir store.Location) (from, to uint64, err error) {
	data, err := dir.Join(filename.Blanks).Read(maxFileBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, 0, nil
	case err != nil && !errors.Is(err, vfs.ErrTooLarge):
		return 0, 0, err
	}
	d, ok := parse(data)
	if !ok {
		return 0, math.MaxUint64, nil
	}
	return d.From, d.To, nil
}

// Include durably widens the range of the log at dir, so that it has the offsets [from, to), which must not be empty.
// Several processes may call it at once.
func Include(dir store.Location, from, to uint64) error {
	return dir.Join(filename.Blanks).Update(0, func(old []byte) ([]byte, error) {
		if old == nil {
			return json.Marshal(document{format, from, to})
		}
		d, ok := parse(old)
		if !ok { // Such a file already stands for every offset.
			return old, nil
		}
		return json.Marshal(document{format, min(d.From, from), max(d.To, to)})
	})
}

func parse(data []byte) (d document, ok bool) {
	err := json.Unmarshal(data, &d)
	return d, err == nil && d.Format == format && d.From < d.To
}
