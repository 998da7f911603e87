// Package pattern masks the variable parts of a log message, so that the messages of one
// logging statement become equal. The result depends on nothing but the message.
package pattern

import (
	"bytes"
	"net/netip"
	"strings"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

// maxBytes is the length after which a pattern is cut and ends in "…".
const maxBytes = 240

// Append appends the pattern of a message to dst. Both are JSON strings. Color codes are
// removed, and each run of white space and control characters becomes one space.
func Append(dst, message []byte) []byte {
	s := message[1 : len(message)-1]
	if bytes.IndexByte(s, '\\') >= 0 {
		s = jsonl.AppendUnescaped(make([]byte, 0, 512), s)
	}
	dst = append(dst, '"')
	start, previous := len(dst), byte(' ')
	for len(s) > 0 {
		if s[0] <= ' ' {
			if s[0] == '\x1b' && at(s, 1) == '[' {
				s = s[colorCode(s):]
			} else if s = s[1:]; previous != ' ' {
				dst, previous = append(dst, ' '), ' '
			}
			continue
		}
		if len(dst)-start >= maxBytes && utf8.RuneStart(s[0]) {
			return append(dst, `…"`...)
		}
		n, mask := next(s, previous)
		switch {
		case mask == "<time>" && bytes.HasSuffix(dst[start:], []byte("<time> ")):
			dst = dst[:len(dst)-1] // a date and the time of day after it share one placeholder
		case mask != "":
			dst = append(dst, mask...)
		case s[0] == '"' || s[0] == '\\':
			dst = append(dst, '\\', s[0])
		default:
			n = max(1, min(n, maxBytes-(len(dst)-start)))
			dst = append(dst, s[:n]...)
		}
		s, previous = s[n:], dst[len(dst)-1]
	}
	return append(bytes.TrimSuffix(dst, []byte(" ")), '"')
}

// colorCode returns the length of the color code at the start of s. A logger that shortens a message
// can cut off the final letter, and a character outside ASCII that follows must then stay whole.
func colorCode(s []byte) int {
	n := len("\x1b[")
	n += span(s[n:], digit, ";")
	if n < len(s) && s[n] < utf8.RuneSelf {
		n++
	}
	return n
}

// next returns the length of the token at the start of s, and the placeholder that replaces it, or
// "" if it is kept. previous is the last byte of the pattern so far.
func next(s []byte, previous byte) (n int, mask string) {
	if !is(s[0], alnum) {
		return punctuation(s, previous)
	}
	// A name is words that are joined by - and _.
	var classes class
	for ; is(at(s, n), alnum) || (at(s, n) == '-' || at(s, n) == '_') && is(at(s, n+1), alnum); n++ {
		classes |= classOf[s[n]]
	}
	name := s[:n]
	if classes&digit == 0 && at(s, n) == ' ' && n != 3 && classes&nonHex != 0 {
		return n, "" // most tokens are ordinary words
	}
	if local := n + span(s[n:], alnum, "._+-"); at(s, local) == '@' {
		domain := bytes.TrimRight(s[local+1:][:span(s[local+1:], alnum, ".-")], ".-")
		if bytes.IndexByte(domain, '.') > 0 && is(domain[len(domain)-1], letter) {
			return local + 1 + len(domain), "<email>"
		}
	}
	if c := at(s, n); c == '.' || c == ':' {
		if n := address(s); n > 0 {
			return n, "<ip>"
		}
		if n := shape(s, "x:x:x:x:x:x"); n == len("00:00:5e:00:53:01") {
			return n, "<id>"
		}
	}
	if n := timestamp(s); n > 0 {
		return n, "<time>"
	}
	if classes&nonHex == 0 && (classes&letter != 0 && span(name, alnum, "") >= 8 || shape(name, "9-9-9") > 0) {
		return n, "<id>"
	}
	// The last condition keeps the start of an ID such as 12-ab34 from counting as a number.
	if end, mask := quantity(s); end > 0 && (end >= n || classes&letter == 0) {
		return end, mask
	}
	stem := span(name, letter, "")
	switch {
	case classes&digit == 0 || isTerm(name) && shape(s[n:], ".9") == 0:
		return n, ""
	case stem+span(name[stem:], digit, "") == n && classes&nonHex != 0 && !bytes.ContainsFunc(name[1:], unicode.IsUpper):
		return stem, "" // user42 becomes user<n>
	}
	for word := range bytes.FieldsFuncSeq(name, func(r rune) bool { return r == '-' || r == '_' }) {
		if span(word, letter, "") < len(word) && !isTerm(word) {
			return n, "<id>"
		}
	}
	return n, ""
}

// quotes are the pairs of marks around a quoted value.
var quotes = [][2]string{{`"`, `"`}, {"'", "'"}, {"`", "`"}, {"`", "'"}, {"“", "”"}, {"‘", "’"}}

// punctuation returns the length and the placeholder of a token that starts with neither a letter
// nor a digit, such as a quoted string or a negative number. previous is the last byte of the
// pattern so far.
func punctuation(s []byte, previous byte) (n int, mask string) {
	switch c := s[0]; {
	case c == '?' && previous != ' ' && at(s, 1+span(s[1:], alnum, "_-.%[]")) == '=':
		if n = bytes.IndexAny(s, " \t\r\n\"'"); n < 0 {
			n = len(s)
		}
		return n, "?<query>"
	case is(previous, alnum) || c == '\'' && previous >= utf8.RuneSelf: // as in don't and café's
	case c == '-' && previous != '>':
		if n, mask = quantity(s[1:]); n > 0 {
			return 1 + n, mask
		}
	case c == ':':
		if n = address(s); n > 0 {
			return n, "<ip>"
		}
	case c == '[':
		if n = address(s[1:]); n > 0 && at(s, 1+n) == ']' && at(s, 2+n) == ':' {
			return n + 2, "<ip>"
		}
	case c == '"' || c == '\'' || c == '`' || c == "“"[0]:
		for _, q := range quotes {
			if !bytes.HasPrefix(s, []byte(q[0])) {
				continue
			}
			for i := len(q[0]); i < len(s); i++ {
				if end := i + len(q[1]); s[i] == '\\' && c == '"' {
					i++
				} else if s[i] == q[1][0] && bytes.HasPrefix(s[i:], []byte(q[1])) && (c == '"' || !is(at(s, end), alnum)) {
					return end, "<str>"
				}
			}
		}
	}
	return 1, ""
}

// address returns the length of the IP address at the start of s, or 0.
func address(s []byte) int {
	if n := shape(s, "9.9.9.9"); n > 0 {
		return n
	}
	// Without a digit, it is more likely a name such as Face::add.
	text := bytes.TrimRight(s[:span(s, hex, ":.")], ":.")
	if !is(at(s, len(text)), alnum) && bytes.Count(text, []byte(":")) >= 2 && bytes.ContainsAny(text, "0123456789") && shape(text, "9:9:9") != len(text) {
		if _, err := netip.ParseAddr(string(text)); err == nil {
			return len(text)
		}
	}
	return 0
}

var calendar = set("Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec")

// timestamp returns the length of the date or time at the start of s, or 0.
func timestamp(s []byte) (n int) {
	if !is(s[0], digit) {
		if span(s, alnum, "") != 3 || !calendar[string(s[:3])] {
			return 0
		}
		rest := s[3+span(s[3:], 0, ", "):]
		if day := span(rest, digit, ""); day > 0 && !is(at(rest, day), letter) && at(rest, day) != ':' {
			return len(s) - len(rest) + day
		} else if len(rest) >= 3 && calendar[string(rest[:3])] {
			return 3
		}
		return 0
	}
	if c := at(s, span(s, digit, "")); c != '-' && c != '/' && c != ':' {
		return 0
	}
	if date := shape(s, "9-9-9"); date == len("2006-01-02") {
		n = date
	}
	n = max(n, shape(s, "9/9/9"), shape(s, "9/a/9"))
	clock := n
	if n > 0 && (at(s, n) == 'T' || at(s, n) == ':') {
		clock++
	}
	if length := shape(s[clock:], "9:9:9"); length > 0 || clock > n && shape(s[clock:], "9:9") > 0 {
		n = clock + max(length, shape(s[clock:], "9:9"))
		n += max(shape(s[n:], ".9"), shape(s[n:], ",9"))
		n += max(shape(s[n:], "Z"), shape(s[n:], "+9:9"), shape(s[n:], "-9:9"), shape(s[n:], "+9"), shape(s[n:], "-9"))
		if zone := max(shape(s[n:], " +9"), shape(s[n:], " -9")); zone == len(" -0700") {
			n += zone
		}
	}
	if is(at(s, n), alnum) {
		return 0
	}
	return n
}

var (
	timeUnits = set("ns us ms s sec m min h d")
	sizeUnits = set("B k K M G kB KB MB GB TB kb mb gb Ki Mi Gi KiB MiB GiB TiB")
)

// quantity returns the length and the placeholder of the number, version, size or duration at the
// start of s. The length is 0 for other text.
func quantity(s []byte) (n int, mask string) {
	if n = span(s, digit, ""); n == 0 {
		return 0, ""
	}
	for (at(s, n) == '.' || at(s, n) == ',') && is(at(s, n+1), digit) {
		n += 1 + span(s[n+1:], digit, "")
	}
	n += max(shape(s[n:], "e+9"), shape(s[n:], "e-9"))
	if bytes.HasPrefix(s[n:], []byte("µs")) {
		return n + len("µs"), "<duration>"
	}
	unit := s[n:][:span(s[n:], letter, "")]
	n += len(unit)
	switch {
	case len(unit) == 0:
		return n, "<n>"
	case sizeUnits[string(unit)] && !is(at(s, n), digit):
		return n, "<size>"
	case !timeUnits[string(unit)]:
	case !is(at(s, n), digit):
		return n, "<duration>"
	case unit[0] == 'h' || unit[0] == 'm': // as in 1h2m3.5s
		if more, mask := quantity(s[n:min(len(s), n+24)]); mask == "<duration>" && !is(at(s, n+more), alnum) {
			return n + more, mask
		}
	}
	return 0, ""
}

// terms lists technical words that contain digits but must not be masked. It takes a list, because
// no rule can tell the service s3 from a user called u3.
var terms = set(`2fa 2xx 3xx 4xx 5xx aes128 aes256 amd64 arm64 base32 base64 crc32 e2e ec2 ed25519 ext4 float32 float64
	h2 h3 h264 http1 http2 http3 i18n int8 int16 int32 int64 ip4 ip6 ipv4 ipv6 k8s log4j md5 mp3 mp4 oauth2 p50 p90 p95 p99 pop3
	python3 route53 s3 sha1 sha256 sha-256 sha512 socks5 sqlite3 ssh2 tcp4 tcp6 tls1 tlsv1 udp4 udp6 uint8 uint16 uint32 uint64
	utf8 utf-8 utf16 utf-16 v1 v1alpha1 v1beta1 v2 v3 v4 win32 x509 x64 x86 x86_64`)

func isTerm(word []byte) bool {
	var lower [8]byte
	if len(word) > len(lower) {
		return false
	}
	for i, c := range word {
		lower[i] = c
		if is(c, letter) {
			lower[i] |= 'a' - 'A'
		}
	}
	return terms[string(lower[:len(word)])]
}

func set(words string) map[string]bool {
	all := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		all[word] = true
	}
	return all
}

// class is a set of kinds of ASCII characters.
type class uint8

const (
	digit class = 1 << iota
	hexLetter
	nonHex // the other letters

	letter = hexLetter | nonHex
	hex    = digit | hexLetter
	alnum  = digit | letter
)

var classOf = func() (classes [256]class) {
	for c := range classes {
		switch lower := c | ('a' - 'A'); {
		case '0' <= c && c <= '9':
			classes[c] = digit
		case 'a' <= lower && lower <= 'f':
			classes[c] = hexLetter
		case 'g' <= lower && lower <= 'z':
			classes[c] = nonHex
		}
	}
	return classes
}()

func is(c byte, of class) bool { return classOf[c]&of != 0 }

// at returns s[i], or a space after the end.
func at(s []byte, i int) byte {
	if i < len(s) {
		return s[i]
	}
	return ' '
}

// span counts the leading bytes of s that belong to the class of, or occur in others.
func span(s []byte, of class, others string) (n int) {
	for n < len(s) && (is(s[n], of) || others != "" && strings.IndexByte(others, s[n]) >= 0) {
		n++
	}
	return n
}

var runs = [256]class{'9': digit, 'x': hex, 'a': letter}

// shape returns the length of the prefix of s that fits form, or 0. In form, 9 stands for one or
// more digits, x for hexadecimal digits and a for letters. Any other byte stands for itself.
func shape(s []byte, form string) (n int) {
	for i := range len(form) {
		run := runs[form[i]]
		if n == len(s) || s[n] != form[i] && !is(s[n], run) {
			return 0
		}
		for n++; is(at(s, n), run); {
			n++
		}
	}
	return n
}
