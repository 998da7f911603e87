package ui

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// Logger returns a logger that prints messages of at least the given level through
// [Console.Report]. From [slog.LevelWarn] up, each distinct message is printed once.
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
	attrs := slices.Clip(h.attrs)
	r.Attrs(func(attr slog.Attr) bool {
		attrs = append(attrs, attr)
		return true
	})
	if h.least >= slog.LevelWarn {
		if _, again := h.console.warned.LoadOrStore(r.Message, true); again {
			return nil
		}
	}
	// The format is "path: message (details): reason".
	where, why, details := "", "", []string(nil)
	for _, attr := range attrs {
		switch attr.Key {
		case "log", "path":
			where = attr.Value.String() + ": "
		case "reason", "err", "error":
			why += ": " + attr.Value.String()
		default:
			details = append(details, fmt.Sprintf("%s %v", attr.Key, attr.Value))
		}
	}
	if details != nil {
		r.Message += " (" + strings.Join(details, ", ") + ")"
	}
	h.console.Report("%s", where+r.Message+why)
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
