package main

import (
	"context"
	"os"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/query"
)

// shortening keeps the long records of tail and grep from flooding a terminal.
type shortening struct {
	app   *app
	whole bool // a flag of the command asks for whole records

	wholeFirst bool // the user has asked for the log's last record alone, and then for the new ones
	shown      int  // the number of last records that the user has asked for, if any
	summarizes bool // long records get summaries

	summarized atomic.Bool // some record was replaced by its summary
	cut        atomic.Bool // some huge text was cut
	hinted     sync.Once
}

// apply selects the summaries and the cuts that suit the flags f and the output.
func (s *shortening) apply(opts *recordfmt.Options, f *printFlags) {
	// A cursor moves past each record, so the user would not get a second chance to see it.
	if s.whole || !s.app.out.Terminal || f.cursorFile != "" {
		return
	}
	opts.CutHuge = true
	opts.OnCut = func() { s.note(&s.cut) }
	shaped := f.format.format != "" || f.format.fields != "" || f.jq.text != ""
	// Emacs runs grep on a terminal, and takes the column of a match from the printed line.
	forProgram := f.vimgrep || f.format.color.value == "never" || os.Getenv("INSIDE_EMACS") != "" || os.Getenv("TERM") == "dumb"
	opts.Summarize = !shaped && !forProgram
	s.summarizes = opts.Summarize
	if opts.Summarize {
		opts.OnSummary = func() { s.note(&s.summarized) }
	}
}

// prepareSummaries adapts a layout and its query to the logs of src, before any record is printed. named reports that
// each record follows the path of its log. Without that, an offset in one of several logs would be of no use.
func (a *app) prepareSummaries(ctx context.Context, f *printFlags, src *source, q *query.Query, layout *recordfmt.Layout, named bool) {
	s := f.shortening
	if !a.out.Terminal {
		return
	}
	single := len(src.names) == 1 && !src.isSet && !f.recursive && !f.awaited
	if (single || named) && (f.format.format == "brief" || s != nil && s.summarizes) {
		layout.LocateSummaries()
		if single && !src.Streamed() && isQuickToCount(src.names[0]) {
			q.OptionalOffsets = false
		}
	}
	// A pipe cannot be read twice.
	if s != nil && (s.summarizes || s.wholeFirst) && !src.isSet && !src.hasPipe() && f.cursorFile == "" {
		s.sample(ctx, src, layout)
	}
}

// isQuickToCount reports whether path is a file whose lines can be counted without a delay that a user would notice.
func isQuickToCount(path string) bool {
	const maxSize = 64 << 20
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() <= maxSize
}

// sample shows some records of src to layout, which learns from them whether the log has long records.
func (s *shortening) sample(ctx context.Context, src *source, layout *recordfmt.Layout) {
	const fewest, most = 20, 1000
	n := uint64(min(max(s.shown, fewest), most))
	q := &query.Query{Take: query.Last(n), Order: query.BySource, OnBad: query.Skip, OptionalOffsets: true, Notify: func(query.Event) {}}
	if src.Streamed() { // Reaching the end of a compressed file would take as long as the read itself.
		q.Take = query.First(n)
	}
	// The read that prints the records reports any error that affects them.
	_, _ = src.Run(ctx, q, func(rec *query.Record) error {
		layout.Sample(rec.Data)
		if s.wholeFirst { // In an empty log, the first record is already a new one.
			layout.KeepFirstWhole()
		}
		return nil
	})
}

// note records that something was left out, by setting one of the flags of s. It may be called concurrently.
func (s *shortening) note(flag *atomic.Bool) {
	flag.Store(true)
	if s.app.out.Following() { // the output may never end
		s.hint()
	}
}

// hint says how to see whole records, once, if any was shortened. At the end of the output it does not scroll away.
func (s *shortening) hint() {
	switch {
	case s.summarized.Load():
		s.hinted.Do(func() {
			s.app.hint("long records are summarized; add --format raw to see them whole, or --format log to read their text")
		})
	case s.cut.Load():
		s.hinted.Do(func() { s.app.hint("huge texts are cut; add --format raw to see whole records") })
	}
}
