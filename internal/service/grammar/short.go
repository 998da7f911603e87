package grammar

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/query"
)

// Short is a filter in the short form, such as: service=payments timeout && .ms > 100.
// A record must have all pairs and words, and match the expression.
type Short struct {
	Pairs []Pair
	Words []string
	Expr  string // the end of the text; may be empty

	// Doubt describes the first term that is probably part of a mistyped expression, such as status>=500. It is nil
	// if there is none.
	Doubt *filter.Error

	// Remark describes the first word that other tools read as an operator or a pair, such as NOT or level:error.
	// That word is searched for like any other. Remark is "" if there is none.
	Remark string

	firstWord int // the position of Words[0] in the text
}

// maxTerms limits the pairs and words of a filter. Each word is a search of its own, and a pair is up to 32 conditions.
const maxTerms = 128

var tooManyTerms = fmt.Sprintf("more than %d pairs and words; put a long text in double quotes", maxTerms)

const spaces = " \t\r\n"

var operators = []string{"==", "=", "!=", "<", "<=", ">", ">=", "=~", "&&", "||"}

// ParseShort parses "TERMS", "EXPR" or "TERMS && EXPR". A term is a pair, a word, or a phrase in double quotes. The
// expression is not checked. known holds the sorted paths of fields that records have, and may be nil. An error is a
// [*filter.Error], and comes with the terms before it.
func ParseShort(text string, known []string) (s Short, _ error) {
	if err := filter.CheckLength(text); err != nil {
		return s, err
	}
	terms, whole := 0, strings.TrimLeft(text, spaces)
	for rest := whole; rest != ""; rest = strings.TrimLeft(rest, spaces) {
		problem := func(reason string) *filter.Error {
			return &filter.Error{Expr: text, Position: len(text) - len(rest), Reason: reason}
		}
		if !strings.HasPrefix(rest, "&& ") {
			terms++
		}
		if terms > maxTerms {
			return s, problem(tooManyTerms)
		}
		if p, doubt, ok := cutPair(rest, known); ok {
			conflicts := func(earlier Pair) bool { return earlier.Label == p.Label && earlier.Text != p.Text }
			if !strings.Contains(p.Label, "[]") && slices.ContainsFunc(s.Pairs, conflicts) {
				doubt = fmt.Sprintf(`all pairs must match; for one of several values, write an expression such as %s in ["a", "b"]`, p.Paths[0])
			}
			if doubt != "" {
				s.Doubt = cmp.Or(s.Doubt, problem(doubt))
			}
			s.Pairs, rest = append(s.Pairs, p), rest[len(p.Text):]
			continue
		}
		word := firstWord(rest)
		following := strings.TrimLeft(rest[len(word):], spaces)
		pairFollows := false
		if word == "&&" {
			_, _, pairFollows = cutPair(following, known)
		}
		switch {
		case pairFollows && rest != whole:
			rest = following
			continue
		case rest == whole && isExpression(rest):
			s.Expr = rest
			return s, nil
		case word == "&&" && !pairFollows && isExpression(following):
			s.Expr = following
			return s, nil
		case word == "||" && s.Pairs != nil:
			return s, problem(allMustMatch)
		case slices.Contains(operators, word):
			return s, problem("an expression starts with a .field or a function; to search for " + word + ", quote it")
		case word[0] == '"':
			quoted, err := strconv.QuotedPrefix(rest)
			if err == nil {
				word, err = strconv.Unquote(quoted)
			}
			if err != nil {
				return s, problem("the phrase has no closing quote, or an invalid escape")
			}
			following = rest[len(quoted):]
		default:
			if doubt := s.doubtWord(word, following); doubt != "" {
				s.Doubt = cmp.Or(s.Doubt, problem(doubt))
			}
			s.Remark = cmp.Or(s.Remark, remarkOn(word))
		}
		if s.Words == nil {
			s.firstWord = len(text) - len(rest)
		}
		if word != "" {
			s.Words = append(s.Words, word)
		}
		rest = following
	}
	return s, nil
}

const allMustMatch = `all pairs must match; for "or" and "not", write an expression such as .a == 1 || .b != "x"`

func firstWord(text string) string {
	if end := strings.IndexAny(text, spaces); end >= 0 {
		return text[:end]
	}
	return text
}

// isExpression reports whether text starts as an expression does. A relative file name does not.
func isExpression(text string) bool {
	text = strings.TrimLeft(text, spaces)
	starts := func(prefix string) bool { return strings.HasPrefix(text, prefix) }
	return strings.IndexAny(text, ".(!") == 0 && !starts("./") && !starts("../") || slices.ContainsFunc(filter.Calls(), starts)
}

// comparison matches the start of a condition whose field has no dot, such as status>=500, the rest of one that has a
// space before its operator, and a call such as select(.a).
var comparison = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([\pL_][\pL\pN_.]*)?([=!<>]=|=~|[=<>](-?\d|"|$)|&&|\|\||\(\.)`)
})

// doubtWord says why an unquoted word that comes after the terms of s is probably not a text to search for. Otherwise
// it returns "".
func (s *Short) doubtWord(word, following string) string {
	switch lower := strings.ToLower(word); {
	case lower == "and" && s.Pairs != nil:
		return `all pairs must match, so leave out "and"`
	case lower == "or" && s.Pairs != nil:
		return allMustMatch
	case (lower == "or" || lower == "not") && strings.Contains(firstWord(following), "="):
		return allMustMatch
	case comparison().MatchString(word), word == "in" && strings.HasPrefix(following, "["):
		return "only = makes a pair; write an expression such as .status >= 500, or quote a text to search for"
	case isExpression(word) && (word[0] != '(' || strings.Contains(word, "=")):
		return "put && before an expression, or quote a text to search for"
	}
	return ""
}

// colonPair matches a word such as level:error, but not a URL, a Windows path or an address with several colons.
var colonPair = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[@\pL_][\pL\pN_.-]*:([^:/\\][^:]*|/[^:/]\S*)$`) })

// remarkOn says what to write instead of an unquoted word that is an operator or a pair in other tools. Otherwise it
// returns "". Lowercase words are common in messages, so they get no remark.
func remarkOn(word string) string {
	advice := map[string]string{"NOT": `write !(.msg =~ "a")`, "OR": `write .msg =~ "a|b"`, "AND": "leave it out"}[word]
	if colonPair().MatchString(word) {
		advice = "write KEY=VALUE for a field"
	}
	if advice == "" {
		return ""
	}
	return fmt.Sprintf("%s is searched for as text; %s, or quote the text", word, advice)
}

// String returns a text from which [ParseShort] gives the same terms and an equivalent expression.
func (s Short) String() string {
	var parts []string
	for _, p := range s.Pairs {
		parts = append(parts, p.Text)
	}
	for _, word := range s.Words {
		mayClosePair := s.Pairs != nil && strings.ContainsAny(word, "]}") // as in x=[ ]
		if mayClosePair || strings.ContainsAny(word, spaces+`"=`) || isExpression(word) || slices.Contains(operators, word) || s.doubtWord(word, "")+remarkOn(word) != "" {
			word = strconv.Quote(word)
		}
		parts = append(parts, word)
	}
	if s.Expr != "" && parts != nil {
		parts = append(parts, "&&")
	}
	if isExpression(s.Expr) {
		parts = append(parts, s.Expr)
	} else if s.Expr != "" { // such as 5 < .a
		parts = append(parts, "("+s.Expr+")")
	}
	return strings.Join(parts, " ")
}

// Condition returns one expression for Expr and the pairs, or "" if there are neither.
func (s Short) Condition() string {
	expr := s.Expr
	if s.Pairs == nil {
		return expr
	}
	var conditions []string
	for _, p := range s.Pairs {
		conditions = append(conditions, p.Condition())
	}
	return Conjoin(expr, strings.Join(conditions, " && "))
}

// Conjoin adds a condition to an expression, which may be empty.
func Conjoin(expr, condition string) string {
	notLetter := func(r rune) bool { return !unicode.IsLetter(r) }
	switch {
	case expr == "":
		return condition
	case strings.Contains(expr, "||") || slices.Contains(strings.FieldsFunc(expr, notLetter), "or"):
		expr = "(" + expr + ")"
	}
	return expr + " && " + condition
}

// AddWords restricts q to the records that have all words of s, in any case.
func (s Short) AddWords(q *query.Query) error {
	for _, word := range s.Words {
		grep, err := CompileShown([]string{word}, query.GrepOptions{Fixed: true, IgnoreCase: true})
		if err != nil {
			return err
		}
		private.Of(q).AddGrep(grep)
	}
	return nil
}

// CompileShown compiles patterns that match the text of a stored record as a viewer shows it, without color codes.
func CompileShown(patterns []string, opts query.GrepOptions) (*query.Grep, error) {
	g, err := query.CompileGrep(patterns, &opts)
	if err != nil {
		return nil, err
	}
	return private.Of(g).WithoutColors(), nil
}

// Pair is a term such as http.status=200, which is typed as the log format shows a field. That format does not show
// whether a dot is part of a key, or whether 200 is a string. A pair therefore stands for several paths and values.
type Pair struct {
	Text   string   // as typed
	Label  string   // the keys of the field, joined by dots
	Paths  []string // in filter syntax
	Values []string // as JSON
}

// Label returns the name that the log format gives to a valid path: .a."b.c" is a.b.c.
func Label(path string) string {
	var label []byte
	for text, i := []byte(path), 1; i < len(text); i++ {
		if text[i] == '"' {
			end := jsonl.SkipString(text, i)
			label = jsonl.AppendUnescaped(label, text[i+1:end-1])
			i = end - 1
		} else {
			label = append(label, text[i])
		}
	}
	return string(label)
}

// dottedKeys matches the keys of a pair that need no quotes, such as http.x-request-id or @timestamp.
var dottedKeys = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[@$]?[\pL_][\pL\pM\pN_-]*(\.[\pL\pM\pN_@$/-]+)*$`) })

// cutPair returns the pair with which text starts, if there is one. known holds the sorted paths of fields that
// records have. Only they can have any label, such as "user agent". doubt says why the pair is probably a mistyped
// expression, or is "".
func cutPair(text string, known []string) (p Pair, doubt string, ok bool) {
	equals := strings.IndexByte(text[:min(len(text), recordfmt.MaxFieldBytes+1)], '=')
	if equals < 0 {
		return p, "", false
	}
	key, rest := text[:equals], text[equals+1:]
	value := firstWord(rest)
	if value == "" {
		return p, "", false
	}
	for _, path := range known {
		if label := Label(path); !strings.Contains(path, "[]") && (label == key || path[1:] == key) {
			p.Label, p.Paths = label, append(p.Paths, path)
		}
	}
	switch keys := strings.Split(key, "."); {
	case p.Paths != nil:
	case len(keys) <= maxKeys && dottedKeys().MatchString(key):
		p.Label, p.Paths = key, spellings(keys, len(keys) <= maxFreeKeys)
	case key == "" || isExpression(key) || strings.ContainsAny(key, "\t\r\n"):
		return p, "", false
	default: // such as tags[0] or "user agent"
		if _, err := filter.ParseElementPath("." + key); err != nil {
			return p, "", false
		}
		p.Label, p.Paths = Label("."+key), []string{"." + key}
	}

	// A quoted string or an array may contain spaces.
	var whole json.RawMessage
	typed := json.NewDecoder(strings.NewReader(rest)).Decode(&whole) == nil && jsonl.CheckText(whole) == nil &&
		strings.HasPrefix(rest, string(whole)) && firstWord(rest[len(whole):]) == ""
	if typed {
		value = string(whole)
	}
	p.Text = key + "=" + value
	if !utf8.ValidString(p.Text) { // A filter cannot express it.
		return p, "", false
	}

	// The strings "7", "null" and "[1]" are shown without quotes.
	if typed {
		compact := jsonl.AppendCompact(nil, whole)
		p.Values = []string{string(filter.Unquoted(compact)), string(compact)}
	}
	if !typed || value[0] != '"' {
		p.Values = append(p.Values, string(jsonl.AppendQuoted(nil, value)))
	}
	p.Values = slices.Compact(p.Values)

	if !typed && hasSyntax(value) {
		doubt = `only = makes a pair, which has one exact value; separate pairs with spaces, put a value with symbols in double quotes, ` +
			`or write an expression such as .status >= 500`
	}
	return p, doubt, true
}

// hasSyntax reports whether the unquoted value of a pair has what other languages read as an operator, a quote, a list
// or a wildcard. Comparing with such a text would select nothing, without a sign of the mistake.
func hasSyntax(value string) bool {
	operator := strings.IndexAny(value, "~>'") == 0 || value[0] == '<' && strings.IndexAny(value, "0123456789") == 1
	unbalanced := strings.Count(value, "(") != strings.Count(value, ")")
	return operator || unbalanced || strings.ContainsAny(value, `=",|*`) || strings.Contains(value, "&&")
}

// The limits on the keys of a pair. Each key doubles the ways in which a record can spell the name.
const (
	maxKeys     = 32
	maxFreeKeys = 5 // in a longer name, only the last key of a path may contain dots
)

// spellings returns the paths that the log format shows as keys joined by dots, the most deeply nested first.
// Unless free is set, only the last key of a path contains dots.
func spellings(keys []string, free bool) (paths []string) {
	for n := 1; n < len(keys) && (free || n == 1); n++ {
		for _, rest := range spellings(keys[n:], free) {
			paths = append(paths, filter.KeyPath(strings.Join(keys[:n], "."))+rest)
		}
	}
	return append(paths, filter.KeyPath(strings.Join(keys, ".")))
}

// Condition returns the expression that selects the records with the pair.
func (p Pair) Condition() string {
	test := " == " + p.Values[0]
	if len(p.Values) > 1 {
		test = " in [" + strings.Join(p.Values, ", ") + "]"
	}
	var choices []string
	for _, path := range p.Paths {
		choice := path + test
		if p.Values[0] == "null" { // a missing field also equals null
			choice = "exists(" + path + ") && " + choice
		}
		choices = append(choices, string(recordfmt.AppendVisible(nil, []byte(choice))))
	}
	if len(choices) == 1 {
		return choices[0]
	}
	return "(" + strings.Join(choices, " || ") + ")"
}
