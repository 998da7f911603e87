package jq

import (
	"bytes"

	"example.com/jlq/internal/record/jsonl"
)

// scanned is a validated record and the positions of its members.
type scanned struct {
	line      []byte
	record    []byte // line without the white space around it
	structure jsonl.Structure

	listed []member // the top-level members; filled on first use
	// plain is set if the record has no backslash. It stays false until the field listed is filled.
	plain      bool
	escapedKey bool // a key in listed has an escape in the record
}

// scan validates line and makes it the current record. It returns the error of [jsonl.CheckStrict].
func (s *scanned) scan(line []byte) error {
	s.line, s.listed, s.plain, s.escapedKey = jsonl.SkipBOM(line), s.listed[:0], false, false
	if err := s.structure.Check(s.line); err != nil {
		return err
	}
	s.record, _ = jsonl.Field(s.line) // a valid line has a value
	return nil
}

// isRecord reports whether the value v is the record itself.
func (s *scanned) isRecord(v []byte) bool { return &v[0] == &s.record[0] }

// members returns the members of the record, or none if it is not an object.
func (s *scanned) members() []member {
	if len(s.listed) > 0 {
		return s.listed
	}
	s.plain = s.structure.Plain(s.line)
	if s.structure.Len() == 0 {
		jsonl.Members(s.record, s.list)
	}
	for i := range s.structure.Len() {
		s.list(s.structure.Key(s.line, i), s.structure.Raw(s.line, i))
	}
	return s.listed
}

func (s *scanned) list(spelling, value []byte) {
	key := s.key(spelling)
	s.listed = append(s.listed, member{key: key, value: value})
	s.escapedKey = s.escapedKey || len(key) != len(spelling)
}

// key returns the characters of a key in the record.
func (s *scanned) key(spelling []byte) string {
	if s.plain || bytes.IndexByte(spelling, '\\') < 0 {
		return view(spelling)
	}
	return view(jsonl.AppendUnescaped(nil, spelling))
}

// lookUp returns the value of key in object, or nil. object may be the record or any other object.
// The last duplicate wins.
func (s *scanned) lookUp(object []byte, key string) []byte {
	if !s.isRecord(object) {
		v, _ := jsonl.Field(object, key)
		return v
	}
	if s.structure.Len() > 0 {
		return s.structure.Member(s.line, key)
	}
	if i := lastMember(s.members(), key); i >= 0 {
		return s.listed[i].value
	}
	return nil
}
