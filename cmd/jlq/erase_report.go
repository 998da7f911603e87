package main

import (
	"fmt"
	"strings"

	"example.com/jlq/audit"
	"example.com/jlq/erase"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ui"
)

// unreachedText explains each kind of [erase.Unreached], given its name and the log.
var unreachedText = map[string]string{
	erase.KindUnknownFile:    "%[1]s is not a file of the log, and may keep the old content; check it before you delete it",
	erase.KindTrimmedSegment: "%[1]s is a trimmed segment, and may keep the old content; check it, or delete it",
	erase.KindTrimmedRecords: "the records that %[1]s has trimmed; if a backup still has them, run 'jlq erase' on the backup too",
	erase.KindQuarantine:     "%[1]s is a quarantine file that may keep the old content, for example in an edited line; check it, or delete it if you do not need it",
	erase.KindUnindexedLines: "%[1]s has lines after the end of its index, which only --execute searches",
	erase.KindDeadLetters:    "some dead letters in %[1]s cannot be tested or masked, or no longer agree with their offsets; check them with 'jlq dead list %[2]s', and try another form of selection",
	erase.KindReason:         "%[1]s keeps the text in the reason of an earlier erasure, which jlq cannot change",
	erase.KindGroup:          "%[1]s keeps the text in the name of a consumer group; run 'jlq group delete' for that group, and erase again",
	erase.KindMirror:         "the mirror with the consumer group %[1]s keeps the old content; for a directory, run 'jlq mirror --erasures %[2]s COPY'",
}

// trimmedAuditText replaces the text for [erase.KindTrimmedRecords] in an audit log. Erasing in its backup signs an event
// that the log lacks, which forks the two.
const trimmedAuditText = "the records that %[1]s has trimmed; if a backup still has them, mirror to a new destination, " +
	"and then delete the old backup or run 'jlq erase --fail-on-warning=false' on it; that signs it, so mirror can no longer update it; " +
	"either way, remove its group mirror-ID with 'jlq group delete'"

// print prints what is erased on stdout, and what is left on stderr.
func (c *eraseCommand) print(path string, r erase.Report) error {
	var text strings.Builder
	for _, p := range r.Partitions {
		c.describe(&text, p)
	}
	var err error
	if c.json {
		err = c.out.WriteJSON(struct {
			Log      string `json:"log"`
			Executed bool   `json:"executed"`
			erase.Report
		}{path, c.opts.Execute, r})
	} else {
		err = c.out.WriteText(text.String())
	}
	if err == nil {
		err = c.out.Flush()
	}

	for _, p := range r.Partitions {
		if len(p.Remaining) > 0 {
			c.report("%s: not erased yet: %s", p.Path, recordsAt(p.Remaining))
		}
		if len(p.Untested) > 0 {
			c.report("%s: --where cannot test lines that are not JSON: %s", p.Path, recordsAt(p.Untested))
			c.hint("check them with 'jlq get', and erase them by offset or with --text")
		}
		if len(p.Unmasked) > 0 {
			c.report("%s: the text cannot be masked outside a JSON string: %s", p.Path, recordsAt(p.Unmasked))
			which := "the whole records"
			if len(p.Unmasked) > shownSpans {
				which = "the first of those records"
			}
			c.hint(fmt.Sprintf("to erase %s, run 'jlq erase --execute %s %s'", which, human.ShellPath(p.Path), offsetArguments(p.Unmasked)))
		}
	}
	for _, u := range r.Unreached {
		text := unreachedText[u.Kind]
		if u.Kind == erase.KindTrimmedRecords {
			// A dry run needs no key, so the key does not tell. If in doubt, give the more careful advice.
			if signed, err := audit.Enabled(path); signed || err != nil {
				text = trimmedAuditText
			}
		}
		c.report("%s: not reached: %s", path, fmt.Sprintf(text, u.Name, human.ShellPath(path)))
	}
	return err
}

// describe writes a line for each kind of change in a partition.
func (c *eraseCommand) describe(text *strings.Builder, p erase.Partition) {
	line := func(planned, done, object string) {
		if !c.opts.Execute {
			done = "would " + planned
		}
		fmt.Fprintf(text, "%s: %s %s\n", p.Path, done, object)
	}
	if p.Resumed {
		line("finish", "finished", "an interrupted erasure")
	}
	if len(p.Erased) > 0 {
		line("erase", "erased", recordsAt(p.Erased))
	}
	if len(p.Masked) > 0 {
		line("mask", "masked", ui.Count(p.Occurrences, "occurrence")+" in "+recordsAt(p.Masked))
	}
	if p.Already > 0 {
		fmt.Fprintf(text, "%s: %s already erased\n", p.Path, ui.Records(p.Already))
	}
	if p.DeadLetters > 0 {
		line("erase", "erased", "the copies in "+ui.Count(p.DeadLetters, "dead letter"))
	}
	for _, file := range p.Scrubbed {
		line("overwrite", "overwrote", "the copies in "+file)
	}
	for _, file := range p.Removed {
		line("remove", "removed", file+", which cannot be edited")
	}
}

// shownSpans is how many runs of offsets a message lists.
const shownSpans = 20

// recordsAt counts and lists offsets.
func recordsAt(o erase.Offsets) string {
	noun, more := "offsets", ""
	if o.Count() == 1 {
		noun = "offset"
	} else if len(o) > shownSpans {
		more = " …; --json lists all"
	}
	return fmt.Sprintf("%s (%s %s%s)", ui.Records(o.Count()), noun, offsetArguments(o), more)
}

// offsetArguments formats the first offsets of o as arguments of a command.
func offsetArguments(o erase.Offsets) string {
	var words []string
	for _, s := range o[:min(len(o), shownSpans)] {
		switch s.To - s.From {
		case 1:
			words = append(words, fmt.Sprint(s.From))
		case 2:
			words = append(words, fmt.Sprint(s.From, s.From+1))
		default:
			words = append(words, fmt.Sprintf("%d:%d", s.From, s.To))
		}
	}
	return strings.Join(words, " ")
}
