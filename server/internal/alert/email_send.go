package alert

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/netip"
	"net/textproto"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/wneessen/go-mail/smtp"
)

// acceptanceTimeout is how long a server may take to accept a message that it has received. It usually
// delivers the message even if the client has left, so an early retry sends a duplicate (RFC 5321, 4.5.3.2.6).
const acceptanceTimeout = 10 * time.Minute

var errNeedsUTF8 = permanentError{errors.New("the server does not offer SMTPUTF8; use an address that has only ASCII before the @")}

func (e *email) send(ctx context.Context, n notification, allow func(time.Duration)) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", e.server)
	if err != nil {
		return err
	}
	return e.submit(ctx, conn, n, allow)
}

// submit sends n over conn, and closes conn. It uses go-mail's package smtp, because the Client of version 0.8.1
// sends to nobody if one recipient is refused, and has the same timeout for acceptance as for every other reply.
func (e *email) submit(ctx context.Context, conn net.Conn, n notification, allow func(time.Duration)) error {
	defer conn.Close()
	// Package smtp takes no context, so only closing the connection interrupts it.
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c, err := e.greet(conn)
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

	// Without SMTPUTF8, neither a command nor a header may have other characters than ASCII (RFC 6531).
	offersUTF8, _ := c.Extension("SMTPUTF8")
	unsendable := func(a *mail.Address) bool { return !offersUTF8 && !isASCII(a.Address) }
	if unsendable(e.from) {
		return smtpError("sender "+e.from.Address, errNeedsUTF8)
	}
	if err := c.Mail(envelopePath(e.from)); err != nil {
		return smtpError("sender "+e.from.Address, err)
	}
	// One closed or full mailbox must not keep an alert from the other recipients.
	rest := *e
	rest.pending, rest.refused = nil, slices.Clone(e.refused)
	var deferred []error
	accepted := false
	for _, to := range e.pending {
		if unsendable(to) {
			rest.refused = append(rest.refused, smtpError("recipient "+to.Address, errNeedsUTF8))
			continue
		}
		err := c.Rcpt(envelopePath(to))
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
			rest.pending = append(rest.pending, to)
			deferred = append(deferred, err)
		}
	}
	if accepted {
		w, err := c.Data()
		if err != nil {
			return smtpError("message", err)
		}
		shown := slices.DeleteFunc(slices.Clone(e.to), unsendable)
		if _, err := compose(e.from, shown, n).WriteTo(w); err != nil {
			return smtpError("message", err)
		}
		allow(acceptanceTimeout)
		err = w.Close()
		allow(attemptTimeout) // for QUIT
		if err != nil {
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

// greet starts a session. It sends EHLO itself, because Client.Extension would hide a failure of that command.
func (e *email) greet(conn net.Conn) (*smtp.Client, error) {
	name := helloName(os.Hostname, conn.LocalAddr().(*net.TCPAddr).AddrPort().Addr())
	if e.mode == "implicit" {
		conn = tls.Client(conn, e.tls)
	}
	c, err := smtp.NewClient(conn, e.tls.ServerName)
	if err != nil {
		return nil, err
	}
	return c, c.Hello(name)
}

// helloName returns the host's name if it is fully qualified, or else the address literal of local
// (RFC 5321, 4.1.4). It does not ask DNS, which may be what has failed.
func helloName(hostname func() (string, error), local netip.Addr) string {
	name, err := hostname()
	valid := err == nil && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789.-") == ""
	qualified := strings.Contains(strings.Trim(name, "."), ".") && !strings.HasPrefix(name, "localhost.")
	if valid && qualified {
		return strings.Trim(name, ".")
	}
	local = local.Unmap().WithZone("")
	if local.Is6() {
		return "[IPv6:" + local.String() + "]"
	}
	return "[" + local.String() + "]"
}

// authenticate logs in with PLAIN, or with LOGIN if the server offers only that.
func (e *email) authenticate(c *smtp.Client) error {
	const allowUnencrypted = false // The library makes an exception for localhost.
	var auth smtp.Auth
	_, list := c.Extension("AUTH")
	switch offered := strings.Fields(strings.ToUpper(list)); {
	case slices.Contains(offered, "PLAIN"):
		auth = smtp.PlainAuth("", e.username, e.password, e.tls.ServerName, allowUnencrypted)
	case slices.Contains(offered, "LOGIN"):
		auth = smtp.LoginAuth(e.username, e.password, e.tls.ServerName, allowUnencrypted)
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
	if errors.Is(err, smtp.ErrUnexpectedServerResponse) {
		return errors.New("the server asks for more than a username and password")
	}
	return err
}

// envelopePath returns an address as MAIL and RCPT need it: in angle brackets, without a name, and with
// the quotes that parsing has removed.
func envelopePath(a *mail.Address) string {
	return (&mail.Address{Address: a.Address}).String()
}

// smtpError names the step that failed, and marks a 5xx reply as permanent.
func smtpError(step string, err error) error {
	err = fmt.Errorf("SMTP %s: %w", step, err)
	if reply, ok := errors.AsType[*textproto.Error](err); ok && reply.Code >= 500 {
		return permanentError{err}
	}
	return err
}
