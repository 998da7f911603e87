package main

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/format"
	"example.com/jlq/internal/ui"
	"example.com/jlq/topic"
)

const vimgrepHelp = `--vimgrep prints FILE:LINE:COLUMN:TEXT for an editor's list of matches. FILE is the plain
file or the segment that holds the record. --fields and --jq shorten TEXT. In vim:
`

var errVimgrepContext = &usageError{errors.New("--vimgrep prints matching records only"), "remove -A, -B and -C"}

// locationFlags put the file and line of a record before its text.
type locationFlags struct {
	vimgrep    bool
	lineNumber bool // grep -n
}

func (f *locationFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.vimgrep, "vimgrep", false, "print FILE:LINE:COLUMN:TEXT, for the quickfix list of an editor")
}

func (f *locationFlags) given() bool { return f.vimgrep || f.lineNumber }

// apply rejects flags that conflict with locations and makes the printer print them.
func (f *locationFlags) apply(v *view) error {
	switch {
	case !f.given():
		return nil
	case v.context.given():
		return errVimgrepContext
	case v.format.format == "csv", v.format.format == "tsv":
		return &usageError{errors.New("line numbers cannot be printed in a csv or tsv table"), "remove --format, or use --offsets instead"}
	}
	v.printer.prefix = func(rec topic.Record) []byte {
		file, line := v.locate(rec)
		prefix := []byte(file)
		if v.out.Terminal {
			prefix = format.AppendVisible(nil, prefix)
		}
		return append(strconv.AppendUint(append(prefix, ':'), line, 10), ":1:"...)
	}
	return nil
}

// locate returns the file and line of a record that the view has read.
func (v *view) locate(rec topic.Record) (file string, line uint64) {
	return v.lines[rec.ID.Partition].find(rec.Offset)
}

// writePrefixed prints every line of text after prefix.
func writePrefixed(out *ui.Output, prefix, text []byte) error {
	for line := range bytes.Lines(text) {
		if err := out.WriteLine(append(prefix, record(line)...), "\n"); err != nil {
			return err
		}
	}
	return nil
}
