package mirror

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// traceLimits returns the limits of dest that may be earlier limits of the source, whose settings are now current. It
// is for a destination whose ledger does not list its limits: one that a release up to 0.7.0 has mirrored to, or a
// copy of the source's files.
func (j *job) traceLimits(source, dest *snapshot, current partition.Config) (suspect settings.Mask, err error) {
	// The lock file of a ledger is never removed, so alone it shows that the list of copied limits was lost.
	hasLedger, err := exists(dest.paths.Dir.Join(filename.Mirror))
	if err != nil {
		return 0, err
	}
	hasLock, err := exists(dest.paths.Dir.Join(filename.Mirror + filename.LockExt))
	if err != nil || hasLock && !hasLedger {
		return mirrorfile.AllLimits, err
	}

	suspect, ok := copiedLimits(dest, current)
	if !ok {
		return mirrorfile.AllLimits, nil
	}
	// Settings that a mirror has stored in dest replaced any that came with its files. A copy of the files has the
	// source's ledger.
	if slices.ContainsFunc(dest.ledger.Copied[filename.Config], func(digest string) bool { return !source.ledger.Has(filename.Config, digest) }) {
		return suspect, nil
	}
	if changed, err := j.changedSinceFileCopy(source, dest); err != nil || changed {
		return mirrorfile.AllLimits, err
	}
	return suspect, nil
}

// copiedLimits returns the limits of dest that still have a value which a mirror stored there. The ledger has only
// digests of those settings, so ok is false if they cannot be rebuilt from the current settings of the two logs.
func copiedLimits(dest *snapshot, ofSource partition.Config) (copied settings.Mask, ok bool) {
	for _, digest := range dest.ledger.Copied[filename.Config] {
		stored, ok := findSettings(digest, partition.Config{}, 1, dest.settings, ofSource)
		if !ok {
			return copied, false
		}
		for s, value := range mirrorfile.Each(dest.settings, mirrorfile.AllLimits) {
			if value == settings.Values(stored).Get(s) {
				copied |= s
			}
		}
	}
	return copied, true
}

// findSettings returns the settings that have the given digest, if each of them is unset or has its value in a or b.
// It fails if both logs have changed the same setting since. c holds the choices for the settings before next.
func findSettings(digest string, c partition.Config, next settings.Mask, a, b partition.Config) (partition.Config, bool) {
	if next > partition.SettingSearchIndex {
		return c, mirrorfile.Digest(c) == digest
	}
	choices := []partition.Config{c, mixSettings(c, next, a), mixSettings(c, next, b)}
	for i, choice := range choices {
		if slices.Index(choices, choice) < i {
			continue
		}
		if found, ok := findSettings(digest, choice, next<<1, a, b); ok {
			return found, true
		}
	}
	return c, false
}

// changedSinceFileCopy reports whether dest may have got its settings with a copy of the source's files, and the source
// may have changed its own since. A limit in which the two differ is then not known to be set in dest.
func (j *job) changedSinceFileCopy(source, dest *snapshot) (bool, error) {
	names, err := dest.paths.Dir.List()
	if err != nil {
		return false, err
	}
	dirs := slices.DeleteFunc(names, func(name string) bool {
		_, numbered := offsets.ParsePartition(name)
		return !numbered || dest.paths.Topic == ""
	})
	var (
		related      bool      // a file that is written only once has the same time in both logs
		unopened     bool      // no mirror has opened one of the partitions of dest that has records
		unmarked     bool      // a partition of dest has records, but not the mark that a mirror now leaves
		copied       time.Time // any copy of the files was made after this time
		ours, theirs map[string]vfs.Info
	)
	for _, dir := range append(dirs, ".") { // The last directory has the settings.
		path := filepath.Join(dest.paths.Dir.Path(), dir)
		ours, err = statFiles(j.fs, path)
		theirs = nil
		if err == nil && j.from.Can(store.Segments) && source.paths.File != "" && !source.paths.Plain {
			theirs, err = statFiles(j.fs, filepath.Join(source.paths.Dir.Path(), dir))
		}
		if err != nil {
			return false, err
		}
		same := func(name string) bool {
			a, b := ours[name].ModTime, theirs[name].ModTime
			return !a.IsZero() && (a.Equal(b) || a.Equal(b.Truncate(time.Second))) // tar keeps only whole seconds.
		}
		related = related || same(filename.ID) || same(filename.TopicLock) || same(filename.Config+filename.LockExt)

		// A mirror leaves the validation mode frame or its own mark, so anything else came with the files. So may a damaged file.
		meta, _, err := segment.ReadMeta(j.fs, path)
		foreign := err != nil || meta.Validate == segment.ValidateStrictName && !meta.Mirror
		if id, ok := ours[filename.ID]; ok && !foreign && !same(filename.ID) && id.ModTime.Before(theirs[filename.ID].ModTime) {
			return true, nil // The source is younger, so it was restored, and shows nothing of the original's settings.
		}
		for name, info := range ours {
			if info.Size == 0 || !strings.HasSuffix(name, filename.RecordsExt) && !(foreign && strings.HasSuffix(name, filename.CompressedExt)) {
				continue
			}
			unopened, unmarked = unopened || foreign, unmarked || !meta.Mirror
			// A following mirror can write a file in the same instant as its source, but does not set its time afterward.
			preserved := related && same(name) && info.ChangeTime.After(info.ModTime)
			if (foreign || preserved) && info.ModTime.After(copied) {
				copied = info.ModTime
			}
		}
	}
	if !related && !unopened {
		// A copy that did not keep its times shows no sign of that once an earlier release has mirrored to it.
		return unmarked && theirs[filename.Config].ModTime.After(ours[filename.Config].ModTime), nil
	}
	if config, ok := theirs[filename.Config]; ok {
		return !config.ModTime.Before(copied), nil
	}
	// Either the source never had settings, or they were removed with their file, or it is not the original.
	_, hadSettings := theirs[filename.Config+filename.LockExt]
	return hadSettings || !related || !ours[filename.Config].ModTime.After(copied), nil
}

// statFiles describes the entries of dir by name. A missing directory has none.
func statFiles(fsys vfs.FS, dir string) (map[string]vfs.Info, error) {
	names, err := fsys.List(dir)
	infos := map[string]vfs.Info{}
	for _, name := range names {
		info, err := fsys.Stat(filepath.Join(dir, name))
		if err == nil {
			infos[name] = info
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return infos, ignore(err, fs.ErrNotExist)
}
