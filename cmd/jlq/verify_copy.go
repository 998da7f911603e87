package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

// examineAndHint reads a plain file that has invalid lines again, because their text decides how to copy it.
func (c *verifyCommand) examineAndHint(ctx context.Context, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close() // it was only read
	detected, err := frame.Detect(file, math.MaxInt64)
	if err != nil {
		return err
	}
	s, err := query.FromReader(path, file, &query.Options{MaxRecordBytes: int(c.max), Framing: query.Framing(frame.Lines)})
	if err != nil {
		return err
	}
	defer s.Close() // it was only read
	info, err := file.Stat()
	if err != nil {
		return err
	}
	bar := c.ui.Progress("examine " + path)
	// The first reading has reported every warning and problem.
	clean, err := c.checkLines(ctx, s, func(*notice.Notice) {}, func(rec *query.Record, _ error) error {
		if rec != nil && rec.ID.Offset%1024 == 0 {
			bar.Set(rec.Position, info.Size())
		}
		return nil
	})
	bar.Finish()
	if err == nil {
		c.hintCleanCopy(path, frame.Format{Kind: frame.Lines, Maybe: detected.Maybe}, clean)
	}
	return err
}

// hintCleanCopy prints the command that copies the whole records of a file or pipe that was read as f, and what the copy lacks.
func (c *verifyCommand) hintCleanCopy(path string, f frame.Format, clean *integrity.CleanCopy) {
	input, dropped := frame.Kind(c.options().Framing), clean.Damaged
	switch {
	case f.Kind != frame.Lines: // The invalid records were already decoded, and cat decodes them in the same way.
		dropped = clean.Stretches
	case !clean.Arrays && (clean.Array == 1 || clean.Large && f.Maybe == frame.Array):
		input = frame.Array
	case clean.Values:
		input = frame.Values
	}
	command := "jlq cat --where true --on-bad skip" + textIf(input != frame.Auto, " --input "+string(input))
	if clean.Large {
		command += " --max-record " + human.Size(maxSize)
	} else if c.max != 0 {
		command += " --max-record " + c.max.String()
	}
	command += textIf(clean.Marks || os.Getenv("JLQ_FORMAT") != "", " --format json")
	name := filepath.Base(path)
	if c.isStdin(path) || c.openPipe(path) != nil {
		command, name = "pipe the input to: "+command, "input.jsonl"
	} else {
		command = "run: " + command + " " + human.ShellPath(path)
	}
	compacts := clean.Marks || input == frame.Values || input == frame.Array
	c.hint("to copy the valid records as " + textIf(compacts, "compact ") + "JSON lines, " + command + " > " + human.ShellPath(c.cleanCopyName(name)))

	byValues := input == frame.Values || input == frame.Array || f.Kind == frame.Values || f.Kind == frame.Array
	if dropped > 0 {
		text := "the copy drops invalid text" + textIf(!byValues, ", with any object inside it,") + " in " + ui.Count(dropped, "place")
		text += textIf(!f.Kind.Renumbers() && clean.FirstLine > 0, fmt.Sprintf(", starting on line %d", clean.FirstLine))
		text += textIf(clean.Input != "", "; --input "+clean.Input+" may read some of it")
		c.hint(text)
	}
	if clean.Large {
		c.hint("the copy drops a long record if it is invalid or exceeds " + human.Size(maxSize) + ", and cat then reports it")
	}
	if byValues && (dropped > 0 || clean.Large) || clean.Inner {
		c.hint("check the copy there, because a value inside invalid text can be mistaken for a record" + textIf(byValues, ", and a record beside it can be lost"))
	}
	if input == frame.Values && clean.Array > 1 && !clean.Arrays {
		c.hint(fmt.Sprintf("the copy does not split the array on line %d into records", clean.Array))
	}
}

// cleanCopyName returns the name for a copy of a file. No file has that name, and no earlier hint has proposed it.
func (c *verifyCommand) cleanCopyName(name string) string {
	name = compress.PlainName(name)
	target := "clean-" + name
	for n := 2; exists(target) || slices.Contains(c.cleanCopies, target); n++ {
		target = fmt.Sprintf("clean%d-%s", n, name)
	}
	c.cleanCopies = append(c.cleanCopies, target)
	return target
}
