package jq

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
)

// uses is the result of a static analysis of a program.
type uses struct {
	variables []string   // the predefined variables, such as $offset, that the program uses
	shapes    [][]string // for each object literal in the program, its constant keys
	names     []string   // the object keys that the program names, in source order
	logs      bool       // the program calls debug or stderr
	patterns  bool       // the program builds regular expressions at run time

	called  map[string]bool // the functions and variables that the program refers to, including its own
	defined map[string]bool // the functions and variables that it defines
	formats []string
	imports string // the keyword that loads a module, if any
}

func usesOf(query *gojq.Query) uses {
	u := uses{called: map[string]bool{}, defined: map[string]bool{}}
	visit(reflect.ValueOf(query), u.add)
	u.names = unique(u.names)
	for _, name := range variables {
		if u.called[name] && !u.defined[name] {
			u.variables = append(u.variables, name)
		}
	}
	u.logs = u.called["debug"] || u.called["stderr"]
	return u
}

// usesAny reports whether q refers to one of the named variables.
func usesAny(q *gojq.Query, names ...string) bool {
	called := usesOf(q).called
	return slices.ContainsFunc(names, func(name string) bool { return called[name] })
}

func (u *uses) add(node any) {
	switch n := node.(type) {
	case *gojq.Import:
		u.imports = "import"
		if n.IncludePath != "" {
			u.imports = "include"
		}
	case *gojq.FuncDef:
		u.defined[n.Name] = true
		for _, arg := range n.Args {
			u.defined[arg] = true
		}
	case *gojq.Pattern:
		u.defined[n.Name] = true
	case *gojq.Index:
		if name := cmp.Or(n.Name, plainString(n.Str)); name != "" {
			u.names = append(u.names, name)
		}
	case *gojq.Object:
		var shape []string
		for _, kv := range n.KeyVals {
			if strings.HasPrefix(kv.Key, "$") { // as in {$id}
				u.called[kv.Key] = true
			}
			if name := cmp.Or(kv.Key, plainString(kv.KeyString)); kv.KeyQuery == nil && name != "" {
				shape = append(shape, strings.TrimPrefix(name, "$"))
			}
		}
		if shape = unique(shape); len(shape) > 0 {
			u.shapes = append(u.shapes, shape)
			u.names = append(u.names, shape...)
		}
	case *gojq.Term:
		if n.Format != "" {
			u.formats = append(u.formats, n.Format)
		}
	case *gojq.String:
		if n.Format != "" {
			u.formats = append(u.formats, n.Format)
		}
	case *gojq.Func:
		u.called[n.Name] = true
		u.patterns = u.patterns || computesPattern(n)
	}
}

// plainString returns the value of s, or "" if s is nil or has interpolations. A format such as @sh
// does not change the value, because it applies only to interpolations.
func plainString(s *gojq.String) string {
	if s == nil || s.Queries != nil {
		return ""
	}
	return s.Str
}

// computesPattern reports whether f compiles a regular expression whose text or flags are not
// constant. gojq caches those for the lifetime of the code.
func computesPattern(f *gojq.Func) bool {
	for i, arg := range f.Args {
		switch f.Name {
		case "test", "match", "_match", "capture", "scan", "split", "splits", "_splits", "sub", "gsub":
			if replacement := i == 1 && strings.HasSuffix(f.Name, "sub"); !replacement && !isStringLiteral(arg) {
				return true
			}
		}
	}
	return false
}

// isStringLiteral reports whether q is a string without interpolations.
func isStringLiteral(q *gojq.Query) bool {
	return q.Term != nil && q.Term.Type == gojq.TermTypeString && q.Term.Str.Queries == nil && len(q.Term.SuffixList) == 0
}

func unique(names []string) (once []string) {
	seen := map[string]bool{}
	for _, name := range names {
		if !seen[name] {
			seen[name] = true
			once = append(once, name)
		}
	}
	return once
}

// unsupported lists the jq features that programs cannot use, with the reasons.
var unsupported = []struct{ name, reason string }{
	{"env", "environment variables are not available"},
	{"$ENV", "environment variables are not available"},
	{"input", "a program can read only the current record"},
	{"inputs", "a program can read only the current record"},
	{"input_filename", "the file name is not available; use $id or $offset to identify the record"},
	{"input_line_number", "the line number is not available; use $offset"},
	{"get_search_list", "modules are not supported"},
}

// refused returns an [*Error] if the program uses an unsupported feature.
func (u *uses) refused(text string) error {
	if u.imports != "" {
		return &Error{Text: text, Position: wordAt(text, u.imports), Reason: u.imports + ": modules are not supported"}
	}
	for _, format := range u.formats {
		// gojq detects an unknown format only at run time.
		query, err := gojq.Parse(`"" | try ` + format + ` catch .`)
		if err != nil {
			return compileError(text, err)
		}
		if v, _ := query.Run(nil).Next(); v == "format not defined: "+format {
			return compileError(text, errors.New("format not defined: "+format))
		}
	}
	for _, w := range unsupported {
		if u.called[w.name] && !u.defined[w.name] {
			return &Error{Text: text, Position: wordAt(text, w.name), Reason: w.name + ": " + w.reason}
		}
	}
	return nil
}

// wordAt returns the first position of name outside strings and comments. It falls back
// to the first position inside one, and then to 0.
func wordAt(text, name string) int {
	if name == "" {
		return 0
	}
	first := -1
	for at := 0; at < len(text); at++ {
		i := strings.Index(text[at:], name)
		if i < 0 {
			break
		}
		at += i
		// After . the word is a field, and after $ a variable.
		if at > 0 && (inWord(text, at-1) || strings.IndexByte(".$", text[at-1]) >= 0) || inWord(text, at+len(name)) {
			continue
		}
		if !quoted(text[:at]) {
			return at
		}
		if first < 0 {
			first = at
		}
	}
	return max(first, 0)
}

// inWord reports whether text[i] is an identifier character.
func inWord(text string, i int) bool {
	if i < 0 || i >= len(text) {
		return false
	}
	c := text[i]
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// quoted reports whether text ends inside a string or a comment.
func quoted(text string) bool {
	in := byte(0)
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case in == '"' && c == '\\':
			i++
		case in == 0 && (c == '"' || c == '#'):
			in = c
		case in == '"' && c == '"' || in == '#' && c == '\n':
			in = 0
		}
	}
	return in != 0
}
