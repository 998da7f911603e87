package browse

import (
	"bytes"
	"slices"
	"strings"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
)

// This file shows records that have no level or message.

// eachLeaf calls visit for the fields that a table can show. It flattens the outer objects, and omits null.
func eachLeaf(record []byte, visit func(path string, value []byte)) {
	const maxDepth = 3
	if record[0] != '{' {
		return
	}
	walkFields("", record, maxDepth, func(path string, value []byte) bool {
		flatten := value[0] == '{' && !jsonl.IsBlank(inside(value)) && strings.Count(path, ".") < maxDepth
		if !flatten && value[0] != 'n' {
			visit(path, value)
		}
		return flatten
	})
}

// usefulFields returns the fields that many records have, in their order. Names and titles follow
// the first field, and fields that never vary come last.
func usefulFields(records [][]byte) []string {
	const maxColumns = 30
	var paths []string
	counts, first, varies := map[string]int{}, map[string][]byte{}, map[string]bool{}
	for _, record := range records {
		eachLeaf(record, func(path string, value []byte) {
			counts[path]++
			if counts[path] == 1 {
				first[path], paths = value, append(paths, path)
			}
			varies[path] = varies[path] || !bytes.Equal(value, first[path])
		})
	}
	var leading, others, constant []string
	for _, path := range paths {
		switch key := strings.ToLower(path); {
		case 4*counts[path] < len(records):
		case !varies[path]:
			constant = append(constant, path)
		case leading == nil, strings.HasSuffix(key, "name"), strings.HasSuffix(key, "title"):
			leading = append(leading, path)
		default:
			others = append(others, path)
		}
	}
	useful := slices.Concat(leading, others, constant)
	return useful[:min(len(useful), maxColumns)]
}

// cellOf returns a value on one line.
func cellOf(value []byte) Span {
	if value[0] == '"' {
		return plain(strings.Join(strings.Fields(unquote(value)), " "))
	}
	return styled(recordfmt.Readable(string(value)), styleOf(value))
}

// otherFields returns the non-null fields of a record that have no column.
func (f *rowFormat) otherFields(record []byte) (line Line) {
	eachLeaf(record, func(path string, value []byte) {
		if !slices.ContainsFunc(f.columns, func(c column) bool { return c.shows(path) }) {
			cell := cellOf(value)
			text := recordfmt.Readable(string(value))
			if value[0] == '"' && (text == `""` || strings.ContainsAny(text, ` \`)) { // the filter needs these quotes
				cell = plain(text)
			}
			line = append(line, spaces(columnGap), styled(recordfmt.Readable(path[1:])+"=", keyword), cell)
		}
	})
	return line
}

// fieldLines returns a record as a wrapped table shows it, with a line for each field.
func fieldLines(record []byte) (lines []Line) {
	eachLeaf(record, func(path string, value []byte) {
		text := []Line{{cellOf(value)}}
		if value[0] == '"' {
			text = textLines(unquote(value), Style{})
		}
		lead := styled(recordfmt.Readable(path[1:])+": ", keyword)
		for _, line := range text {
			lines = append(lines, append(Line{lead}, line...))
			lead = spaces(2)
		}
	})
	return lines
}
