package mirrorfile

import (
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

// IsBackupOf reports whether [MarkBackup] has marked the local directory dir as a backup of the directory source. An
// unreadable mark counts as none, so that no log is left out of a backup by mistake.
func IsBackupOf(dir, source store.Location) bool {
	l, err := Read(offsets.Paths{Dir: dir})
	if err != nil || l.BackupOf == (Place{}) {
		return false
	}
	place, err := PlaceOf(source)
	return err == nil && l.BackupOf.Is(place)
}

// MarkBackup records that the local directory dir holds copies of the logs of the directory source, which contains it.
func MarkBackup(dir, source store.Location) error {
	place, err := PlaceOf(source)
	if err != nil {
		return err
	}
	if l, err := Read(offsets.Paths{Dir: dir}); err != nil || l.BackupOf == place {
		return err
	}
	return update(dir.Join(filename.Mirror), func(l *Ledger) { l.BackupOf = place })
}
