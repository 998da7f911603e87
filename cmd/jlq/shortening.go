package main

import (
	"os"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/record/recordfmt"
)

// shortening keeps the long records of tail and grep from flooding a terminal.
type shortening struct {
	app   *app
	whole bool // a flag of the command asks for whole records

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
	if opts.Summarize {
		opts.OnSummary = func() { s.note(&s.summarized) }
	}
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
