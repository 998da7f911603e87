package discover

import (
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/service/cursorfile"
	"example.com/jlq/internal/skipindex"
)

// PlainName reports whether name is one element of a path, is valid UTF-8 and is not hidden.
func PlainName(name string) bool {
	return filepath.IsLocal(name) && filepath.Base(name) == name && name[0] != '.' && utf8.ValidString(name)
}

// LogName reports whether a name has the extension of a log.
func LogName(name string) bool { return foreign.LinesName(name) || filepath.Ext(name) == ".log" }

// jsonName reports whether a name ends in .json, apart from any compression.
func jsonName(name string) bool {
	return strings.EqualFold(filepath.Ext(compress.PlainName(name)), ".json")
}

// IsOwnFile reports whether jlq keeps path beside a plain file. The name is not enough,
// because a user may call a log jobs.dead or web.search.
func IsOwnFile(path string) bool {
	dir, name := filepath.Split(path)
	plain, kind := filename.Beside(name)
	if plain == "" {
		return cursorfile.Owns(path)
	}
	offsets := dir + plain + "." + filename.Offsets
	switch {
	case name == plain+filename.IndexExt+filename.RecountExt, kind.Kind == filename.Index && !filename.Classify(name).IsSegment():
		return true // Neither can be a log, and a rotation leaves them behind.
	case kind.Kind == filename.Search:
		return skipindex.IsSidecar(path)
	case name == plain+"."+filename.Dead, name == plain+"."+filename.Groups:
		info, err := os.Stat(path)
		return err == nil && info.IsDir() && exists(offsets)
	case kind.Kind == filename.Index && exists(dir+plain+filename.LegacyRecordsExt):
		return true
	}
	return exists(dir+plain) || exists(offsets+filename.LockExt) // the plain file may just have been rotated
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
