package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/partition"
)

// damaged adds a hint to the error from opening a damaged log, or an audit log, for writing.
func damaged(path string, err error) error {
	if hint := auditHint(path, err); hint != "" {
		return &usageError{err: err, hint: hint}
	}
	if away, ok := errors.AsType[*partition.SegmentAwayError](err); ok {
		return &usageError{err: err, hint: render.MissingSegmentHint(path, away.Base)}
	}
	if _, corrupt := errors.AsType[*partition.CorruptError](err); !corrupt || lostTopic(err) != "" {
		return err
	}
	return &usageError{err: err, hint: fmt.Sprintf("the log is unchanged and can still be read; run 'jlq verify %s' for details or 'jlq repair %[1]s' to preview a repair", path)}
}

// refuseForeign rejects a file whose lines are not its records. It is for commands that
// need a stored log but open it read-only; the library checks before it writes.
func refuseForeign(path string) error { return integrity.Format(path, foreign.ReadLines) }

// checkNewName rejects a new log that would be named like a compressed file.
func checkNewName(path string) error {
	ext := filepath.Ext(path)
	if !compress.IsExt(strings.ToLower(ext)) {
		return nil
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return &usageError{
		err:  fmt.Errorf("%s: the name suggests that the file is compressed, but a log is plain text", path),
		hint: "use a name that does not end in " + ext,
	}
}

// conversionHint explains how to get the records of a refused file into a log.
func conversionHint(e *foreign.Error) string {
	if dir, err := integrity.PartitionOf(e.Path); err == nil && dir != "" && filepath.Ext(e.Path) == filename.ZstdExt {
		return "the file is a compressed segment; specify its log, " + human.ShellQuote(dir) + ", instead"
	}
	path, flags, more := human.ShellQuote(e.Path), "", ""
	switch f := e.Format; {
	case f.Binary != "":
		return "the file is unchanged; extract or convert its content to JSON first"
	case f.Plain():
		return "the file is unchanged; to append to it anyway, run 'jlq index " + path + "' first"
	case f.Maybe != frame.Auto:
		flags = "--input " + string(f.Maybe) + " "
	case f.Kind == frame.Values:
		flags, more = "--compact ", " (if commas separate them, use --input values)"
	case f.Kind != frame.Auto && f.Kind != frame.Lines:
		flags = "--input " + string(f.Kind) + " "
	}
	return fmt.Sprintf("the file is unchanged; run 'jlq append %sNEW %s' to store its records in a new log%s", flags, path, more)
}
