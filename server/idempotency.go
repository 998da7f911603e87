package server

import (
	"net/http"
	"regexp"
	"strings"
	"sync"
)

const (
	keyHeader   = "Idempotency-Key"
	maxKeyBytes = 255
)

// quotedKey matches a string of RFC 8941, which the IETF draft of the header requires.
var quotedKey = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^"([^"\\]|\\["\\])*"$`) })

var unescapeKey = strings.NewReplacer(`\"`, `"`, `\\`, `\`)

// idempotencyKey returns the key of an append, or "" if it has none. Most clients send it without quotes.
func (c *call) idempotencyKey() (string, error) {
	values := c.req.Header[keyHeader]
	if len(values) == 0 {
		return "", nil
	}
	invalid := func(format string, args ...any) (string, error) {
		return "", failure(http.StatusBadRequest, "Idempotency-Key: "+format+"; nothing was stored", args...)
	}
	key := values[0]
	switch {
	case len(values) > 1:
		return invalid("the header is given more than once")
	case quotedKey().MatchString(key):
		key = unescapeKey.Replace(key[1 : len(key)-1])
	case strings.ContainsAny(key, `",`): // a proxy joins repeated headers with commas
		return invalid("expected one key, which must be a quoted string if it contains a comma or a quote")
	}
	if key == "" || len(key) > maxKeyBytes {
		return invalid("the key has %d bytes, but must have 1 to %d", len(key), maxKeyBytes)
	}
	return key, nil
}
