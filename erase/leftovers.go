package erase

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/reader"
)

// This file searches the files that an erasure cannot change, such as an editor's backup. Only one that keeps selected
// bytes makes the erasure fail, because a log's directory may also hold a user's notes or a desktop's files.

// findKeepers adds to p.keepers the unreached files that hold the text or a selected record. It must run before the
// records are erased, because it compares with them.
func (p *part) findKeepers(ctx context.Context) error {
	var files []Unreached
	for _, u := range p.unreached {
		isFile := u.Kind == KindUnknownFile || u.Kind == KindTrimmedSegment || u.Kind == KindQuarantine
		if isFile && !slices.Contains(p.keepers, u.Name) {
			files = append(files, u)
		}
	}
	if len(files) == 0 {
		return nil
	}
	names, err := p.fs.List(p.Path)
	if err != nil {
		return err
	}
	// These records are selected, but the log has no bytes of them to compare.
	gone := erasure.NewList(p.already, erasure.Entry{Records: p.trimmed.offsets})
	searchAll := func(isSelected func(line []byte) bool) error {
		files = slices.DeleteFunc(files, func(u Unreached) bool {
			found, readable := p.holds(ctx, u.Name, isSelected)
			if base, named := segmentInName(u.Name); named && u.Kind != KindQuarantine && filepath.Dir(u.Name) == filepath.Clean(p.Path) {
				found = found || !readable || gone.Changes(base, nextBase(names, base))
			}
			if found {
				p.keepers = append(p.keepers, u.Name)
			}
			return found
		})
		return context.Cause(ctx)
	}
	if p.Text != "" {
		text := []byte(p.Text)
		return searchAll(func(line []byte) bool { return len(occurrences(line, text, false, maxNesting)) > 0 })
	}
	return p.read(p.Path, func(log *reader.Log) error {
		batch := newOriginals(nil, p.Where, nil)
		err := eachRecord(ctx, log, p.entry.Records, func(rec reader.Record) error {
			batch.add(0, rec)
			if batch.size < batchBytes {
				return nil
			}
			full := batch
			batch = newOriginals(nil, p.Where, nil)
			return searchAll(full.isIn)
		})
		if err != nil {
			return err
		}
		return searchAll(batch.isIn)
	})
}

// isIn reports whether line is a selected record, or has one within a dead letter or after a prefix such as grep's.
func (o *originals) isIn(line []byte) bool {
	line = bytes.TrimSpace(line)
	forms := [][]byte{line}
	if i := bytes.IndexByte(line, '{'); i > 0 {
		forms = append(forms, line[i:])
	}
	if _, record, ok := bytes.Cut(line, []byte(`"record":`)); ok {
		forms = append(forms, bytes.TrimSuffix(record, []byte("}")))
	}
	return slices.ContainsFunc(forms, func(form []byte) bool { return len(form) > 0 && o.isCopy(new(quarantine), form) })
}

var baseDigits = regexp.MustCompile(`\d{20}`)

// segmentInName returns the base offset of the segment after which the file at path is named, as a copy of it would be.
func segmentInName(path string) (base uint64, ok bool) {
	base, err := strconv.ParseUint(baseDigits.FindString(filepath.Base(path)), 10, 64)
	return base, err == nil
}

// holds reports whether isSelected accepts a line of the file at path, which may be compressed, or of a file beneath it.
// If none is found, readable reports whether all lines could be read. An error is no failure of the erasure, because
// the file is not the log's, and is reported as unreached in any case.
func (j *job) holds(ctx context.Context, path string, isSelected func(line []byte) bool) (found, readable bool) {
	if info, err := j.fs.Lstat(path); err == nil && info.Mode.IsDir() {
		names, err := j.fs.List(path)
		readable = err == nil
		for _, name := range names {
			found, whole := j.holds(ctx, filepath.Join(path, name), isSelected)
			if found {
				return true, true
			}
			readable = readable && whole
		}
		return false, readable
	}
	f, info, err := vfs.OpenRegular(j.fs, path)
	if err != nil {
		return false, false
	}
	defer f.Close() // It was only read.
	pieces := bufio.NewScanner(compress.NewFileReader(io.NewSectionReader(f, 0, info.Size)))
	pieces.Buffer(nil, maxPiece)
	pieces.Split(splitPieces)
	for ctx.Err() == nil && pieces.Scan() {
		if isSelected(bytes.TrimRight(pieces.Bytes(), "\n\x00")) {
			return true, true
		}
	}
	return false, pieces.Err() == nil
}
