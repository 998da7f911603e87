package rotation

import (
	"path/filepath"
	"slices"
	"strings"
)

// Sets divides the sorted names of the files in a directory into logs. It returns the files of each
// log, oldest first, by the name of its current file, which may not exist. A name for which apart
// is true neither joins a set nor names one. An archive follows the plain file of the same name,
// and [Copies] tells whether both hold the same records.
func Sets(names []string, apart func(name string) bool) map[string][]string {
	exists := func(name string) bool { _, ok := slices.BinarySearch(names, name); return ok }
	sets, rotated := map[string][]string{}, map[string][]Sibling{}
	archives := map[string][]string{} // the compressed files, by the name of their uncompressed form
	for _, name := range names {
		plain, base, s := plainName(name), "", Sibling{}
		for i := strings.LastIndexAny(plain, "._-"); i > 0; i = strings.LastIndexAny(plain[:i], "._-") {
			for _, try := range []string{plain[:i] + filepath.Ext(plain), plain[:i]} {
				found, ok := parseName(try, name)
				if !ok || found.infix && found.number() >= 0 { // worker.1.log may be another log that is written beside worker.log.
					continue
				}
				// Without a current file, a name such as 10.0.0.1 is not taken for a rotated one.
				if exists(try) || !exists(base) && (found.number() < 0 || plain[i] == '.' && hasExtension(try)) {
					base, s = try, found
				}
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
		for _, s := range slices.Backward(set) {
			log := base
			// A single file gets the name of its set too, so that the next rotation renames no log.
			if s.stray || len(set) == 1 && !exists(base) && !hasExtension(base) {
				log = s.Path
			}
			sets[log] = slices.Concat([]string{s.Path}, archives[s.Path], sets[log])
		}
	}
	return sets
}

// hasExtension reports whether a name ends in an extension that is not a number.
func hasExtension(name string) bool { return strings.Trim(filepath.Ext(name), ".0123456789") != "" }
