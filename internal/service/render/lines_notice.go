package render

import (
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/query"
)

// Shown lists the parts of a location that a command prints besides the line number.
type Shown struct {
	File   bool
	Column bool // the column is that of a match, rather than always 1
}

// Notice explains why the locations that [Lines.Find] has returned for an input may not lead an
// editor to the records. It returns nil if they do, or if there were none. log is the name that the
// user gave, and format finds how the input is stored.
func (l Lines) Notice(in query.Input, log string, format func() (frame.Format, error), shown Shown) *notice.Notice {
	f := l[logKey{in.Source, in.ID.Partition}]
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.used {
		return nil
	}
	remedy := "to open a record, use 'jlq view " + human.ShellPath(log) + " OFFSET'"
	if in.Log == nil {
		remedy = "for an editor, save the output of 'jlq cat' and search that file"
	}
	stored, err := format()
	code, why := notice.LocationInexact, ""
	switch {
	case err != nil:
		why = "cannot check the line numbers: " + err.Error()
	case f.lost:
		why = "line 0 stands for a record whose segment was removed"
	case stored.Kind.Renumbers():
		why = "line numbers count records, not lines, because the input is " + frame.Format{Kind: stored.Kind}.String()
	case shown.Column && (stored.Kind == frame.Prefixed || stored.Kind == frame.Python):
		why = "columns refer to the decoded records, because the input is " + frame.Format{Kind: stored.Kind}.String()
	case !shown.File:
		return nil
	case in.Log == nil:
		code, why = notice.LocationIndirect, "an editor cannot open this input"
	case f.log == nil:
		code, why = notice.LocationIndirect, "the log has no local files, and each line number is the offset plus 1"
	case f.anyCompressed:
		code, why = notice.LocationIndirect, "an editor must decompress the .zst files, and must not save them"
	case !stored.ReadableAsIs():
		code, why = notice.LocationIndirect, "an editor must decode the file to find the lines, because it is "+stored.String()
	default:
		return nil
	}
	return notice.Newf(code, log, "%s; %s", why, remedy)
}
