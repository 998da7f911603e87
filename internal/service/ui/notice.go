package ui

import (
	"errors"
	"fmt"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/storage/segment"
)

// shownNotices is how many notices of one kind a command prints, unless it may never end.
const shownNotices = 5

// Warn prints a notice with its remedy, unless it is a repeat or one of too many.
func (c *Console) Warn(n *notice.Notice) {
	limit := shownNotices
	if c.Out.Following() {
		limit = 0
	}
	if c.Notices.AddUpTo(n, limit) {
		c.printNotice(n)
	}
}

func (c *Console) printNotice(n *notice.Notice) {
	text, hint := c.Describe(n)
	c.Report("%s", text)
	c.Hint(hint)
}

// Describe returns the text of a notice with its remedy, and any further hint.
func (c *Console) Describe(n *notice.Notice) (text, hint string) {
	text = n.Error()
	switch {
	case notice.IsDamage(n.Code) && !strings.Contains(n.Log, "://"): // repair needs local files
		text += "; " + RepairHint(n.Log)
	case n.Code == notice.TimeOrderAssumed:
		text += "; for an exact result, add --scan"
	case n.Code == notice.MatchEscaped:
		text += "; to search the decoded text, use 'jlq grep --decoded'"
	case n.Code == notice.TimeUnordered:
		text += "; to select each record by its own timestamp, use 'jlq cat' with --since or --until"
	case n.Code == notice.LineUnfinished:
		text += "; to read it anyway, pipe the file to jlq"
	}
	if cause, ok := errors.AsType[*notice.Preventable](n); ok {
		text += ", or run: " + cause.Command
	}
	if cause, ok := errors.AsType[*grep.Doubt](n); ok && cause.Literal() {
		text += "; for literal text, add --fixed-strings (-F)"
	}
	if cause, ok := errors.AsType[*frame.AmbiguousError](n); ok && cause.Reason == "" {
		hint = fmt.Sprintf("use --input %s to read the records in it, or --input lines to silence this warning", cause.Maybe)
	}
	return c.Applicable(text), hint
}

// Corrupt reports whether err is damage. A stale index is not, and its error names its own remedy.
func Corrupt(err error) bool {
	return errors.As(err, new(*segment.CorruptError)) && !errors.Is(err, segment.ErrStaleIndex)
}

// RepairHint names the commands for a damaged log.
func RepairHint(log string) string {
	return fmt.Sprintf("run 'jlq verify %s' for details or 'jlq repair %[1]s' to preview a repair", human.ShellPath(log))
}
