package rotation

import (
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/vfs"
)

// Sets divides the sorted names of the files in a directory into logs. A log is a file, such as app.log, with the older
// files that rotation has renamed, such as app.log.1. The result lists the files of each log, oldest first, under the
// name of the current file, which may not exist. A name for which apart returns true is a log of its own, and no other
// file is grouped under it. A compressed file is listed after the uncompressed file of the same name, and [Copies]
// tells whether both hold the same records.
func Sets(names []string, apart func(name string) bool) map[string][]string {
	return divide(names, apart, false)
}

// Sequences is like [Sets], but also joins the files that a [Walker] reads in sequence although they may be separate logs.
// Those are files such as worker.1.log beside worker.log, and the files of a dated log, which are listed under the name
// that [Dated] returns.
func Sequences(names []string) map[string][]string {
	return divide(names, func(string) bool { return false }, true)
}

// divide implements [Sequences] if loosely is set, and otherwise [Sets].
func divide(names []string, apart func(name string) bool, loosely bool) map[string][]string {
	exists := func(name string) bool { _, ok := slices.BinarySearch(names, name); return ok }
	sets, rotated := make(map[string][]string, len(names)), map[string][]Sibling{}
	archives := map[string][]string{} // the compressed files, by the name of their uncompressed form
	for _, name := range names {
		plain := plainName(name)
		base, s := logOf(name, exists, loosely)
		if loosely {
			if dated := Dated(name); dated != "" && dated != name && (!exists(base) || Dated(base) == dated) {
				base = dated
				s, _ = parseName(dated, name)
			}
		}
		s.Path = name
		if base == "" || apart(base) || apart(name) || apart(plain) {
			sets[name] = []string{name}
		} else if plain == name || !exists(plain) {
			rotated[base] = append(rotated[base], s)
		} else {
			archives[plain] = append(archives[plain], name)
		}
	}
	for base, set := range rotated {
		arrange(set)
		older := map[string][]string{}
		for _, s := range set {
			log := base
			// List s under its own name if it may not be a rotated file. Otherwise use base, even if s is the only file,
			// so that the log's name does not change at the next rotation.
			if s.stray || len(set) == 1 && !exists(base) && !hasExtension(base) && !isDated(base) {
				log = s.Path
			}
			older[log] = append(append(older[log], s.Path), archives[s.Path]...)
		}
		for log, names := range older {
			sets[log] = append(names, sets[log]...)
		}
	}
	return sets
}

// logOf returns the name of the log of which name would be a rotated file, or "". s has what the name shows.
func logOf(name string, exists func(name string) bool, loosely bool) (base string, s Sibling) {
	plain := plainName(name)
	for i := strings.LastIndexAny(plain, "._-"); i > 0; i = strings.LastIndexAny(plain[:i], "._-") {
		if !endsWithTag(plain[i:]) {
			continue
		}
		for _, try := range []string{plain[:i] + filepath.Ext(plain), plain[:i]} {
			found, ok := parseName(try, name)
			if !ok || found.infix && found.number() >= 0 && !(loosely && exists(try)) {
				continue
			}
			// Prefer a log name that exists as a file. Otherwise require a date, or a number after a name with an
			// extension, so that 10.0.0.1 is not taken for a rotated file of 10.0.0.
			if exists(try) || !exists(base) && (found.number() < 0 || plain[i] == '.' && hasExtension(try)) {
				base, s = try, found
			}
		}
	}
	return base, s
}

// maxRotations is the highest number that a rotation gives a file. The one in app.log.8080 means something else.
const maxRotations = 999

// RotatedFrom returns the name that selects accepts, and of which name is a rotated file, or "".
func RotatedFrom(name string, selects func(name string) bool) string {
	if base, s := logOf(name, selects, true); base != "" && selects(base) && s.number() <= maxRotations {
		return base
	}
	return ""
}

// IsOlderFile reports whether the names in its directory show that the file at path has been rotated. That is so for
// app.log.1, and for a file with a date if its log has a current file or a later date. It is false if the directory cannot
// be listed.
func IsOlderFile(fsys vfs.FS, path string) bool {
	name := filepath.Base(path)
	exists := func(name string) bool {
		_, err := fsys.Lstat(filepath.Join(filepath.Dir(path), name))
		return name != "" && err == nil
	}
	if base, s := logOf(name, exists, false); base != "" && s.number() <= maxRotations && (s.number() >= 0 || exists(base)) {
		return true
	}
	log := Dated(name)
	if log == "" {
		return false
	}
	names, err := fsys.List(filepath.Dir(path))
	upTo := UpTo(log, []string{name})
	return err == nil && slices.ContainsFunc(names, func(other string) bool { return !upTo(other) })
}

// hasExtension reports whether a name ends in an extension that is not a number.
func hasExtension(name string) bool { return strings.Trim(filepath.Ext(name), ".0123456789") != "" }
