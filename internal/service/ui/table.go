package ui

import (
	"strings"
	"unicode/utf8"
)

// Table lays out rows in columns that are two spaces apart.
type Table struct {
	align string
	rows  [][]string
}

// NewTable returns a table with one column per letter of align: l aligns the
// column left and r aligns it right.
func NewTable(align string) *Table { return &Table{align: align} }

// Add appends a row, which must not have more cells than the table has columns.
func (t *Table) Add(cells ...string) { t.rows = append(t.rows, cells) }

// Note appends a line that does not affect the column widths.
func (t *Table) Note(text string) { t.Add(text) }

// Len returns the number of rows and notes.
func (t *Table) Len() int { return len(t.rows) }

// Text returns the table with indent before each line.
func (t *Table) Text(indent string) string {
	widths := make([]int, len(t.align))
	for _, row := range t.rows {
		if len(row) == 1 {
			continue
		}
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var b strings.Builder
	for _, row := range t.rows {
		line := indent
		if len(row) == 1 {
			b.WriteString(line + row[0] + "\n")
			continue
		}
		for i, cell := range row {
			space := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell))
			if t.align[i] == 'r' {
				line += space + cell + "  "
			} else {
				line += cell + space + "  "
			}
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}
