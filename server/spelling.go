// Messages are respelled on their way out, because the library needs the real path of a log to derive its topic and its
// groups. A file system that maps display names to real paths would save no code, and any call that omitted it would
// bypass the fence against symbolic links.

package server

import (
	"cmp"
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/jsonl"
)

// spellings converts the paths by which a server opens its logs back to those that the operator gave. The former are
// absolute, so they would show clients the directories above a root. Every path and message of the library passes
// through it on its way to a client. Records, and values from them, must not.
//
// The longest path comes first, because one root can lie within another.
type spellings []spelling

// spelling is an absolute path, and how responses spell it.
type spelling struct{ used, given string }

// add makes responses spell the absolute path used, and all paths beneath it, as given.
func (s *spellings) add(used, given string) {
	given = filepath.Clean(given)
	if filepath.Dir(used) == used { // Nothing lies above it, and it would match the start of every route.
		return
	}
	inShell := strings.NewReplacer("'", `'\''`) // Advice has commands with quoted paths.
	*s = append(*s, spelling{used, given}, spelling{filepath.Clean(used), given}, spelling{inShell.Replace(used), inShell.Replace(given)})
	if filepath.IsAbs(given) { // It must stay as it is, even if it lies within another root.
		*s = append(*s, spelling{given, given})
	}
	slices.SortStableFunc(*s, func(a, b spelling) int { return cmp.Compare(len(b.used), len(a.used)) })
}

// addRoot is like [spellings.add] for the path of a root. The advice for damaged dead letters names the log that owns
// them, so addRoot also adds that log if the root is OWNER/dead, OWNER/dead/GROUP or OWNER/dead/GROUP/PARTITION.
func (s *spellings) addRoot(used, given string) {
	s.add(used, given)
	dir, way := filepath.Clean(used), given
	for range 3 {
		holdsDead := filepath.Base(dir) == filename.Dead
		dir, way = filepath.Dir(dir), filepath.Join(way, "..")
		switch {
		case holdsDead && sameFile(dir, way):
			s.add(dir, way)
		case holdsDead: // The operator gave a link, and no path to the owner. A repair accepts the link too.
			s.add(dir, given)
		}
	}
}

// apply respells the paths in text, which is a path or a message.
func (s spellings) apply(text string) string {
	var result strings.Builder
	copied := 0
	for i := 0; i < len(text); i++ {
		n := slices.IndexFunc(s, func(p spelling) bool { return hasPathAt(text, i, p.used) })
		if n < 0 {
			continue
		}
		result.WriteString(text[copied:i])
		copied = i + len(s[n].used)
		if s[n].given == "." && strings.HasPrefix(text[copied:], string(filepath.Separator)) {
			copied++ // The path of a log in "." has no "./".
		} else {
			result.WriteString(s[n].given)
		}
		i = copied - 1
	}
	return result.String() + text[copied:]
}

// hasPathAt reports whether path, or a path beneath it, starts at byte i of text.
func hasPathAt(text string, i int, path string) bool {
	rest, ok := strings.CutPrefix(text[i:], path)
	if !ok {
		return false
	}
	inName := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("._-", r) }
	before, _ := utf8.DecodeLastRuneInString(text[:i])
	after, _ := utf8.DecodeRuneInString(rest)
	return !inName(before) && !inName(after)
}

// wrap returns an error that matches err, and has its message respelled. It returns nil if err is nil.
func (s spellings) wrap(err error) error {
	if err == nil {
		return nil
	}
	return &refusal{err, s.apply(err.Error())}
}

// explain is [classify] for an error that is sent to a client.
func (s spellings) explain(err error) *apiError {
	e := *classify(err) // Requests share some errors.
	e.Message = s.apply(e.Message)
	return &e
}

// jsonString matches each string of a JSON text.
var jsonString = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"(?:[^"\\]|\\.)*"`) })

// replyReport is like [call.reply] for a report of the library, which can have paths at any depth. It respells every
// string, so v must hold nothing from a record.
func (c *call) replyReport(v any) error {
	encoded, err := encodeJSON(v)
	if err != nil {
		return err
	}
	var respelled json.RawMessage
	copied := 0
	for _, at := range jsonString().FindAllIndex(encoded, -1) {
		var text string
		if err := json.Unmarshal(encoded[at[0]:at[1]], &text); err != nil {
			return err
		}
		if given := c.server.catalog.paths.apply(text); given != text {
			respelled = jsonl.AppendQuoted(append(respelled, encoded[copied:at[0]]...), given)
			copied = at[1]
		}
	}
	return c.reply(append(respelled, encoded[copied:]...))
}
