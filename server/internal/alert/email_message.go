package alert

import (
	"encoding/base64"
	"fmt"
	"net/mail"
	"strings"
	"time"
	"unicode/utf8"

	gomail "github.com/wneessen/go-mail"
)

// compose returns the mail message for n. Every attempt gets the same Message-ID,
// so that a mailbox can discard duplicates.
func compose(from *mail.Address, to []*mail.Address, n notification) *gomail.Msg {
	subject := fmt.Sprintf("[%s] %s: %s", strings.ToUpper(n.State), n.Rule, n.subject())
	body := fmt.Sprintf("%s\n\nTime: %s\n", n.text(), n.Time.Format(time.RFC3339))
	if n.Group != "" {
		body += fmt.Sprintf("Lag: %d\nAge: %.0f seconds\nDead letters: %d\n", n.Lag, n.AgeSeconds, n.DeadLetters)
	}
	_, domain := splitAddress(from)

	m := gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	m.FromMailAddress(from)
	m.ToMailAddress(to...)
	m.SetGenHeaderPreformatted(gomail.HeaderSubject, headerText(subject))
	m.SetDateWithValue(n.Time)
	m.SetMessageIDWithValue(n.ID + "@" + domain)
	m.SetGenHeader("Auto-Submitted", "auto-generated")
	m.SetBodyString(gomail.TypeTextPlain, body)
	return m
}

// headerText encodes text as a header value (RFC 2047). Msg.Subject of go-mail 0.8.1 leaves all printable
// ASCII as it is. With it, the name =?utf-8?q?a=0Ab?= is shown as two lines, and a long name makes a line
// that exceeds the limit of SMTP.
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
