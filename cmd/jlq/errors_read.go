package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// explain adds an exit code and a hint to an error from reading the source.
func (s *source) explain(err error) error {
	if err == nil {
		return nil
	}
	if err == query.ErrSkipped {
		return silent(exitInvalid)
	}
	if errors.Is(err, query.ErrTooFew) {
		return &codeError{exitMissing, err}
	}
	if e, ok := errors.AsType[*query.RecordError](err); ok {
		return recordError(s.path, e)
	}
	var hints []string
	path := s.path
	if i := slices.IndexFunc(s.names, func(name string) bool { return withPath(name, err) == err }); i >= 0 {
		path = s.names[i]
	}
	if errors.Is(err, query.ErrMalformed) && s.canSkip && errors.Is(err, io.ErrUnexpectedEOF) {
		hints = []string{"use --on-bad skip to accept the records before the damage"}
	}
	skippable := errors.Is(err, partition.ErrTooLarge)
	missing, _ := errors.AsType[*partition.SegmentAwayError](err)
	_, corrupt := errors.AsType[*partition.CorruptError](err)
	switch {
	case missing != nil && s.Topic() == nil && len(s.inputs) == 1 && s.inputs[0].Log != nil:
		skippable = slices.ContainsFunc(s.inputs[0].Log.Info().Segments, func(seg reader.SegmentInfo) bool { return seg.Base > missing.Base })
		hints = []string{render.MissingSegmentHint(s.path, missing.Base)}
	case corrupt && !store.Resolve(nil, path).Can(store.Segments): // verify and repair do not apply
		skippable = true
	case missing != nil || corrupt && !skippable:
		skippable = !errors.Is(err, reader.ErrTruncated)
		hints = []string{fmt.Sprintf("run 'jlq verify %s' for details or 'jlq repair %[1]s' to preview a repair", path)}
	}
	if skippable && s.canSkip {
		hints = slices.Insert(hints, 0, "use --on-bad skip to skip such records")
	}
	if hints == nil {
		return named(s.path, err)
	}
	return &usageError{err, strings.Join(hints, "; ")}
}

// recordError explains the record of the log at path at which a query stopped.
func recordError(path string, e *query.RecordError) error {
	hint := "use --on-bad skip to skip such records"
	if _, ok := errors.AsType[*jq.Failure](e); ok {
		hint = "add ? after a jq expression to ignore its errors"
	}
	return cmp.Or[error](jqError(path, e.ID, e), &codeError{exitInvalid, &usageError{e, hint}})
}

// noLog explains an error from opening the log at path.
func noLog(path string, err error) error {
	var similar string
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Path == path && errors.Is(err, fs.ErrNotExist) {
		err, similar = fmt.Errorf("%s: no such log: %w", path, e.Err), help.NearestLog(path)
	} else if errors.Is(err, partition.ErrNotLog) && (!ok || filepath.Clean(e.Path) == filepath.Clean(path)) {
		similar = help.LogIn(path)
	}
	if similar != "" {
		return &usageError{err, "did you mean " + similar + "?"}
	}
	return err
}

// named adds the path of the log to a RangeError, which does not include it.
func named(path string, err error) error {
	if _, ok := errors.AsType[*partition.RangeError](err); ok {
		return withPath(path, err)
	}
	return err
}

// withPath adds the path of the log to any error that does not start with it.
func withPath(path string, err error) error {
	if err == nil || strings.HasPrefix(err.Error(), path+":") || strings.HasPrefix(err.Error(), path+"/") {
		return err
	}
	return fmt.Errorf("%s: %w", path, err)
}

// recordFailed reports whether an error of a printer affects only the current record.
func recordFailed(err error) bool {
	switch err.(type) {
	case *render.FormatError, *jq.Failure:
		return true
	}
	return err != nil && refused(err)
}
