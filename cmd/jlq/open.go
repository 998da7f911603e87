package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/compress"
	"example.com/jlq/internal/ui"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// source is a log or topic that a command has opened for reading.
type source struct {
	*query.Source
	path       string
	inputs     []query.Input
	canSkip    bool // the command has --on-bad, and it is not set to skip
	incomplete int  // the result of checkIndexEnd
	counting   *ui.Counting
}

// open opens the log or topic at path, or its partition id if that is not nil. It
// warns of records that a read will not show. The caller must call finish.
func (a *app) open(path string, id *topic.ID, f readFlags) (*source, error) {
	path, _, err := within(path, id)
	if err = cmp.Or(err, checkPlain(path)); err != nil {
		return nil, err
	}
	s := &source{path: path, canSkip: f.onBad.value == "fail", counting: a.ui.Counting(path)}
	s.Source, err = query.Open(path, &query.Options{MaxRecordBytes: int(f.max), Counting: s.counting.Set, Logger: a.logger()})
	if err != nil {
		return nil, noLog(path, err)
	}
	if s.inputs, err = s.Inputs(); err != nil {
		return nil, s.finish(err)
	}
	if s.Topic() != nil {
		meta := s.Topic().Meta()
		for _, i := range meta.Hidden.Consumers {
			a.report("%s: partition %d is hidden from consumers and not shown; read it with -o %s-%d@OFFSET", path, i, meta.Name, i)
		}
	}
	for _, in := range s.inputs {
		s.incomplete = max(s.incomplete, a.checkIndexEnd(in.Log))
	}
	return s, nil
}

// finish closes the source and returns the command's result, given that of the read.
func (s *source) finish(err error) error {
	if err = cmp.Or(s.explain(err), s.Close()); err == nil {
		s.counting.Hint()
	}
	if s.incomplete != exitOK && exitCode(err) <= exitMissing {
		if quiet(err) {
			err = nil
		}
		return &codeError{s.incomplete, err}
	}
	return err
}

// size returns the total size of the records in bytes.
func (s *source) size() (n int64) {
	for _, in := range s.inputs {
		for _, segment := range in.Log.Info().Segments {
			n += segment.Bytes
		}
	}
	return n
}

// checkIndexEnd reports a partition whose index and records end at different
// positions. It returns the exit code for a command that otherwise succeeds, which is
// not exitOK if the output may lack records.
func (a *app) checkIndexEnd(log *reader.Log) (code int) {
	path := log.Path()
	lines, size, err := log.Behind()
	unindexed := false
	if err == nil && lines > 0 {
		unindexed, err = log.Unindexed()
	}
	ahead, aheadErr := log.Ahead()
	// Damage and missing files are reported by the read that reaches them.
	for _, err := range []error{err, aheadErr} {
		if _, system := errors.AsType[*fs.PathError](err); system && !errors.Is(err, fs.ErrNotExist) {
			a.report("%s: cannot check that the index covers all records: %v", path, err)
			return exitUsage
		}
	}
	extra := fmt.Sprintf("%s (%s)", ui.Count(lines, "line"), ui.Count(size, "byte"))
	if size >= reader.BehindLimit {
		extra = "at least " + extra
	}
	if unindexed {
		code = exitIndex
		a.report("%s: the index is incomplete: not showing %s after its end; the next append or 'jlq repair %s' rebuilds it", path, extra, path)
	} else if lines > 0 && ahead == 0 {
		a.report("%s: not showing %s after the end of the index; the next append indexes the valid lines", path, extra)
	}
	if ahead > 0 {
		a.report("%s: not counting %s that the index lists but the file lacks; run 'jlq repair %s' to preview a repair", path, ui.Records(ahead), path)
	}
	return code
}

// checkPlain rejects a compressed file, and a new log that would be named like one.
func checkPlain(path string) error {
	kind := compress.FileFormat(path)
	if ext := strings.ToLower(filepath.Ext(path)); kind == "" && (ext == ".gz" || ext == ".zst") {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			kind = "judging by its name"
		}
	}
	if kind == "" {
		return nil
	}
	return &usageError{
		err:  fmt.Errorf("%s: the file is compressed (%s), but a log must be plain text", path, kind),
		hint: fmt.Sprintf("run 'jlq append NEW %s' to store its records in a new log", path),
	}
}
