package mirror

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/partition"
)

const (
	ledgerFormat   = 1
	maxLedgerBytes = 64 << 20
)

// ledger is the content of jlq-mirror.json, in which a destination notes the group offsets and settings that a mirror
// stored there. Offsets and settings can go down as well as up, so their values do not show which side is newer. Only
// the ledger tells an outdated copy from one that someone else has changed.
type ledger struct {
	Format int `json:"format"`
	// Copied holds the digests of the versions of each item that mirror stored. An item is
	// the offsets of a group, the redrive state of its dead letters, or the settings.
	Copied map[string][]string `json:"copied"`
	// Unused holds the settings of the source that have no meaning in this log.
	Unused partition.Config `json:"unused,omitzero"`
}

func (l *ledger) has(item, digest string) bool { return slices.Contains(l.Copied[item], digest) }

func readLedger(paths offsets.Paths) (ledger, error) {
	file := paths.Dir.Join(filename.Mirror)
	l := ledger{Format: ledgerFormat}
	if !paths.Plain {
		data, err := file.Read(maxLedgerBytes)
		if errors.Is(err, fs.ErrNotExist) {
			data = []byte("{}")
		} else if err != nil {
			return l, err
		}
		if err := human.Unmarshal(data, &l); l.Format > ledgerFormat {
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

func (l *ledger) write(paths offsets.Paths) error {
	return paths.Dir.Join(filename.Mirror).Like(paths.Model()).Update(0, func([]byte) ([]byte, error) {
		data, err := json.Marshal(l)
		return append(data, '\n'), err
	})
}
