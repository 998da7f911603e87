package jq

import (
	"bytes"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/jsonl"
)

// pathOf returns the keys of a program that is only a path, such as .user.id. It
// returns nil for any other program.
func pathOf(q *gojq.Query) (path []string) {
	t := q.Term
	if t == nil || len(q.FuncDefs) > 0 || len(q.Imports) > 0 || t.Type != gojq.TermTypeIndex || t.Index.Name == "" {
		return nil
	}
	path = append(path, t.Index.Name)
	for _, s := range t.SuffixList {
		if s.Index == nil || s.Index.Name == "" {
			return nil
		}
		path = append(path, s.Index.Name)
	}
	return path
}

// field evaluates a path-only program on a validated line. It returns false if the path
// does not exist, which leaves that case to gojq.
func (r *Runner) field(line []byte) bool {
	raw, ok := jsonl.Field(line, r.program.path...)
	if !ok {
		return false
	}
	r.result = r.result[:0]
	switch {
	case raw[0] == '{' || raw[0] == '[':
		var err error
		r.result, err = jsonl.Compact(r.result, raw)
		return err == nil
	case raw[0] == '"' && r.Raw:
		if raw = raw[1 : len(raw)-1]; bytes.IndexByte(raw, '\\') >= 0 {
			r.result = jsonl.AppendUnescaped(r.result, raw)
			return true
		}
	}
	r.result = append(r.result, raw...)
	return true
}
