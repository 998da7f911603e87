package main

import (
	"context"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/render"
)

// locate returns the locations of the records of s, which no query has read yet. Every command that prints
// them calls warn afterwards, to report those that may not lead to their records.
func (a *app) locate(ctx context.Context, s *source, shown render.Shown) (lines render.Lines, warn func()) {
	lines = render.NewLines(ctx, s.inputs)
	formats := make([]func() (frame.Format, error), len(s.names))
	for i := range formats {
		formats[i] = private.Of(s.Source).WatchFormat(i)
	}
	return lines, func() {
		for _, in := range s.inputs {
			if s.isSmall(in) {
				continue // Its stored lines are its records.
			}
			if n := lines.Notice(in, s.names[in.Source], formats[in.Source], shown); n != nil {
				// An editor reads stdout and stderr from one pipe, and the notice must not split an entry.
				_ = a.out.Flush() // the error is sticky
				a.ui.Warn(n)
			}
		}
	}
}
