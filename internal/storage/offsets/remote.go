package offsets

import (
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
)

// On a cluster the offsets file is replicated and replaced by compare-and-swap, so it has
// no lock and no previous version.

func readRemote(p Place) (File, error) {
	data, err := vfs.ReadFile(vfs.OS, p.File, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		data, err = nil, nil
	}
	if err != nil {
		return File{}, err
	}
	return decodeRemote(p, data)
}

func decodeRemote(p Place, data []byte) (File, error) {
	if data == nil {
		return File{Format: Format, Groups: map[string]map[string]Entry{}}, nil
	}
	f, err := decode(data)
	if err != nil && !errors.Is(err, ErrNewerFormat) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return f, remote.Error("read", p.File, err)
}

func updateRemote(p Place, change func(*File) error) error {
	limit := remote.MaxBytes(p.File)
	return remote.Update(p.File, func(old []byte) ([]byte, error) {
		f, err := decodeRemote(p, old)
		if err == nil {
			err = change(&f)
		}
		if err != nil {
			return nil, err
		}
		// Progress must not make a commit fail. A pair has up to 42 bytes.
		for pairs := maxFilePairs; ; pairs = min(pairs/2, limit/42) {
			f.limitProgress(pairs)
			if data, err := encode(&f); err != nil || len(data) <= limit || pairs == 0 {
				return data, err
			}
		}
	})
}
