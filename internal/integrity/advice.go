package integrity

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// nextWriter is the subject of advice about what crash recovery will do.
const nextWriter = "the next writer to open the log "

// recovery predicts how crash recovery will treat the active segment.
type recovery struct {
	// durable points to the position up to which the segment is known to be synced. Recovery may quarantine later
	// bytes, but never earlier ones. It is nil until it is needed.
	durable *int64
	cuts    bool   // an invalid line starts at or after *durable, and recovery will truncate the segment there
	keeps   uint64 // if cuts is set, the number of lines without index entries that precede the invalid line
	refuses bool   // an invalid line starts before *durable; recovery may not remove it, and so will fail
}

// Advice is what a user is told after the diagnosis of a problem. A repair shows none of it, and an audit may leave
// out a part.
type Advice struct {
	Text     string // what the problem means for the log, or a remedy other than 'jlq repair'
	Repair   string // the remedy that runs 'jlq repair'
	Harmless bool   // Text says that the problem is the harmless result of a crash
}

// after returns the advice with text as its first clause.
func (a Advice) after(text string) Advice {
	a.Text = joinClauses(text, a.Text)
	return a
}

// joinClauses joins the clauses that are not empty with semicolons.
func joinClauses(clauses ...string) string {
	return strings.Join(slices.DeleteFunc(clauses, func(c string) bool { return c == "" }), "; ")
}

// repairAdvice is the advice for damage that a repair undoes without giving up a record.
func (l *Log) repairAdvice() Advice { return Advice{Repair: segment.PreviewAdvice(l.Local.Path)} }

// restoreOrRepair is the advice for damage that a repair without a copy cannot undo.
func (l *Log) restoreOrRepair() Advice {
	if l.Local.Plain {
		return l.repairAdvice() // Only a partition can be restored from a copy.
	}
	return Advice{Repair: segment.LossAdvice(l.Local.Path)}
}

// tornTailAdvice is the advice for the remains of an interrupted write. why says why losing them breaks no guarantee.
func tornTailAdvice(why string) Advice {
	return Advice{Text: "this torn tail is harmless: " + why + "; " + nextWriter + "quarantines it", Harmless: true}
}

// LossAdvice says how to go on if the partition, topic or plain file at path may have lost records.
func LossAdvice(path string) string {
	if info, err := vfs.OS.Stat(vfs.LocalPath(path)); err == nil && info.Mode.IsDir() {
		return segment.LossAdvice(path)
	}
	return segment.PreviewAdvice(path) // A plain file cannot be restored from a copy.
}

// CopyHint precedes the command that applies a repair which gives up records of the partition in dir.
func CopyHint(dir string) string {
	return "if you have a copy of the log, first " + segment.RestoreAdvice(dir)
}

// RebuildAdvice returns the advice for replacing the index of the edited plain file at path.
func RebuildAdvice(path string) string {
	return "run 'jlq index " + human.ShellPath(path) + "' to rebuild the index; offsets shift after any inserted or deleted line"
}

// indexAdvice returns the advice for an index whose end is wrong. recovery says what the next writer will do about
// it, such as "updates the index", or is empty. The advice does not fit a wrong entry elsewhere, because 'jlq index'
// checks only a sample of the entries.
func (c *classifier) indexAdvice(recovery string) Advice {
	switch {
	case c.Local.Plain:
		return Advice{Text: "run 'jlq index " + human.ShellPath(c.Local.Path) + "' to update the index"}
	case c.active && recovery != "":
		return Advice{Text: nextWriter + recovery}
	}
	return c.repairAdvice()
}

// lineAdvice notes how crash recovery will treat the invalid line at position start. Only the line at which recovery
// will truncate the segment gets advice, because there can be millions of invalid lines.
func (c *classifier) lineAdvice(start int64) Advice {
	switch r := &c.recovery; {
	case r.cuts || c.meta == nil:
	case c.recoverable(start):
		r.cuts, r.keeps = true, max(c.unindexed.Records, 1)-1
		return Advice{Text: c.whyHarmless() + "; " + nextWriter + "quarantines it and all later lines"}
	default:
		r.refuses = true
	}
	return Advice{}
}

// recoverable reports whether the bytes from start on were never guaranteed to survive
// a power loss, so that recovery may quarantine them.
func (c *classifier) recoverable(start int64) bool {
	if !c.active || c.meta == nil {
		return c.active
	}
	if c.recovery.durable == nil {
		durable, err := segment.DurableEnd(c.h, c.size, c.h.IdxInfo.Size, c.meta)
		c.fail(readError(c.h.Records, err))
		c.recovery.durable = &durable
	}
	return start >= *c.recovery.durable
}

// whyHarmless returns the reason why losing recoverable bytes breaks no guarantee.
func (c *classifier) whyHarmless() string {
	switch {
	case c.meta == nil:
		return "no durability guarantee covers it"
	case !c.syncsAlways():
		return "it was never synced, so sync mode " + c.meta.Sync + " does not guarantee it"
	case c.h.IdxInfo.Size == 0:
		return "without the index it is unknown whether it was acknowledged"
	}
	return "it was never acknowledged"
}

// PartitionOf returns the partition directory that path is or belongs to, which is what
// verify and repair take. It returns "" for a plain file.
func PartitionOf(path string) (string, error) {
	switch local, err := segment.Locate(vfs.OS, vfs.LocalPath(path)); {
	case err != nil:
		return "", err
	case !local.Plain:
		return path, nil
	case segment.OwnedByPartition(vfs.OS, local.Path):
		return filepath.Dir(local.Path), nil
	}
	return "", nil
}

// EditorHint returns the command that removes a byte order mark or carriage returns that an editor
// added to a segment of the partition in dir. It returns "" if the first line has neither, or if the file
// cannot be read, because the damage itself has been reported already.
func EditorHint(dir string, base uint64) string {
	h, err := segment.Set{FS: vfs.OS}.Open(segment.PairAt(dir, base))
	if err != nil {
		return ""
	}
	defer h.Close() // it was only read
	if h.IsCompressed {
		return "" // the commands below would destroy the file
	}
	line, err := bufio.NewReaderSize(io.NewSectionReader(h.Rec, 0, h.RecInfo.Size), 64<<10).ReadSlice('\n')
	if bytes.HasPrefix(line, []byte(jsonl.BOM)) {
		return fmt.Sprintf(`an editor added a byte order mark, and repair would discard the first record; remove the mark with: %s`,
			editCommand(`s/^\xef\xbb\xbf// if $. == 1`, h.Records))
	}
	if err == nil && h.Idx != nil && bytes.HasSuffix(line, []byte("\r\n")) {
		if end, err := index.Entry(h.Idx, 1); err == nil && end == int64(len(line)-1) {
			return fmt.Sprintf(`an editor added a carriage return to each line; remove them with: %s`, editCommand(`s/\r$//`, h.Records))
		}
	}
	return ""
}

// editCommand returns a command that runs a Perl statement on each line of a file, and keeps the
// file's permissions. No form of sed does that on both Linux and macOS without leaving a copy.
func editCommand(statement, path string) string {
	return "perl -pi -e " + human.ShellQuote(statement) + " " + human.ShellPath(path)
}

// UnsavedHints names the files in dir in which a writer kept records from before an edit.
func UnsavedHints(dir string) (hints []string) {
	names, _ := vfs.OS.List(dir) // fails for a plain file
	for _, name := range names {
		if strings.Contains(name, filename.UnsavedInfix) {
			path := filepath.Join(dir, name)
			hints = append(hints, fmt.Sprintf("%s holds original records from before an edit; run 'jlq repair --from %s %s' to preview restoring them",
				path, human.ShellPath(path), human.ShellPath(dir)))
		}
	}
	return hints
}

// Format returns a [*foreign.Error] if path is a regular file that use refuses. Any other
// path passes, because opening it as a log gives a better error.
func Format(path string, use foreign.Use) error {
	if info, err := vfs.OS.Stat(path); err != nil || !info.Mode.IsRegular() {
		return nil
	}
	return foreign.Check(context.Background(), vfs.OS, path, index.Path(path), use)
}
