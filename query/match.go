package query

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
)

// Filter is a compiled filter expression. It is safe for concurrent use.
//
// A query reports a [Warning] with a corrected expression if the filter does not fit
// the records: a field is in none of them, has another type than it is compared with, is
// ordered as text although it holds levels, times or quantities, or is less than a string only by
// being missing or null. A value with digits that a comparison cannot use, such as "12ms" for
// .ms > 5, has the code values_omitted.
// A query also reports, for each log, the records whose missing, unknown or
// ambiguous level could change the result, unless the filter compares level() with null.
// A query that reads only a part of a log does not report a field that the log's newest records have.
// The warnings come at the end, or as soon as possible if the query follows a log or reads
// a pipe. They never change the results.
type Filter struct {
	filterKey //lint:ignore U1000 private.Of uses it

	compiled *filter.Filter
	single   *filter.Filter // the form of compiled that Match runs; not set in a running query's own copy
	watch    *filter.Watch  // collects the data for warnings; set only in a running query's own copy
}

type (
	filterKey     = private.Key[*privateFilter]
	privateFilter Filter
)

func (*privateFilter) Bind(f *Filter) *privateFilter { return (*privateFilter)(f) }

// Compiled returns the expression of f.
func (f *privateFilter) Compiled() *filter.Filter { return f.compiled }

// SetCompiled replaces the expression of f.
func (f *privateFilter) SetCompiled(compiled *filter.Filter) {
	f.compiled, f.single = compiled, compiled.FailingAtUnusable()
}

// CompileFilter compiles an expression over the fields of a JSON record:
//
//	.level == "error" && .user.id > 100
//	.level in ["error", "warn"] || !exists(.status)
//	.msg =~ "^time(d )?out" && .ts >= @-3h
//	startswith(.path, "/api") && contains(.tags[0], "x")
//	.status >= 500 && .items[].name == "lamp"
//	level() >= "warn"
//	source() == "web-1" && pattern() == "user <n> logged in"
//
// A comparison with a number is exact and by value, so .status >= 500 matches "503", and
// .ms < 5 matches no record without ms. Other values compare as in jq. A missing field is null.
// Relative times count from now, and a time without a zone, in expr or in a record, is in now's location.
// A query reads a record's times in UTC instead if the time of its [Origin] shows that.
// "jlq help filter" describes the whole language.
func CompileFilter(expr string, now time.Time) (*Filter, error) {
	compiled, err := filter.CompileAt(expr, now)
	if err != nil {
		return nil, err
	}
	return &Filter{compiled: compiled, single: compiled.FailingAtUnusable()}, nil
}

// Match reports whether one record matches. It fails if the record is not valid JSON, or if the result depends on a
// value or a level that the filter cannot use, such as "12ms" for .ms > 5. As the Where of a consumer group, it therefore
// makes such a record a dead letter.
// The filter function source() gives null here, because only a query knows where a record comes from.
func (f *Filter) Match(record []byte) (bool, error) { return f.single.Match(record) }

// Grep is a compiled set of text patterns. It is safe for concurrent use.
type Grep struct {
	privateGrepKey //lint:ignore U1000 private.Of uses it

	matcher *grep.Matcher
	source  grepSource
	and     *Grep // further patterns that a record must also match, or nil
	added   bool  // the viewer has generated the patterns, so they get no warnings
}

// grepSource holds the arguments of CompileGrep. They are kept so that a query that finds a search index can derive from
// them the words to look up there.
type grepSource struct {
	patterns []string
	opts     grep.Options

	ignoresColors bool
}

type (
	privateGrepKey = private.Key[*privateGrep]
	privateGrep    Grep
)

// Bind is for [private.Of].
func (*privateGrep) Bind(g *Grep) *privateGrep { return (*privateGrep)(g) }

// WithoutColors returns a Grep like g that skips the color codes in a record.
func (g *privateGrep) WithoutColors() *Grep {
	source := g.source
	source.ignoresColors = true
	return &Grep{matcher: g.matcher.WithoutColors(), source: source}
}

// GrepOptions configures [CompileGrep]. Nil is the same as the zero value.
type GrepOptions struct {
	Fixed      bool // patterns are literal strings
	IgnoreCase bool // letters match in any case
	SmartCase  bool // like IgnoreCase, unless a pattern has an uppercase letter
	Word       bool // a match must be whole words
	Line       bool // a match must be the whole line
	Invert     bool // select the records that do not match

	// Stored matches only the stored line, as GNU grep does, and not also its decoded text.
	Stored bool
}

// CompileGrep compiles regular expressions in the syntax of package regexp. A record
// matches if any pattern matches its stored line, or that line with its JSON escapes,
// such as \u00e9 and \", decoded. JSON within a string is decoded too. An escaped newline
// then matches . and \s. Results and positions always refer to the stored line.
//
// A query reports a [Warning] of a pattern that matches nothing, but would match as literal
// text. The warning never changes the results.
func CompileGrep(patterns []string, opts *GrepOptions) (*Grep, error) {
	o := cmp.Or(opts, &GrepOptions{})
	source := grepSource{patterns: slices.Clone(patterns), opts: grep.Options{
		Fixed: o.Fixed, IgnoreCase: o.IgnoreCase, SmartCase: o.SmartCase, Word: o.Word, Line: o.Line, Invert: o.Invert, Stored: o.Stored,
	}}
	matcher, err := grep.Compile(patterns, &source.opts)
	if err != nil {
		return nil, err
	}
	return &Grep{matcher: matcher, source: source}, nil
}

// Find yields the start and end of each non-empty match in a record. It ignores Invert. If the stored line
// has no match, the ranges are the stored spellings of the matches in its decoded text.
func (g *Grep) Find(record []byte) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) { g.matcher.Find(record, yield) }
}

// selects reports whether a line matches. A nil g selects every line.
func (g *Grep) selects(line []byte) bool {
	for g != nil && g.matcher.Selects(line) {
		g = g.and
	}
	return g == nil
}

// filterSelects reports whether a line passes q.Filter, which may be nil. origin is that of the line. It
// collects nothing for the warnings about the filter.
func (q *Query) filterSelects(line []byte, origin Origin) bool {
	if q.Filter == nil {
		return true
	}
	ok, err := q.Filter.compiled.From(jsonl.Origin(origin)).Match(line)
	return ok && err == nil
}

// validatesOnlyMatches reports whether a line that Grep rejects need not be parsed. That is so if the query has a filter
// only because it reads the fields of its results, as a count by field or a sort does.
func (r *run) validatesOnlyMatches() bool {
	implied := r.Grep != nil && r.Filter != nil && r.Filter.compiled == validRecords.compiled
	return implied && r.OnBad == Report && r.Context == nil && r.ends == nil
}

// classify applies Filter and Grep to one line, and returns its kind of row. origin is that of the line, and valid says
// that the line is known to be JSON. The filter adds the data for its warnings to notes. An error means that the line is
// a bad record, to which the caller must apply Query.OnBad.
func (r *run) classify(line []byte, origin Origin, valid bool, notes *filter.Notes) (rowKind, error) {
	if err := r.bad.blankOrNULError(line); err != nil || r.omits(line) {
		return excluded, err
	}
	searched := r.validatesOnlyMatches()
	if searched && !r.Grep.selects(line) {
		return excluded, nil
	}
	var err error
	ok := true
	if r.Filter != nil {
		ok, err = r.Filter.from(origin).match(line, valid, notes)
	}
	switch {
	case ok && (searched || r.Grep.selects(line)):
		return match, nil
	case r.Context == nil, !ok && r.Grep != nil:
		return excluded, err
	}
	return candidate, err
}

// watchesFilter reports whether the query collects the evidence for notices about its filter.
func (q *Query) watchesFilter() bool {
	return q.Filter != nil && q.seeksGaps() && (q.Notify != nil || q.Filter != validRecords)
}

// watchFilter replaces r.Filter by a copy that warns if the filter does not fit the records, for example if it names a
// field that none has. It makes a copy because other queries may share the original. ctx is the caller's context, which
// outlasts r.ctx.
func (r *run) watchFilter(ctx context.Context) {
	if !r.watchesFilter() {
		return
	}
	endless := r.Follow || slices.ContainsFunc(r.inputs, (*input).pipe)
	scope := ""
	if r.latest != nil {
		scope = "among the latest records, "
	} else if r.timed() || !r.wholeRange() {
		scope = "in the selected range, "
	}
	watch := r.Filter.compiled.Watch(endless, func(err error) {
		r.notices.notify(warning(notice.Newf(filter.Code(err), r.source.path, "%s%w", scope, err)))
		r.notices.reportCursorStart()
	})
	watch.WarnLog = func(member int, err error) {
		if r.source.set != nil { // The goroutine that saves the cursor can warn while a log joins the union.
			r.tracker.mu.Lock()
			defer r.tracker.mu.Unlock()
		}
		r.notices.warn(filter.Code(err), r.source.sources()[member].path, "%w", err)
		r.notices.reportCursorStart()
	}
	watch.Selects = func(line []byte) bool {
		if r.notices.quiet.Load() && !r.Follow || !r.Grep.selects(line) {
			return false
		}
		if r.timed() && r.merged { // A merge also reads records outside the time range.
			at, ok := jsonl.Time(line, r.timeField())
			return !ok || r.Times.Holds(at)
		}
		return true
	}
	if r.source.set != nil {
		watch.Logs = r.tracker.progress.(*setProgress).newestRecords
	} else if scope != "" || r.Cursor != nil || r.Follow {
		watch.Logs = func() []iter.Seq[[]byte] { return r.source.newestRecords(ctx) }
	}
	r.Filter = &Filter{compiled: r.Filter.compiled, watch: watch}
	if r.tracker != nil && r.Follow {
		r.tracker.watch.Store(watch)
	}
}

// finishFilterWatch sends the filter's remaining warnings. err is the outcome of the query. Some
// warnings hold only if the filter has seen every record of the range.
func (r *run) finishFilterWatch(err error) {
	if r.Filter == nil || r.Filter.watch == nil {
		return
	}
	complete := err == nil
	switch r.Take.kind {
	case takeFirst:
		complete = complete && (r.results.matched < r.Take.n || r.sorter != nil)
	case takeLast:
		// The whole range was read only if Last found fewer than n matches. Multiply by Step, because only one in Step of
		// them was delivered.
		complete = complete && r.results.matched*max(r.Step, 1) < r.Take.n
	case takeFraction:
		complete = complete && r.Take.fraction == 1
	}
	if r.notices.cursorStart.Load() != nil && (r.results.matched == 0 || !r.Filter.watch.WantsSamples()) {
		// The cursor has passed the records that lack a field, even if later ones have it.
		complete = true
	}
	if complete && slices.ContainsFunc(r.inputs, func(in *input) bool { return len(in.skipped) > 0 }) {
		r.Filter.watch.FinishSkipped()
	} else {
		r.Filter.watch.Finish(complete)
	}
}

// usesOrigin reports whether the result of f can depend on the name or the time that a wrapper gives to a line.
func (f *Filter) usesOrigin() bool { return f.compiled.UsesSource() || f.compiled.UsesOriginTime() }

// from returns a filter like f for the records of origin.
func (f *Filter) from(origin Origin) *Filter {
	switch {
	case !f.usesOrigin(), origin.Time.IsZero() && !f.compiled.UsesSource():
		return f
	case f.watch != nil:
		return &Filter{compiled: f.compiled, watch: f.watch.From(jsonl.Origin(origin))}
	}
	return &Filter{compiled: f.compiled.From(jsonl.Origin(origin))}
}

// observe passes notes, which the filter collected on some records of one log, to the filter.Watch that turns them into
// warnings. member is the index of that log among those of the query's source.
func (r *run) observe(member int, notes *filter.Notes) {
	if f := r.Filter; f != nil && f.watch != nil {
		notes.Log = member
		f.watch.Observe(notes)
	}
}

// match reports whether one line matches. valid says that the line is known to be JSON. If f.watch is set, match adds to
// notes the evidence for warnings about the filter, such as that no record has a field that it names.
func (f *Filter) match(line []byte, valid bool, notes *filter.Notes) (bool, error) {
	switch {
	case f.watch != nil:
		return f.watch.Match(line, valid, notes)
	case valid:
		return f.compiled.MatchChecked(line)
	}
	return f.compiled.Match(line)
}

// scan yields the matching and the invalid lines of a block.
func (f *Filter) scan(block []byte, valid bool, notes *filter.Notes, yield func(start, end int, err error) bool) {
	if f.watch != nil {
		f.watch.Scan(block, valid, notes, yield)
	} else {
		f.compiled.Scan(block, valid, yield)
	}
}
