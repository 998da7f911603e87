// Package human parses and formats what people type and read: sizes, durations, shell
// words, spelling suggestions and the parts of messages.
package human
