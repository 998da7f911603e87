package partition

import (
	"fmt"
	"math"

	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// Reopen opens an existing partition directory for maintenance, such as a roll or a trim. It keeps
// the sync mode, validation and record limit of the last writer, and ignores the stored settings.
func (o *privateOptions) Reopen(dir string) (*Partition, error) {
	given := (*Options)(o).withDefaults()
	t, err := locate(store.Resolve(given.FS, dir), given)
	if err != nil {
		return nil, err
	}
	if t.local.Plain {
		return nil, fmt.Errorf("%s: %w", dir, ErrNoSegments)
	}
	opts, err := o.Inherit(dir)
	if err != nil {
		return nil, err
	}
	return Open(dir, &opts)
}

// Inherit returns a copy of o with the sync mode, validation and record limit of the last
// writer of the partition in dir, so that maintenance does not change the guarantees
// recorded in partition.json. The result overrides the stored settings, so nothing is
// dropped or compressed in the background.
func (o *privateOptions) Inherit(dir string) (Options, error) {
	opts := Options(*o)
	opts.Override = AllSettings
	loc := store.Resolve(o.FS, dir)
	meta, known, err := segment.ReadMeta(loc.FS(), loc.Path())
	if err != nil || !known {
		return opts, err
	}
	opts.MaxRecordBytes = int(min(meta.Batch-1, math.MaxInt))
	opts.Sync, err = ParseSync(meta.Sync)
	if err == nil {
		opts.Validate, err = ParseValidate(meta.Validate)
	}
	return opts, err
}
