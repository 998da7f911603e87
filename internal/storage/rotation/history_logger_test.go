package rotation_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// epoch is the Unix time of the first record of a history, 2026-03-01T21:20:00Z.
const epoch = 1772400000

// logger plays a program that writes a file each day, the tool that rotates those files, and a person who edits one.
type logger struct {
	logTraits
	r    *rand.Rand
	tree *logTree
	root string // serverRoot if a transfer follows, and otherwise jobRoot

	today  int
	paths  map[int]string // the file of each day that is still kept
	clock  time.Time      // the time of the latest change on a server
	serial int            // that of the latest line
	banner []string
	export []string // all records so far
}

// newLogger returns a logger that has written its first file.
func newLogger(traits logTraits, r *rand.Rand, tree *logTree) *logger {
	l := &logger{logTraits: traits, r: r, tree: tree, root: jobRoot, today: -1, paths: map[int]string{}, clock: time.Unix(epoch, 0)}
	if traits.transfer != inPlace {
		l.root = serverRoot
	}
	if traits.content == bannerFirst {
		for part := range oneOf(r, 1, 3, 45) { // The longest banner exceeds 1 KiB.
			l.banner = append(l.banner, fmt.Sprintf(`{"msg":"starting","part":%d}`+"\n", part))
		}
	}
	l.rotate()
	return l
}

// now returns the time for a change. That is zero, and so the real time, unless the files are on a server.
func (l *logger) now() time.Time {
	if l.root != serverRoot {
		return time.Time{}
	}
	l.clock = l.clock.Add(oneOf(l.r, time.Second, 5*time.Minute, 2*time.Hour))
	return l.clock
}

// rotate ends the current file, and begins that of the next day.
func (l *logger) rotate() {
	l.today++
	current := l.root + logDir + l.naming.name(l.today, l.today)
	expired := l.paths[l.today-l.keep]
	delete(l.paths, l.today-l.keep)
	expire := func() {
		if expired != "" && expired != current {
			l.tree.remove(expired)
		}
	}
	// The order decides whether the new file can get the inode of the expired one. A shift needs the name first.
	if l.naming.renames() && l.naming != dateExt || percent(l.r, 50) {
		expire()
	} else {
		defer expire()
	}

	if l.naming.renames() {
		l.renameOlder(current)
	}
	l.tree.put(current, nil, l.now())
	l.paths[l.today] = current
	l.compress()
	l.beginFile()
}

// renameOlder gives the files of the earlier days their names for today.
func (l *logger) renameOlder(current string) {
	dir := logDir
	if l.oldDir != "" {
		dir = l.oldDir
	}
	for _, day := range slices.Sorted(maps.Keys(l.paths)) {
		from, to := l.paths[day], l.root+dir+l.naming.name(day, l.today)
		if filepath.Ext(from) == ".gz" {
			to += ".gz"
		}
		if from == current && l.naming == copyTruncate {
			l.tree.put(to, l.tree.files[from], l.now())
		} else if from != to {
			l.tree.rename(from, to)
		}
		l.paths[day] = to
	}
}

// compress replaces the file whose turn has come with an archive.
func (l *logger) compress() {
	day := l.today - 1
	if l.compression == compressedLater {
		day--
	}
	plain, kept := l.paths[day]
	if l.compression == uncompressed || !kept {
		return
	}
	modified := l.tree.stat(plain).ModTime()
	if l.compression == compressedNewTime {
		modified = l.now()
	}
	l.paths[day] = plain + ".gz"
	l.tree.put(l.paths[day], l.tree.files[plain], modified)
	l.tree.remove(plain)
}

// beginFile writes what all files begin with, and usually the first records.
func (l *logger) beginFile() {
	size := l.fileBytes
	switch l.content {
	case bannerFirst:
		l.appendLines(l.banner)
	case equalFiles:
		const heartbeat = `{"status":"still alive"}` + "\n"
		l.appendLines(slices.Repeat([]string{heartbeat}, 1+size/len(heartbeat)))
	case cumulativeExport:
		l.appendLines(l.export)
		if l.today > 0 {
			size = 0
		}
	}
	if l.today == 0 || percent(l.r, 85) {
		l.writeRecords(size)
	}
}

// writeRecords appends a few records, and more until they have the given size.
func (l *logger) writeRecords(size int) {
	if l.content == equalFiles {
		return
	}
	var records []string
	for few := 1 + l.r.IntN(3); len(records) < few || size > 0; {
		record := l.record(l.serial + len(records))
		records = append(records, record)
		size -= len(record)
	}
	l.export = append(l.export, records...)
	l.appendLines(records)
}

func (l *logger) record(n int) string {
	fields := ""
	if l.content == commonPrefix {
		fields = fmt.Sprintf(`"resource":%q,`, strings.Repeat("a constant ", 140))
	} else if l.fileBytes > 0 {
		fields = fmt.Sprintf(`"id":%d,"padding":%q,`, n, strings.Repeat("x", 300))
	}
	if l.timestamps {
		fields += fmt.Sprintf(`"ts":%d,`, epoch+86400*l.today+n)
	}
	return fmt.Sprintf(`{%s"n":%d}`+"\n", fields, n)
}

func (l *logger) appendLines(texts []string) {
	if len(texts) == 0 {
		return
	}
	var lines []logLine
	for _, text := range texts {
		l.serial++
		lines = append(lines, logLine{serial: l.serial, text: text})
	}
	l.tree.extend(l.paths[l.today], lines, l.now())
}

// editRecord deletes, changes or lengthens one of the seen records, and replaces its file as sed -i does.
// It returns the path of the file, or "" if none has two such records.
func (l *logger) editRecord(seen map[logLine]bool) (path string) {
	editable := map[string][]int{} // the indexes of the records in each file
	for _, path := range l.paths {
		for i, line := range l.tree.files[path] {
			if seen[line] && strings.Contains(line.text, `"n":`) && filepath.Ext(path) != ".gz" {
				editable[path] = append(editable[path], i)
			}
		}
	}
	maps.DeleteFunc(editable, func(_ string, records []int) bool { return len(records) < 2 })
	if len(editable) == 0 {
		return ""
	}
	path = oneOf(l.r, slices.Sorted(maps.Keys(editable))...)
	lines, i := slices.Clone(l.tree.files[path]), oneOf(l.r, editable[path]...)
	if key := oneOf(l.r, "", `"m":`, `"redacted":`); key == "" {
		lines = slices.Delete(lines, i, i+1)
	} else {
		lines[i].text = strings.Replace(lines[i].text, `"n":`, key, 1)
		lines[i].edited = true
	}
	temporary := l.root + logDir + "sedAb12Cd"
	l.tree.put(temporary, lines, l.now())
	if l.edit != withoutBackup {
		l.tree.rename(path, path+string(l.edit))
	}
	l.tree.rename(temporary, path)
	return path
}
