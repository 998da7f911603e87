package segment

import (
	"errors"
	"io/fs"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/checksum"
)

// EndsAt reports whether the checksums or the index of a sealed segment show that it was written up to the offset next,
// and no further. Its lines cannot show that, because the file may be truncated.
func (s Set) EndsAt(p Pair, next uint64) (bool, error) {
	count := next - p.Base
	sums, err := checksum.ReadAll(s.FS, p.Checksums())
	if err != nil {
		return false, err
	}
	if len(sums) > 0 && sums[len(sums)-1].Next >= count {
		return sums[len(sums)-1].Next == count, nil
	}
	idx, info, err := s.OpenIndex(p)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer idx.Close() // It was only read.
	if index.Count(info.Size) != count {
		return false, nil
	}
	end, err := index.Entry(idx, count)
	if err != nil {
		return false, err
	}
	records, err := s.Stat(p)
	return err == nil && end == records.Size, err
}
