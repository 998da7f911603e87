package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// Exit codes; see "jlq help exit-codes".
const (
	exitOK       = 0
	exitMissing  = 1
	exitUsage    = 2 // and I/O
	exitFilter   = 3
	exitInvalid  = 4
	exitIndex    = 5
	exitLocked   = 6
	exitSignal   = 128 // plus the signal's number
	exitPipe     = exitSignal + int(syscall.SIGPIPE)
	exitCanceled = exitSignal + int(syscall.SIGINT)
)

// codeError is an error that carries its exit code. If err is nil, nothing is printed.
type codeError struct {
	code int
	err  error
}

func (e *codeError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *codeError) Unwrap() error { return e.err }

// silent ends the program with code and no further message.
func silent(code int) error { return &codeError{code: code} }

func missing(format string, args ...any) error {
	return &codeError{exitMissing, fmt.Errorf(format, args...)}
}

// usageError is an error with an optional hint on how to resolve it.
type usageError struct {
	err  error
	hint string
}

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

// fullHint returns the remedies that the running command can follow, and then the hint.
func (e *usageError) fullHint(terms notice.Terms) string {
	var hints []string
	if cause, ok := e.err.(*remediable); ok {
		for _, r := range cause.remedies {
			hints = append(hints, terms.Advice(r))
		}
	}
	hints = append(hints, e.hint)
	return strings.Join(slices.DeleteFunc(hints, func(hint string) bool { return hint == "" }), "; ")
}

// remediable is the cause of a usageError that flags may resolve. It is for flags that the running command may lack, or
// may have been given already.
type remediable struct {
	error
	remedies []notice.Remedy
}

func (e *remediable) Unwrap() error { return e.error }

// withRemedies returns a usage error whose hint starts with those remedies that the running command can follow.
func withRemedies(err error, hint string, remedies ...notice.Remedy) error {
	return &usageError{&remediable{err, remedies}, hint}
}

func usagef(format string, args ...any) error {
	return &usageError{err: fmt.Errorf(format, args...)}
}

// badUsage returns a usage error that names the command and points to its help.
func badUsage(cmd *cobra.Command, format string, args ...any) error {
	name := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
	return &usageError{err: fmt.Errorf("%s: %w", name, fmt.Errorf(format, args...)), hint: seeHelp(cmd)}
}

// signalError is the cause of a context that was canceled by a signal.
type signalError struct{ syscall.Signal }

func (e signalError) Error() string { return e.Signal.String() }

// hasType reports whether err is or wraps an E.
func hasType[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// exitCode returns the exit code that err carries, or else the code for its kind.
func exitCode(err error) int {
	if coded, ok := errors.AsType[*codeError](err); ok {
		return coded.code
	}
	if sig, ok := errors.AsType[signalError](err); ok {
		return exitSignal + int(sig.Signal)
	}
	switch {
	case err == nil:
		return exitOK
	case brokenPipe(err):
		return exitPipe
	case errors.Is(err, context.Canceled):
		return exitCanceled
	case errors.Is(err, audit.ErrMismatch):
		return exitInvalid
	case errors.Is(err, partition.ErrIndexMismatch):
		return exitIndex
	case hasType[*partition.RangeError](err), hasType[*partition.ConflictError](err), errors.Is(err, partition.ErrKeyReused),
		hasType[*topic.PartitionError](err), errors.Is(err, reader.ErrErased), errors.Is(err, audit.ErrUnsigned):
		return exitMissing
	case hasType[*partition.CorruptError](err), refused(err), errors.Is(err, frame.ErrMalformed), errors.Is(err, batches.ErrDamaged),
		errors.Is(err, reader.ErrNoTime):
		return exitInvalid
	case errors.Is(err, partition.ErrLocked), errors.Is(err, ingest.ErrKeyBusy), errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, store.ErrUnavailable):
		return exitLocked
	}
	return exitUsage
}

// refused reports whether err means that a record is invalid.
func refused(err error) bool {
	for _, kind := range []error{jsonl.ErrNewline, jsonl.ErrNUL, jsonl.ErrEmpty, jsonl.ErrTooLarge, jsonl.ErrDepth} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return hasType[*jsonl.SyntaxError](err)
}

// brokenPipe reports whether err means that the reader of stdout has exited.
func brokenPipe(err error) bool {
	w, ok := errors.AsType[*ui.OutputError](err)
	return ok && w.BrokenPipe()
}

// complain reports an error and its hint, unless it is quiet or was just reported.
func (a *app) complain(err error) {
	if err == nil || quiet(err) || errors.Is(err, a.lastReported) {
		return
	}
	a.lastReported = err
	a.report("%s", a.ui.Terms.Render(err))
	if usage, ok := errors.AsType[*usageError](err); ok {
		a.hint(usage.fullHint(a.ui.Terms))
	} else if invalid, ok := errors.AsType[*partition.ConfigError](err); ok {
		a.hint("the log can still be read; correct the file, or run 'jlq config --reset " + human.ShellPath(filepath.Dir(invalid.Path)) + "' to remove all settings")
	} else if other, ok := errors.AsType[*foreign.Error](err); ok {
		a.hint(conversionHint(other))
	} else {
		a.hint(lostTopic(err))
	}
}

// quiet reports whether err ends the program without a message.
func quiet(err error) bool {
	if coded, ok := errors.AsType[*codeError](err); ok && coded.err == nil {
		return true
	}
	return hasType[signalError](err) || brokenPipe(err) || errors.Is(err, context.Canceled)
}
