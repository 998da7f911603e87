package mirror

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/partition"
)

const (
	ledgerFormat   = 1
	maxLedgerBytes = 64 << 20
)

// ledger is the content of jlq-mirror.json in a destination. Offsets and settings can change
// in any direction, so only the ledger tells a stale copy from the work of others.
type ledger struct {
	Format int `json:"format"`
	// Copied holds the digests of the versions of each item that mirror stored. An item is
	// the offsets of a group, the redrive state of its dead letters, or the settings.
	Copied map[string][]string `json:"copied"`
	// Unused holds the settings of the source that have no meaning in this log.
	Unused partition.Config `json:"unused,omitzero"`
}

func (l *ledger) has(item, digest string) bool { return slices.Contains(l.Copied[item], digest) }

func readLedger(place offsets.Place) (ledger, error) {
	file := place.Dir.Join(filename.Mirror)
	l := ledger{Format: ledgerFormat}
	if !place.Bare {
		data, err := file.Read(maxLedgerBytes)
		if errors.Is(err, fs.ErrNotExist) {
			data = []byte("{}")
		} else if err != nil {
			return l, err
		}
		if err := json.Unmarshal(data, &l); l.Format > ledgerFormat {
			return l, file.Error("read", partition.ErrNewerFormat)
		} else if err != nil {
			return l, file.Error("read", fmt.Errorf("%w; remove the file, which only records what mirror has copied", err))
		}
	}
	if l.Copied == nil {
		l.Copied = map[string][]string{}
	}
	return l, nil
}

func (l *ledger) write(place offsets.Place) error {
	return place.Dir.Join(filename.Mirror).Like(place.Model()).Update(0, func([]byte) ([]byte, error) {
		data, err := json.Marshal(l)
		return append(data, '\n'), err
	})
}
