package main

import (
	"context"
	"errors"
	"log/slog"
)

// report prints a message to stderr.
func (a *app) report(format string, args ...any) { a.ui.Report(format, args...) }

// complain reports an error, once, unless it is one that ends the program
// silently.
func (a *app) complain(err error) {
	if err == nil || quiet(err) || errors.Is(err, a.told) {
		return
	}
	a.told = err
	a.report("%v", err)
	if usage, ok := errors.AsType[*usageError](err); ok {
		a.hint(usage.hint)
	} else {
		a.hint(lostTopic(err))
	}
}

// hint says what would help, where there is something.
func (a *app) hint(text string) { a.ui.Hint(text) }

func quiet(err error) bool {
	if coded, ok := errors.AsType[*codeError](err); ok && coded.err == nil {
		return true
	}
	_, signalled := errors.AsType[signalError](err)
	return signalled || brokenPipe(err) || errors.Is(err, context.Canceled)
}

// logger passes on what the library did on its own.
func (a *app) logger() *slog.Logger { return a.ui.Logger(slog.LevelInfo) }

// warner passes on only what is wrong, and that once: who consumes does not want
// to hear of each partition that is taken and given up, nor of a damaged file
// as often as it is looked at.
func (a *app) warner() *slog.Logger { return a.ui.Logger(slog.LevelWarn) }
