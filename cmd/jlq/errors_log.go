package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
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
	if errors.Is(err, query.ErrSkipped) {
		return silent(exitInvalid)
	}
	if errors.Is(err, query.ErrTooFew) {
		return &codeError{exitMissing, err}
	}
	if e, ok := errors.AsType[*query.RecordError](err); ok {
		return recordError(s.path, e)
	}
	if errors.Is(err, reader.ErrDiverged) && !hasType[*usageError](err) {
		return &usageError{err, "run the command again to read the log as it is now"}
	}
	hint, path := "", s.path
	if i := slices.IndexFunc(s.names, func(name string) bool { return notice.WithPath(name, err) == err }); i >= 0 {
		path = s.names[i]
	}
	skippable := errors.Is(err, partition.ErrTooLarge)
	missing, _ := errors.AsType[*partition.SegmentAwayError](err)
	corrupt := ui.Corrupt(err)
	switch loc := store.Resolve(nil, path); {
	case missing != nil && s.Topic() == nil && len(s.inputs) == 1 && s.inputs[0].Log != nil:
		skippable = slices.ContainsFunc(s.inputs[0].Log.Info().Segments, func(seg reader.SegmentInfo) bool { return seg.Base > missing.Base })
		hint = render.MissingSegmentHint(s.path, missing.Base)
	case corrupt && loc.Can(store.Archival):
		skippable = !hasType[*store.Damage](err) // a reader reports only a lost catalog as such
		hint = fmt.Sprintf("run 'jlq verify %s' to list the damaged objects", human.ShellPath(path))
	case corrupt && !loc.Can(store.Segments): // verify and repair do not apply
		skippable = true
	case missing != nil || corrupt && !skippable:
		// Damage at the end of a log cannot be skipped if its number of records is unknown.
		e, ok := errors.AsType[*partition.CorruptError](err)
		skippable = !errors.Is(err, reader.ErrTruncated) && !(ok && e.Records == 0 && errors.Is(e, partition.ErrChecksum))
		hint = ui.RepairHint(path)
	}
	var remedies []notice.Remedy
	if errors.Is(err, partition.ErrTooLarge) {
		remedies = append(remedies, notice.Remedyf("use %s to read larger records", notice.Option("max-record", human.Size(maxSize))))
	}
	if skippable {
		remedies = append(remedies, skipRemedy("skip such records"))
	}
	if hint == "" && errors.Is(err, query.ErrMalformed) && errors.Is(err, io.ErrUnexpectedEOF) {
		remedies = append(remedies, skipRemedy("accept the records before the damage"))
	}
	if hint == "" && remedies == nil {
		return named(s.path, err)
	}
	return withRemedies(err, hint, remedies...)
}

// skipRemedy suggests --on-bad skip for a purpose.
func skipRemedy(purpose string) notice.Remedy {
	return notice.Remedyf("use %s to %s", notice.Option("on-bad", "skip"), purpose)
}

// recordError explains the record of the log at path at which a query stopped.
func recordError(path string, e *query.RecordError) error {
	err := withRemedies(e, "", skipRemedy("skip such records"))
	if hasType[*jq.Failure](e) {
		err = &usageError{e, "add ? after a jq expression to ignore its errors"}
	}
	return cmp.Or[error](jqError(path, e.ID, e), &codeError{exitInvalid, err})
}

// noLog explains an error from opening the log at loc.
func noLog(loc store.Location, err error) error {
	path := loc.Given()
	var similar, hint string
	var remedies []notice.Remedy
	if e, ok := errors.AsType[*fs.PathError](err); ok && (e.Path == path || e.Path == loc.Path()) && errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s: no such log: %w", path, e.Err)
		if loc.Can(store.Archival) {
			return &usageError{err, prefixHint(loc)}
		}
		similar = help.NearestLog(path)
	} else if errors.Is(err, partition.ErrNotLog) && (!ok || filepath.Clean(e.Path) == filepath.Clean(path)) {
		similar = help.LogIn(path)
		if discover.IsFolder(path) {
			remedies = append(remedies, notice.Remedyf("add %s for all logs beneath the directory", notice.Switch("recursive")))
		}
	}
	if similar != "" {
		hint = "did you mean " + human.ShellPath(similar) + "?"
	}
	if hint != "" || remedies != nil {
		return withRemedies(err, hint, remedies...)
	}
	return err
}

// prefixHint suggests other names for a prefix in a bucket that is not a log. An error only loses the hint.
func prefixHint(loc store.Location) string {
	const shown = 5
	if names, _ := loc.List(); len(names) > 0 {
		if len(names) > shown {
			names = append(names[:shown], fmt.Sprintf("and %d more", len(names)-shown))
		}
		return fmt.Sprintf("add one of the names beneath %s/: %s", loc, strings.Join(names, ", "))
	}
	parent := loc.Dir()
	if _, err := parent.Stat(); err == nil { // as for the URL of an object
		return fmt.Sprintf("did you mean %s?", parent)
	}
	siblings, _ := parent.List()
	if name := human.Nearest(filepath.Base(loc.Name()), siblings); name != "" {
		return fmt.Sprintf("did you mean %s?", parent.Join(name))
	}
	return ""
}

// named adds the path of the log to a RangeError, which does not include it.
func named(path string, err error) error {
	if _, ok := errors.AsType[*partition.RangeError](err); ok {
		return notice.WithPath(path, err)
	}
	return err
}

// recordFailed reports whether an error of a printer affects only the current record.
func recordFailed(err error) bool {
	switch err.(type) {
	case *render.FormatError, *jq.Failure:
		return true
	}
	return err != nil && refused(err)
}

// damaged adds a hint to the error from opening a damaged log, or an audit log, for writing.
func damaged(loc store.Location, err error) error {
	if hint := auditHint(loc, err); hint != "" {
		return &usageError{err: err, hint: hint}
	}
	if away, ok := errors.AsType[*partition.SegmentAwayError](err); ok {
		// The segment may belong to dead letters, or to one partition of a topic. A trim of loc would drop other records.
		return &usageError{err: err, hint: render.MissingSegmentHint(filepath.Dir(away.Path), away.Base)}
	}
	if _, corrupt := errors.AsType[*partition.CorruptError](err); !corrupt || lostTopic(err) != "" {
		return err
	}
	return &usageError{err: err, hint: "the log is unchanged and can still be read; " + ui.RepairHint(loc.Given())}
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
		return "the file is a compressed segment; specify its log, " + human.ShellPath(dir) + ", instead"
	}
	path, flags, more := human.ShellPath(e.Path), "", ""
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
