package ui

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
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
	remedy := notice.RemedyFor(n)
	if notice.IsDamage(n.Code) && !strings.Contains(n.Log, "://") { // A repair needs local files.
		remedy.Flags = RepairHint(n.Log)
	}
	err := notice.Advise(n, remedy)
	if cause, ok := errors.AsType[*grep.Doubt](n); ok && cause.Literal() {
		err = notice.Advise(err, notice.Remedyf("for literal text, add %s (-F)", notice.Switch("fixed-strings")))
	}
	if cause, ok := errors.AsType[*frame.AmbiguousError](n); ok && cause.Reason == "" {
		hint = c.Terms.Advice(cause.Remedy())
	}
	return c.Terms.Render(err), hint
}

// Corrupt reports whether err is damage. A stale or missing index is not, and its error names its own remedy.
func Corrupt(err error) bool {
	return errors.As(err, new(*segment.CorruptError)) && !errors.Is(err, segment.ErrStaleIndex) && !errors.Is(err, segment.ErrNoIndex)
}

// EditHint names the commands that restore or accept changed records of the partition at log.
func EditHint(log store.Location) string { return segment.EditAdvice(log.FS(), log.Given()) }

// RepairHint names the commands for a damaged log. A restore comes first, because a repair without a copy may give up
// records. A plain file cannot be restored that way.
func RepairHint(log string) string {
	if info, err := os.Stat(log); err == nil && info.IsDir() {
		return fmt.Sprintf("run 'jlq verify %s' for details, 'jlq repair --from COPY %s' to restore the records, or 'jlq repair %[1]s' to preview a repair",
			human.ShellPath(log), human.ShellPath(cmp.Or(segment.DeadLetterOwner(log), log)))
	}
	return fmt.Sprintf("run 'jlq verify %s' for details or 'jlq repair %[1]s' to preview a repair", human.ShellPath(log))
}
