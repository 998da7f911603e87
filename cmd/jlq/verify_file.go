package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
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
	problems, failed := 0, error(nil)
	// take accounts for the next line, and shows it if reason says why it is invalid.
	take := func(position, length int64, reason error) {
		if reason != nil && failed == nil {
			problems++
			f, err := format()
			line := read.Records + 1
			if f.Kind.Renumbers() {
				line = 0
			}
			found := partition.Problem{Kind: partition.KindRecord, Path: s.path, Offset: read.Records, Records: 1, Position: position, Length: length, Reason: reason.Error()}
			failed = cmp.Or(err, c.showAt(found, line))
		}
		read.Records, read.Bytes = read.Records+1, position+length
	}
	// A query with Positions reads one record at a time, so its events arrive in order with its results.
	q := &query.Query{Positions: true, Notify: func(e query.Event) {
		if e.Kind == query.TooLarge {
			take(read.Bytes, 0, errors.New("the line is longer than --max-record allows and was not validated"))
		} else if e.Kind == query.Warning {
			c.ui.Warn(e.Notice())
		}
	}}
	private.Of(q).SetVerifying()
	_, err = s.Run(ctx, q, func(rec *query.Record) error {
		take(rec.Position, int64(len(rec.Data))+1, jsonl.CheckStrict(jsonl.SkipBOM(rec.Data), -1))
		return failed
	})
	if err == query.ErrSkipped {
		err = nil
	}
	f, unknown := format()
	if err = s.finish(cmp.Or(err, failed, unknown, c.out.Flush())); err != nil {
		return err
	}
	if c.ifEmpty != nil && read.Records == 0 { // An unset variable in a script must not pass for a log without problems.
		return c.ifEmpty
	}
	f.Compression = ""
	if c.options().Framing != "" {
		f.Kind = frame.Lines
	}
	if problems > 0 || f.Plain() {
		c.report("%s: %s", s.path, verifySummary(problems, 0, 0, read))
	}
	if !f.Plain() {
		c.report("%v", &foreign.Error{Path: s.path, Format: f})
	} else if problems == 0 {
		return nil
	}
	c.hint(c.cleanCopyHint(path, c.readFlags))
	return silent(exitInvalid)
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
}

// find returns the line of p, counted from 1. It returns 0 if p is not an invalid line, or if its line is unknown.
func (l *fileLines) find(p partition.Problem) (line uint64) {
	invalid := !p.Note && (p.Kind == partition.KindRecord || p.Kind == partition.KindNUL || p.Kind == partition.KindTail)
	if invalid && !l.shifted {
		line = p.Offset + 1
	}
	l.invalid = l.invalid || invalid
	l.shifted = l.shifted || l.indexed && (p.Kind == partition.KindSplit || p.Kind == partition.KindNUL || invalid && p.Records > 1)
	return line
}

// cleanCopyHint gives the command that copies the valid records of a file or pipe to a file that does not exist yet,
// and that no earlier hint has named.
func (a *app) cleanCopyHint(path string, f readFlags) string {
	command, name := "jlq cat --where true --on-bad skip", filepath.Base(path)
	command += textIf(f.options().Framing != "", " --input "+f.input.value) + textIf(f.max != 0, " --max-record "+f.max.String())
	command += textIf(os.Getenv("JLQ_FORMAT") != "", " --format json")
	if a.isStdin(path) || a.openPipe(path) != nil {
		command, name = "pipe the input to: "+command, "input.jsonl"
	} else {
		command = "run: " + command + " " + human.ShellPath(path)
	}
	name = strings.TrimSuffix(name, textIf(compress.IsExt(filepath.Ext(name)), filepath.Ext(name)))
	target := "clean-" + name
	for n := 2; exists(target) || slices.Contains(a.cleanCopies, target); n++ {
		target = fmt.Sprintf("clean%d-%s", n, name)
	}
	a.cleanCopies = append(a.cleanCopies, target)
	return "to copy the valid records as JSON lines, " + command + " > " + human.ShellPath(target)
}
