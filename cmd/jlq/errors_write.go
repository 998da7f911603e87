package main

import (
	"errors"
	"fmt"

	"example.com/jlq/internal/render"
	"example.com/jlq/partition"
)

// damaged adds a hint to the error from opening a damaged log for writing.
func damaged(path string, err error) error {
	if away, ok := errors.AsType[*partition.SegmentAwayError](err); ok {
		return &usageError{err: err, hint: render.MissingSegmentHint(path, away.Base)}
	}
	if _, corrupt := errors.AsType[*partition.CorruptError](err); !corrupt || lostTopic(err) != "" {
		return err
	}
	return &usageError{err: err, hint: fmt.Sprintf("the log is unchanged and can still be read; run 'jlq verify %s' for details or 'jlq repair %[1]s' to preview a repair", path)}
}
