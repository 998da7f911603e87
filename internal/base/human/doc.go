// Package human parses and formats what people type and read: sizes, durations, shell
// words and spelling suggestions.
package human
