package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/partition"
	"example.com/jlq/query"
)

// mustDecode reports whether path is a pipe, or a file whose stored lines are not its records.
func (c *verifyCommand) mustDecode(path string) bool {
	return c.isStdin(path) || c.openPipe(path) != nil || isDecodable(integrity.Format(path, foreign.Verify)) ||
		c.options().Framing != "" && c.isStream(path, c.readFlags)
}

// isDecodable reports whether err refuses a file that cat can decode. It excludes a segment, whose log has its checksums.
func isDecodable(err error) bool {
	other, ok := errors.AsType[*foreign.Error](err)
	if !ok || other.Format.Binary != "" || other.Format.Plain() {
		return false
	}
	dir, err := integrity.PartitionOf(other.Path)
	return err == nil && dir == ""
}

// runStream validates each decoded record of a pipe or file.
func (c *verifyCommand) runStream(ctx context.Context, path string) error {
	s, err := c.open(path, nil, c.readFlags)
	if err != nil {
		return err
	}
	format := sync.OnceValues(private.Of(s.Source).WatchFormat(0))
	var read partition.Verified
	var problems, notes int
	var halves halfPairs
	// show prints a problem or note about the next line.
	show := func(found partition.Problem) error {
		f, err := format()
		line := read.Records + 1
		if f.Kind.Renumbers() {
			line = 0
		}
		found.Path, found.Offset, found.Records = s.path, read.Records, 1
		return cmp.Or(err, c.showAt(found, line))
	}
	clean, err := c.checkLines(ctx, s.Source, c.ui.Warn, func(rec *query.Record, reason error) (err error) {
		position, length := read.Bytes, int64(0)
		if rec != nil {
			position, length = rec.Position, int64(len(rec.Data))+1
		}
		if rec != nil && len(jsonl.SkipBOM(rec.Data)) < len(rec.Data) {
			notes++
			err = show(partition.Problem(integrity.MarkNote(position).Public()))
		}
		if reason != nil && err == nil {
			problems++
			err = show(partition.Problem{Kind: partition.KindRecord, Position: position, Length: length, Reason: reason.Error()})
		}
		if reason == nil && jsonl.HasHalfPair(rec.Data) {
			halves.add(read.Records + 1)
		}
		read.Records, read.Bytes = read.Records+1, position+length
		return err
	})
	f, unknown := format()
	err = s.finish(cmp.Or(err, unknown, c.out.Flush()))
	if f.Kind.Renumbers() {
		c.reportHalfPairs(s.path, halves, "record")
	} else {
		c.reportHalfPairs(s.path, halves, "line")
	}
	if errors.Is(err, query.ErrMalformed) && errors.Is(err, io.ErrUnexpectedEOF) && read.Records > 0 {
		c.complain(err)
		c.hintCleanCopy(path, f, clean)
		c.hint("the copy ends with the last whole record before the cut")
		return silent(exitCode(err))
	} else if err != nil {
		return err
	}
	if c.ifEmpty != nil && read.Records == 0 { // An unset variable in a script must not pass for a log without problems.
		return c.ifEmpty
	}
	stored := f
	stored.Compression = ""
	if c.options().Framing != "" {
		stored.Kind = frame.Lines
	}
	if problems > 0 || stored.Plain() {
		c.report("%s: %s", s.path, verifySummary(problems, 0, notes, read))
	}
	if !stored.Plain() {
		c.report("%v", &foreign.Error{Path: s.path, Format: stored})
	}
	passes := problems == 0 && stored.Plain()
	if !passes || notes > 0 {
		c.hintCleanCopy(path, f, clean)
	}
	if passes {
		return nil
	}
	return silent(exitInvalid)
}

// checkLines validates each decoded line of s, and returns what they need for a clean copy. It calls take for each line,
// with the reason why it is invalid, or nil. The record is nil if the line is too long to read.
func (c *verifyCommand) checkLines(ctx context.Context, s *query.Source, warn func(*notice.Notice), take func(*query.Record, error) error) (*integrity.CleanCopy, error) {
	clean := &integrity.CleanCopy{Limit: cmp.Or(int(c.max), jsonl.DefaultMaxBytes)}
	var lines uint64
	var failed error
	// A query with Positions reads one record at a time, so its events arrive in order with its results.
	q := &query.Query{Positions: true, Notify: func(e query.Event) {
		if e.Kind == query.TooLarge && failed == nil {
			lines++
			clean.Large, clean.Values = true, true
			failed = take(nil, errors.New("the line is longer than --max-record allows and was not validated"))
		} else if e.Kind == query.Warning {
			warn(e.Notice())
		}
	}}
	private.Of(q).SetVerifying()
	_, err := s.Run(ctx, q, func(rec *query.Record) error {
		lines++
		reason := jsonl.CheckStrict(jsonl.SkipBOM(rec.Data), -1)
		clean.Add(lines, rec.Data, reason)
		if failed != nil {
			return failed
		}
		return take(rec, reason)
	})
	if errors.Is(err, query.ErrSkipped) {
		err = nil
	}
	clean.Finish()
	return clean, cmp.Or(err, failed)
}

// warnOfFormat warns if the records of a plain file may be inside its lines, as in an array or in Docker's format.
func (c *verifyCommand) warnOfFormat(ctx context.Context, path string) error {
	s, err := query.Open(path, c.options())
	if err != nil {
		return err
	}
	q := &query.Query{Take: query.First(0), Notify: func(e query.Event) {
		if n := e.Notice(); n != nil && n.Code == notice.InputAmbiguous {
			c.ui.Warn(n)
		}
	}}
	private.Of(q).SetVerifying()
	_, err = s.Run(ctx, q, nil)
	return cmp.Or(err, s.Close())
}

// fileLines derives line numbers from the offsets of a plain file's problems, which must be given in order.
type fileLines struct {
	indexed bool // the file has an index, which keeps the offsets of later records if damage splits or joins lines
	shifted bool // offsets do not count lines, because that may have happened or the log is a partition
	invalid bool // some problem was an invalid line
	marked  bool // some line starts with a byte order mark
}

// find returns the line of p, counted from 1. It returns 0 if p is neither an invalid line nor a byte order mark, or if
// its line is unknown.
func (l *fileLines) find(p partition.Problem) (line uint64) {
	invalid := !p.Note && (p.Kind == partition.KindRecord || p.Kind == partition.KindNUL || p.Kind == partition.KindTail)
	if (invalid || p.Kind == partition.KindBOM) && !l.shifted {
		line = p.Offset + 1
	}
	l.invalid = l.invalid || invalid
	l.marked = l.marked || p.Kind == partition.KindBOM
	l.shifted = l.shifted || l.indexed && (p.Kind == partition.KindSplit || p.Kind == partition.KindNUL || invalid && p.Records > 1)
	return line
}

// halfPairs counts the records in which a string has half of a surrogate pair. They are valid JSON, and so no problem
// for jlq, but stricter programs stop at them.
type halfPairs struct {
	count uint64
	first []string // the numbers of the first five, counted from 1
}

func (h *halfPairs) add(number uint64) {
	h.count++
	if len(h.first) < 5 {
		h.first = append(h.first, strconv.FormatUint(number, 10))
	}
}

// reportHalfPairs names the records of h on stderr. unit is what their numbers count: "line" or "record".
func (c *verifyCommand) reportHalfPairs(path string, h halfPairs, unit string) {
	if h.count == 0 {
		return
	}
	numbers := strings.Join(h.first, ", ") + textIf(h.count > uint64(len(h.first)), ", …") + textIf(unit != "line", ", counted from 1")
	c.report("%s: half of a surrogate pair, as from a cut emoji, is in %s (%s%s %s); that is valid JSON, but jq and DuckDB can refuse it",
		path, ui.Count(h.count, unit), unit, textIf(h.count > 1, "s"), numbers)
}
