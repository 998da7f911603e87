package alert

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"net/netip"
	"net/smtp"
	"net/textproto"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// emailSpec is an email receiver as written in the file.
type emailSpec struct {
	Server       string   `json:"server"`
	TLS          string   `json:"tls"`
	CAFile       string   `json:"ca_file"`
	Username     string   `json:"username"`
	PasswordFile string   `json:"password_file"`
	From         string   `json:"from"`
	To           []string `json:"to"`
}

// email is a receiver that submits each notification to an SMTP server.
type email struct {
	server             string // host:port
	mode               string // how TLS is used: "starttls", "implicit" or "none"
	tls                *tls.Config
	username, password string
	from               *mail.Address
	to                 []*mail.Address

	// If the SMTP server defers some recipients, the retry uses a copy of the receiver. The following fields
	// change only in that copy.
	pending []*mail.Address // the recipients still to try
	refused []error         // the error for each recipient that was refused permanently
	sent    bool            // some recipient has already been sent the message
}

func newEmail(s *emailSpec, l *loader) (*email, error) {
	e := &email{server: s.Server, mode: cmp.Or(s.TLS, "starttls"), username: s.Username}
	host, port, err := net.SplitHostPort(s.Server)
	number, portErr := strconv.ParseUint(port, 10, 16)
	switch {
	case err != nil || portErr != nil || host == "" || number == 0 || strings.ContainsAny(host, "@/ "):
		return nil, errors.New("server must be a host and port, such as smtp.example.com:587")
	case !slices.Contains([]string{"starttls", "implicit", "none"}, e.mode):
		return nil, errors.New(`tls must be "starttls", "implicit" or "none"`)
	case (s.Username == "") != (s.PasswordFile == ""):
		return nil, errors.New("set both username and password_file, or neither")
	case e.mode == "none" && s.CAFile != "":
		return nil, errors.New(`ca_file has no effect when tls is "none"; remove one of them`)
	case e.mode == "none" && s.Username != "" && !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, host):
		return nil, errors.New(`the password would cross the network unencrypted; set tls to "starttls" or "implicit"`)
	case len(s.To) == 0:
		return nil, errors.New("to must list at least one address")
	}
	e.from, err = mail.ParseAddress(s.From)
	if err != nil {
		return nil, fmt.Errorf("from: %q is not an address, such as jlq@example.com", s.From)
	}
	for _, text := range s.To {
		to, err := mail.ParseAddress(text)
		if err != nil {
			return nil, fmt.Errorf("to: %q is not one address, such as ops@example.com", text)
		}
		e.to = append(e.to, to)
	}
	e.pending = e.to
	if s.PasswordFile != "" {
		e.password, err = l.read("password_file", s.PasswordFile)
		if err != nil {
			return nil, err
		}
	}
	e.tls, err = l.tlsConfig(s.CAFile)
	if err != nil {
		return nil, err
	}
	e.tls.ServerName = host
	return e, nil
}

func (e *email) send(ctx context.Context, n notification) error {
	message, err := compose(e.from, e.to, n)
	if err != nil {
		return permanentError{err}
	}
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", e.server)
	if err != nil {
		return err
	}
	defer raw.Close()
	// net/smtp takes no context, so only closing the connection interrupts it.
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	conn := raw
	if e.mode == "implicit" {
		conn = tls.Client(raw, e.tls)
	}
	c, err := smtp.NewClient(conn, e.tls.ServerName)
	if err == nil {
		// Extension would hide a failure of the greeting.
		err = c.Hello(helloName(os.Hostname, raw.LocalAddr().(*net.TCPAddr).AddrPort().Addr()))
	}
	if err != nil {
		return smtpError("greeting", err)
	}
	// The outcome is settled before QUIT. To retry after its failure would send a duplicate.
	defer c.Quit()
	if e.mode == "starttls" {
		if offered, _ := c.Extension("STARTTLS"); !offered {
			return permanentError{fmt.Errorf("%s does not offer STARTTLS; check the port and the tls setting", e.server)}
		}
		if err := c.StartTLS(e.tls); err != nil {
			return smtpError("STARTTLS", err)
		}
	}
	if e.username != "" {
		if err := e.authenticate(c); err != nil {
			return smtpError("authentication", err)
		}
	}
	if err := c.Mail(e.from.Address); err != nil {
		return smtpError("sender "+e.from.Address, err)
	}
	// One closed or full mailbox must not keep an alert from the other recipients.
	rest := *e
	rest.pending, rest.refused = nil, slices.Clone(e.refused)
	var deferred []error
	accepted := false
	for _, to := range e.pending {
		err := c.Rcpt(to.Address)
		if err == nil {
			accepted = true
			continue
		}
		reply, answered := errors.AsType[*textproto.Error](err)
		err = smtpError("recipient "+to.Address, err)
		switch {
		case !answered:
			return err
		case reply.Code >= 500:
			rest.refused = append(rest.refused, err)
		default:
			rest.pending, deferred = append(rest.pending, to), append(deferred, err)
		}
	}
	if accepted {
		w, err := c.Data()
		if err != nil {
			return smtpError("message", err)
		}
		_, err = w.Write(message)
		if err := cmp.Or(err, w.Close()); err != nil {
			return smtpError("message", err)
		}
		rest.sent = true
	}
	err = errors.Join(slices.Concat(rest.refused, deferred)...)
	if err != nil && rest.sent {
		err = fmt.Errorf("sent only to the other recipients: %w", err)
	}
	if len(rest.pending) > 0 {
		return partialError{err, &rest}
	}
	return err
}

// helloName returns the host's name if it is fully qualified, or else the address literal of local
// (RFC 5321, 4.1.4). It does not ask DNS, which may be what has failed.
func helloName(hostname func() (string, error), local netip.Addr) string {
	name, err := hostname()
	if valid := strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789.-") == ""; err == nil && valid && strings.Contains(strings.Trim(name, "."), ".") && !strings.HasPrefix(name, "localhost.") {
		return strings.Trim(name, ".")
	} else if local = local.Unmap().WithZone(""); local.Is6() {
		return "[IPv6:" + local.String() + "]"
	}
	return "[" + local.String() + "]"
}

// authenticate logs in with PLAIN, or with LOGIN if the server offers only that.
func (e *email) authenticate(c *smtp.Client) error {
	var auth smtp.Auth
	_, list := c.Extension("AUTH")
	switch offered := strings.Fields(strings.ToUpper(list)); {
	case slices.Contains(offered, "PLAIN"):
		auth = smtp.PlainAuth("", e.username, e.password, e.tls.ServerName)
	case slices.Contains(offered, "LOGIN"):
		auth = &loginAuth{e.username, e.password}
	default:
		return permanentError{errors.New("the server offers neither PLAIN nor LOGIN; check the port, or remove username")}
	}
	// The server's words are left out, because they may repeat the credentials.
	err := c.Auth(auth)
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		return &textproto.Error{Code: reply.Code, Msg: "refused; check username and password_file"}
	}
	if _, ok := errors.AsType[textproto.ProtocolError](err); ok {
		return errors.New("the reply is not SMTP")
	}
	return err
}

// loginAuth is the LOGIN mechanism, which net/smtp lacks. It holds the answers not yet given.
type loginAuth []string

func (a *loginAuth) Start(*smtp.ServerInfo) (string, []byte, error) { return "LOGIN", nil, nil }

func (a *loginAuth) Next(_ []byte, more bool) ([]byte, error) {
	if !more {
		return nil, nil
	}
	if len(*a) == 0 {
		return nil, errors.New("the server asks for more than a username and password")
	}
	answer := (*a)[0]
	*a = (*a)[1:]
	return []byte(answer), nil
}

// smtpError names the step that failed, and marks a 5xx reply as permanent.
func smtpError(step string, err error) error {
	err = fmt.Errorf("SMTP %s: %w", step, err)
	if reply, ok := errors.AsType[*textproto.Error](err); ok && reply.Code >= 500 {
		return permanentError{err}
	}
	return err
}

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
		"Subject: " + headerText(fmt.Sprintf("[%s] %s: %s", strings.ToUpper(n.State), n.Rule, n.subject())),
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
	text := fmt.Sprintf("%s\n\nTime: %s\n", n.text(), n.Time.Format(time.RFC3339))
	if n.Group != "" {
		text += fmt.Sprintf("Lag: %d\nAge: %.0f seconds\nDead letters: %d\n", n.Lag, n.AgeSeconds, n.DeadLetters)
	}
	_, err := body.Write([]byte(text))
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
