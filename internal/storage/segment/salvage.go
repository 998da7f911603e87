package segment

import (
	"errors"

	"example.com/jlq/internal/storage/seekable"
)

// Salvaged reads the damaged frames of a compressed segment as NUL bytes, so that they look like any other lost blocks
// of a disk.
type Salvaged struct {
	Blob
	OnDamage func() // if set, it is called for each damaged frame that a read meets
}

// ReadAt implements [io.ReaderAt].
func (s Salvaged) ReadAt(p []byte, position int64) (n int, err error) {
	for n < len(p) {
		got, err := s.Blob.ReadAt(p[n:], position+int64(n))
		n += got
		damage, ok := errors.AsType[*seekable.DamageError](err)
		if !ok || damage.Table {
			return n, err
		}
		end := int(min(damage.End-position, int64(len(p))))
		clear(p[n:end])
		n = end
		if s.OnDamage != nil {
			s.OnDamage()
		}
	}
	return n, nil
}
