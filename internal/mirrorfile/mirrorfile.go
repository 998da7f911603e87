// Package mirrorfile reads and writes jlq-mirror.json, the ledger of a log that a mirror copies to.
//
// Offsets and settings can go down as well as up, so their values do not show which side is newer, or who chose them.
// Only the ledger tells an outdated copy from one that someone else has changed, and a retention limit that was copied
// from one that a user set.
package mirrorfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
)

const (
	format   = 1
	maxBytes = 64 << 20
)

// Ledger is the content of jlq-mirror.json.
type Ledger struct {
	Format int `json:"format"`
	// Copied holds the digests of the versions of each item that mirror stored. An item is
	// the offsets of a group, the redrive state of its dead letters, or the settings.
	Copied map[string][]string `json:"copied"`
	// Unused holds the settings of the source that have no meaning in this log.
	Unused settings.Values `json:"unused,omitzero"`
	// Chosen is the digest of the last settings that a mirror found in this log, and that no mirror had stored.
	Chosen string `json:"chosen,omitempty"`
	// Declined is the digest of the source's settings, if a mirror has warned that this log keeps its own instead.
	Declined string `json:"declined,omitempty"`
	// Limits is zero in a ledger of release 0.7.0 or earlier. Those releases remove it whenever they write the file, so
	// it never describes settings that they have replaced.
	Limits Limits `json:"limits,omitzero"`
	// Next is the sum of the next offsets of all partitions when a mirror last ended. A higher sum shows that another
	// program has appended since. It is stored only where [LastWriter] cannot tell, and is nil while a mirror appends.
	Next *uint64 `json:"next,omitempty"`
	// Backup means that the groups and settings were last copied by an update from an original, without --groups. A
	// restore or a migration is a first copy, has a copy as its source, or has that flag.
	Backup bool `json:"backup,omitempty"`
	// Hold is the consumer group that a mirror last advanced in its source for this log.
	Hold Claim `json:"hold,omitzero"`
	// BackupOf is set only in a directory of copies that lies within its source, and is the place of that source.
	BackupOf Place `json:"backup_of,omitzero"`
}

// Has reports whether a mirror stored the version of item that has this digest.
func (l *Ledger) Has(item, digest string) bool { return slices.Contains(l.Copied[item], digest) }

// Digest returns a short hash of c, or "" if it has no settings.
func Digest(c settings.Values) string {
	if c == (settings.Values{}) {
		return ""
	}
	return position.Check(settings.Encode(c))
}

// Read returns the ledger of a log, which is empty if there is no file. Ledger.Copied is not nil.
func Read(paths offsets.Paths) (Ledger, error) {
	file := paths.Dir.Join(filename.Mirror)
	if paths.Plain {
		return parse(file, nil)
	}
	data, err := file.Read(maxBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Ledger{}, err
	}
	return parse(file, data)
}

// Update applies change to the ledger of a log, and stores the result atomically and durably. Concurrent updates run
// one at a time. On a cluster, change may be called more than once.
func Update(paths offsets.Paths, change func(*Ledger)) error {
	return update(paths.Dir.Join(filename.Mirror).Like(paths.Model()), change)
}

func update(file store.Location, change func(*Ledger)) error {
	return file.UpdateShared(0, func(old []byte) ([]byte, error) {
		l, err := parse(file, old)
		if err != nil {
			return nil, err
		}
		change(&l)
		data, err := json.Marshal(l)
		return append(data, '\n'), err
	})
}

// parse decodes the content of file, which is nil if the file is missing.
func parse(file store.Location, data []byte) (Ledger, error) {
	l := Ledger{Format: format}
	if data != nil {
		if err := human.Unmarshal(data, &l); l.Format > format {
			return l, file.Error("read", segment.ErrNewerFormat)
		} else if err != nil {
			return l, file.Error("read", fmt.Errorf("%w; remove the file, which only records what mirror has copied", err))
		}
	}
	if l.Copied == nil {
		l.Copied = map[string][]string{}
	}
	return l, nil
}
