package rotation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"example.com/jlq/internal/base/vfs"
)

// IsCopy reports whether the file called original begins with the whole content of the file called name, so
// that name adds no record. That holds for an empty file, and in both directions for equal files. Either may
// be compressed, and an unfinished compressed file counts as far as it goes.
func IsCopy(fsys vfs.FS, name, original string) (bool, error) {
	a, errA := describeNamed(fsys, name)
	b, errB := describeNamed(fsys, original)
	if err := cmp.Or(ignoreEnd(errA), ignoreEnd(errB)); err != nil {
		return false, err
	}
	text, all := common(a, b)
	if err := cmp.Or(ignoreEnd(a.err), ignoreEnd(b.err)); err != nil || !all {
		return false, err
	}
	if len(text) < compareBytes {
		return true, nil
	}
	return restMatches(fsys, a, b)
}

// restMatches reports whether original has the same bytes as s, from position compareBytes to the end of s.
func restMatches(fsys vfs.FS, s, original *Sibling) (bool, error) {
	var texts [2]io.Reader
	for i, listed := range []*Sibling{s, original} {
		file, err := listed.open(fsys)
		if err != nil {
			return false, err
		}
		defer file.Close() // The file was only read, so the error does not matter.
		texts[i], _, err = listed.text(io.NewSectionReader(file, 0, listed.Info.Size), compareBytes)
		if texts[i] == nil || ignoreEnd(err) != nil {
			return false, fmt.Errorf("%s: %w", listed.Path, err)
		}
	}
	a, b := make([]byte, 16<<10), make([]byte, 16<<10)
	for {
		n, errA := io.ReadFull(texts[0], a)
		m, errB := io.ReadFull(texts[1], b[:n])
		switch {
		case ignoreEnd(errA) != nil:
			return false, fmt.Errorf("%s: %w", s.Path, errA)
		case ignoreEnd(errB) != nil:
			return false, fmt.Errorf("%s: %w", original.Path, errB)
		case !bytes.Equal(a[:n], b[:m]):
			return false, nil
		case errA != nil:
			return true, nil
		}
	}
}

// ignoreEnd returns err, unless it only reports where a file or an unfinished compressed file ends.
func ignoreEnd(err error) error {
	if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// compareBytes is how many leading bytes are compared to find copies among the rotated files of a log. That is enough,
// because files that only share a header differ early.
const compareBytes = 64 << 10

// common returns the bytes with which both files begin, up to compareBytes. all reports that these are the whole
// content of a, or its first compareBytes bytes.
func common(a, b *Sibling) (text []byte, all bool) {
	x, y := a.head(), b.head()
	// hole counts a file's leading NULs, and each truncation of the log can add more. Files with different counts are
	// from different times, so they share no records.
	if a.hole != b.hole {
		return nil, len(x) == 0
	}
	if bytes.HasPrefix(x, y) || bytes.HasPrefix(y, x) {
		// b is read last, so that a growing copy never seems longer than its original.
		x = a.read(0, compareBytes)
		y = b.read(0, compareBytes)
	}
	n := 0
	for n < min(len(x), len(y)) && x[n] == y[n] {
		n++
	}
	return x[:n], n == len(x)
}

// isPrefix reports whether original begins with the content of s. It compares at most compareBytes, and
// reports false if s is unreadable.
func isPrefix(s, original *Sibling) bool {
	_, all := common(s, original)
	return all && s.err == nil
}

// resembles reports whether s may have been copied from o: it is not compressed, and they share more
// than one line.
func resembles(s, o *Sibling) bool {
	return !s.Compressed && lineCount(sharedLines(s, o)) > 1
}

// isBackup reports whether the file that now has the log's name begins with the content of s. Then s is either a backup
// that a person made, or a copy that a tool such as logrotate has made before it truncates the log.
func (l *listing) isBackup(s *Sibling) bool { return l.current != nil && isPrefix(s, l.current) }

// copiesCurrent reports whether s, a rotated file that has not been read, is a copy of the start of the file that now
// has the log's name. If s is older than that file, it is no copy: the logging program has merely written the same
// lines again.
func (l *listing) copiesCurrent(s *Sibling) bool {
	return l.isBackup(s) && cmp.Or(s.created, s.modified()) >= l.current.created
}

// hasOwnRecords reports whether the rotated file s has records that the file now at the log's path lacks, or may yet
// get some. An empty s can still get records, because a program keeps writing to a renamed file until it opens the new
// one.
func (l *listing) hasOwnRecords(s *Sibling) bool {
	if !s.isEmpty() {
		return !l.copiesCurrent(s)
	}
	unopened := l.current == nil || l.current.isEmpty() && l.current.modified() >= s.modified()
	return unopened && !s.Compressed && len(l.after(s)) == 0
}

// distinct returns files, which are ordered oldest first, without those that add no records, such as backups.
func (l *listing) distinct(files []*Sibling) (kept []*Sibling) {
	for _, s := range slices.Backward(files) {
		if l.hasOwnRecords(s) && (len(kept) == 0 || !l.supersedes(kept[0], s)) {
			kept = slices.Insert(kept, 0, s)
		}
	}
	return kept
}

// supersedes reports whether s seems to be a backup of o, so that only o should be read. If both names have the same
// pattern, s must have a date in its name, because people do not number their backups. Its content must then also be a
// proper prefix of that of o, and be more than a header that all files share.
func (l *listing) supersedes(o, s *Sibling) bool {
	if s.series == o.series {
		return s.number() < 0 && resembles(s, o) && isPrefix(s, o) && (o.Compressed || s.Info.Size < o.Info.Size) && !repetitive(s) && !l.isHeader(s, o)
	}
	// If s and o have equal content, keep the one that the rotation more likely made. Prefer a numbered name, then the
	// name pattern that more files share, then the later time. rank is positive if o is preferred.
	rank := cmp.Or(cmp.Compare(min(o.number(), 0), min(s.number(), 0)), cmp.Compare(o.peers, s.peers), cmp.Compare(o.modified(), s.modified()))
	if isPrefix(o, s) {
		return rank > 0 && isPrefix(s, o)
	}
	return isPrefix(s, o) || rank > 0 && isVersion(s, o)
}

// oldestOriginal returns the first of files that is not a backup of another one, or nil. files is ordered oldest first,
// so a reader that continues in the result skips no record.
func (l *listing) oldestOriginal(files []*Sibling) *Sibling {
	for _, s := range files {
		if !slices.ContainsFunc(files, func(o *Sibling) bool { return o != s && l.supersedes(o, s) }) {
			return s
		}
	}
	return nil
}

// resolveTwins handles names that exist both with and without compression, such as app.log.1 and app.log.1.gz. Usually
// one file is being made from the other, and is left out of the result. Otherwise they hold different records, and the
// older one is flagged as displaced, which means that its name no longer shows its order.
func resolveTwins(files []*Sibling) []*Sibling {
	var dropped []*Sibling
	for _, plain := range filter(files, func(s *Sibling) bool { return !s.Compressed }) {
		for _, packed := range files {
			if !packed.Compressed || plainName(packed.Path) != plain.Path {
				continue
			}
			_, prefix := common(packed, plain)
			switch {
			case prefix && (packed.err != nil || packed.Info.Size == 0 || packed.modified() <= plain.modified() || isPrefix(plain, packed)):
				dropped = append(dropped, packed)
			case slices.ContainsFunc(files, func(o *Sibling) bool { return o.Compressed && isPrefix(plain, o) }):
				dropped = append(dropped, plain)
			case packed.modified() < plain.modified():
				packed.displaced = true
			default:
				plain.displaced = true
			}
		}
	}
	return filter(files, func(s *Sibling) bool { return !slices.Contains(dropped, s) })
}
