package notice

import (
	"log/slog"
)

// NoLogger stands for a Logger option that is nil. It discards everything.
var NoLogger = slog.New(slog.DiscardHandler)

// OrDefault returns logger, or [slog.Default] in place of nil or [NoLogger]. It is for a warning that must not be dropped.
func OrDefault(logger *slog.Logger) *slog.Logger {
	if logger == nil || logger == NoLogger {
		return slog.Default()
	}
	return logger
}

// Warn passes n to [Log] unless it is a repeat.
func (c *Collector) Warn(logger *slog.Logger, n *Notice) {
	if c.Add(n) {
		Log(logger, n)
	}
}

// Log writes n as a warning, with its code and the remedy for a Go program. In place of
// [NoLogger], a notice of damaged or wrong records goes to [slog.Default].
func Log(logger *slog.Logger, n *Notice) {
	if n.AffectsResult && IsDamage(n.Code) {
		logger = OrDefault(logger)
	}
	text := n.Error()
	if advice := RemedyFor(n).library; advice != "" {
		text += "; " + advice
	}
	logger.Warn(text, "code", logged{n})
}

// logged carries a notice through a logger. Other programs' handlers see only its code.
type logged struct{ notice *Notice }

// LogValue implements [slog.LogValuer].
func (l logged) LogValue() slog.Value { return slog.StringValue(string(l.notice.Code)) }

// Of returns the notice for which [Log] wrote r, or nil.
func Of(r slog.Record) *Notice {
	for attr := range r.Attrs {
		if l, ok := attr.Value.Any().(logged); ok {
			return l.notice
		}
	}
	return nil
}
