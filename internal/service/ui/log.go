package ui

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"example.com/jlq/internal/base/notice"
)

// Logger returns a logger that prints messages of at least the given level through
// [Console.Report]. From [slog.LevelWarn] up, each distinct line is printed once. Notices
// join those of [Console.Warn], without its limit, because a server or consumer may never end.
func (c *Console) Logger(level slog.Level) *slog.Logger {
	return slog.New(&logHandler{console: c, least: level})
}

// logHandler prints log records as console messages.
type logHandler struct {
	console *Console
	least   slog.Level
	attrs   []slog.Attr
}

// Enabled implements [slog.Handler].
func (h *logHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= h.least
}

// Handle implements [slog.Handler].
func (h *logHandler) Handle(_ context.Context, r slog.Record) error {
	if n := notice.Of(r); n != nil {
		if h.console.Notices.Add(n) {
			h.console.printNotice(n)
		}
		return nil
	}
	attrs := slices.Clip(h.attrs)
	r.Attrs(func(attr slog.Attr) bool {
		attrs = append(attrs, attr)
		return true
	})
	// The format is "path: message (details): reason".
	where, why, details := "", "", []string(nil)
	for _, attr := range attrs {
		if attr.Value.String() == "" {
			continue
		}
		switch attr.Key {
		case "log", "path":
			where = attr.Value.String() + ": "
		case "reason", "err", "error", "settings":
			why += ": " + attr.Value.String()
		default:
			details = append(details, fmt.Sprintf("%s %v", attr.Key, attr.Value))
		}
	}
	if details != nil {
		r.Message += " (" + strings.Join(details, ", ") + ")"
	}
	line := where + r.Message + why
	if h.least < slog.LevelWarn || h.console.Notices.Add(&notice.Notice{Err: errors.New(line)}) {
		h.console.Report("%s", line)
	}
	return nil
}

// WithAttrs implements [slog.Handler].
func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	next := *h
	next.attrs = append(slices.Clip(next.attrs), attrs...)
	return &next
}

// WithGroup implements [slog.Handler]; the names are clear without groups.
func (h *logHandler) WithGroup(string) slog.Handler { return h }
