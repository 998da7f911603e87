// Package recordfmt renders records in an output format:
//
//	raw       the stored bytes
//	json      one compact value per line
//	pretty    indented JSON
//	log       time, level, message, and the other fields as key=value
//	brief     a summary: the time, a few short values, and the start of the main text
//	csv, tsv  a header, then one row per record
//	%o %v\n   a template, in which each % token expands to a part of the record
//
// A [Layout] is a format with its options: the fields, the prefix of each record,
// colors, and escaping of terminal control characters. It reuses its buffers, so
// only a summary allocates per record. A [Summarizer] makes summaries for other displays.
//
// # Tables
//
// The columns are the requested fields, or else the keys of the records, in the
// order of their appearance; see [Layout.GrowColumns].
// Strings are unescaped, numbers are copied unchanged, and arrays and objects
// become compact JSON. A null or missing field is an empty cell. csv quotes
// values as RFC 4180 requires, and quotes the empty string to distinguish it from
// null. Lines end in LF. tsv writes tab, newline, carriage return and backslash
// as \t, \n, \r and \\.
//
// Unless [Options.RawCells] is set, a string or header that a spreadsheet could
// run as a formula gets a leading apostrophe, and a tsv cell that starts with a
// double quote is quoted as in csv.
package recordfmt
