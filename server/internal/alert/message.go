package alert

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"mime/quotedprintable"
	"net/mail"
	"strings"
	"time"
	"unicode/utf8"
)

// compose returns the mail message for n. Every attempt gets the same Message-ID,
// so that a mailbox can discard duplicates.
func compose(from *mail.Address, to []*mail.Address, n notification) ([]byte, error) {
	var recipients []string
	for _, a := range to {
		recipients = append(recipients, a.String())
	}
	var b bytes.Buffer
	for _, line := range []string{
		"From: " + from.String(),
		"To: " + strings.Join(recipients, ",\r\n "),
		"Subject: " + headerText(fmt.Sprintf("[%s] %s: group %q of log %q", strings.ToUpper(n.State), n.Rule, n.Group, n.Log)),
		"Date: " + n.Time.Format(time.RFC1123Z),
		"Message-ID: <" + n.ID + from.Address[strings.LastIndexByte(from.Address, '@'):] + ">",
		"Auto-Submitted: auto-generated",
		"MIME-Version: 1.0",
		"Content-Type: text/plain; charset=utf-8",
		"Content-Transfer-Encoding: quoted-printable",
		"",
	} {
		b.WriteString(line + "\r\n")
	}
	body := quotedprintable.NewWriter(&b)
	_, err := fmt.Fprintf(body, "%s\n\nTime: %s\nLag: %d\nAge: %.0f seconds\nDead letters: %d\n",
		n.text(), n.Time.Format(time.RFC3339), n.Lag, n.AgeSeconds, n.DeadLetters)
	err = cmp.Or(err, body.Close())
	return b.Bytes(), err
}

// headerText encodes text as a header value (RFC 2047). mime.WordEncoder is not enough:
// it does not fold long lines, and it passes on ASCII that looks like an encoded word.
func headerText(text string) string {
	const maxPlain, wordBytes = 900, 39 // A line may have 998 bytes, or 76 with encoded words.
	special := func(r rune) bool { return r < ' ' || r > '~' }
	if len(text) <= maxPlain && !strings.Contains(text, "=?") && !strings.ContainsFunc(text, special) {
		return text
	}
	var words []string
	for text != "" {
		n := 0
		for n < len(text) && n <= wordBytes-utf8.UTFMax { // A word must hold whole characters.
			_, size := utf8.DecodeRuneInString(text[n:])
			n += size
		}
		words = append(words, "=?utf-8?b?"+base64.StdEncoding.EncodeToString([]byte(text[:n]))+"?=")
		text = text[n:]
	}
	return strings.Join(words, "\r\n ")
}
