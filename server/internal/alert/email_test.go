package alert

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// serveLines runs a line protocol on loopback, one connection at a time. Empty replies are not sent.
func serveLines(t *testing.T, greeting string, answer func(line string) string) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			answerLines(conn, greeting, answer)
		}
	})
	t.Cleanup(func() {
		require.NoError(t, l.Close())
		wg.Wait()
	})
	return l.Addr().String()
}

// answerLines serves one connection for serveLines, and closes it.
func answerLines(conn net.Conn, greeting string, answer func(line string) string) {
	defer conn.Close()
	for lines, reply := bufio.NewScanner(conn), greeting; ; reply = answer(lines.Text()) {
		if reply != "" {
			if _, err := io.WriteString(conn, reply+"\r\n"); err != nil {
				return
			}
		}
		if !lines.Scan() {
			return
		}
	}
}

// acceptAll answers a line as an SMTP server that takes every message.
func acceptAll(line string) string {
	command, _, _ := strings.Cut(line, " ")
	return map[string]string{"EHLO": "250 ok", "MAIL": "250 ok", "RCPT": "250 ok", "DATA": "354 ok", ".": "250 ok", "QUIT": "221 ok"}[command]
}

// TestSMTPReplies covers the replies that Mailpit does not give.
func TestSMTPReplies(t *testing.T) {
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, c := range []struct {
		line, reply string
		state       string
		attempts    int
	}{
		{"QUIT", "421 closing", "sent", 1},
		{"RCPT", "450 greylisted", "failed", maxAttempts},
		{".", "554 spam", "failed", 1},
		{"EHLO", "250 no authentication", "failed", 1},
		{encode(secret), "535 wrong password " + secret, "failed", 1},
		{encode(secret), secret, "failed", maxAttempts},
		{encode(secret), "334 " + encode(secret), "failed", maxAttempts},
	} {
		replies := map[string]string{
			"EHLO": "250-hello\r\n250 AUTH LOGIN", "AUTH": "334 " + encode("Username:"), encode("jlq"): "334 " + encode("Password:"),
			encode(secret): "235 ok", "*": "501 ok", "MAIL": "250 ok", "RCPT": "250 ok", "DATA": "354 ok", ".": "250 ok", "QUIT": "221 ok",
		}
		replies[c.line] = c.reply
		d := fire(t, "email", map[string]any{
			"server": serveLines(t, "220 ready", func(line string) string { return replies[strings.Split(line, " ")[0]] }),
			"tls":    "none", "username": "jlq", "password_file": writeFile(t, []byte(secret)),
			"from": "jlq@example.com", "to": []string{"ops@example.com"},
		})
		require.Equal(t, Delivery{"to", c.state, c.attempts, d.Error}, d, c.reply)
	}
}

func TestOnlyDeferredRecipientsAreRetried(t *testing.T) {
	for _, c := range []struct {
		to, state string
		attempts  int
		mails     []string // the recipients of each
		problem   string
	}{
		{"grey ops", "sent", 3, []string{"ops", "grey"}, "^$"},
		{"full ops", "failed", maxAttempts, []string{"ops"}, "^sent only to the other recipients: SMTP recipient full@example.com: 452"},
		{"gone grey", "failed", 3, []string{"grey"}, "^sent only to the other recipients: SMTP recipient gone@example.com: 550"},
	} {
		var accepted, to []string
		mails, greylisted := make(chan string, maxAttempts), 0
		server := serveLines(t, "220 ready", func(line string) string {
			address, isRecipient := strings.CutPrefix(line, "RCPT TO:<")
			switch name, _, _ := strings.Cut(address, "@"); {
			case name == "gone":
				return "550 unknown"
			case name == "full":
				return "452 full"
			case name == "grey" && greylisted < 2:
				greylisted++
				return "450 greylisted"
			case isRecipient:
				accepted = append(accepted, name)
				return "250 ok"
			case line == ".":
				mails <- strings.Join(accepted, " ")
				accepted = nil
				return "250 ok"
			}
			return acceptAll(line)
		})
		for name := range strings.FieldsSeq(c.to) {
			to = append(to, name+"@example.com")
		}
		d := fire(t, "email", map[string]any{"server": server, "tls": "none", "from": "jlq@example.com", "to": to})
		require.Equal(t, Delivery{"to", c.state, c.attempts, d.Error}, d, c.to)
		require.Regexp(t, c.problem, d.Error)
		require.Len(t, mails, len(c.mails), c.to)
		for _, want := range c.mails {
			require.Equal(t, want, <-mails)
		}
	}
}

func TestAddresses(t *testing.T) {
	for _, c := range []struct {
		extension, from, to string
		want                []string // parts of what the server reads
		problem             string
	}{
		{"HELP", `"jlq 1"@example.com`, `Ops <"on call"@example.com>`, []string{`MAIL FROM:<"jlq 1"@example.com>`, `RCPT TO:<"on call"@example.com>`, `"Ops" <"on call"@example.com>`}, "^$"},
		{"HELP", "jlq@example.com", `"a@b> \"%s"@[127.0.0.1]`, []string{`RCPT TO:<"a@b> \"%s"@[127.0.0.1]>`}, "^$"},
		{"HELP", "jlq@Bücher.example", "Zoë <zoe@müller.example>", []string{"MAIL FROM:<jlq@xn--bcher-kva.example>", "RCPT TO:<zoe@xn--mller-kva.example>"}, "^$"},
		{"SMTPUTF8", "jlq@example.com", "zoë@example.com", []string{"MAIL FROM:<jlq@example.com> SMTPUTF8", "RCPT TO:<zoë@example.com>"}, "^$"},
		{"HELP", "jlq@example.com", "zoë@example.com", []string{"To: <ops@example.com>\n"}, "^sent only to the other recipients: SMTP recipient zoë@example.com: .*SMTPUTF8"},
		{"HELP", "zoë@example.com", "dev@example.com", nil, "^SMTP sender zoë@example.com: .*SMTPUTF8"},
	} {
		var mu sync.Mutex
		var session string
		server := serveLines(t, "220 ready", func(line string) string {
			mu.Lock()
			defer mu.Unlock()
			session += line + "\n"
			if strings.HasPrefix(line, "EHLO") {
				return "250-hello\r\n250 " + c.extension
			}
			return acceptAll(line)
		})
		d := fire(t, "email", map[string]any{"server": server, "tls": "none", "from": c.from, "to": []string{"ops@example.com", c.to}})
		require.Regexp(t, c.problem, d.Error)
		require.Equal(t, 1, d.Attempts)
		mu.Lock()
		got := session
		mu.Unlock()
		for _, want := range c.want {
			require.Contains(t, got, want)
		}
		require.Equal(t, c.extension != "SMTPUTF8", isASCII(got), got)
	}
}

func TestInternationalServerName(t *testing.T) {
	e, err := newEmail(&emailSpec{Server: "smtp.müller.example:587", From: "jlq@example.com", To: []string{"ops@example.com"}}, new(loader))
	require.NoError(t, err)
	require.Equal(t, "smtp.xn--mller-kva.example:587", e.server)
	require.Equal(t, "smtp.xn--mller-kva.example", e.tls.ServerName)
}

// pipedEmail is an email receiver without sockets, so that a synctest bubble can advance its clock.
type pipedEmail struct {
	*email
	answer func(line string) string
}

func (p pipedEmail) send(ctx context.Context, n notification, allow func(time.Duration)) error {
	near, far := net.Pipe()
	go answerLines(far, "220 ready", p.answer)
	return p.submit(ctx, loopbackPipe{near}, n, allow)
}

type loopbackPipe struct{ net.Conn }

func (loopbackPipe) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func TestSlowSMTPServer(t *testing.T) {
	e, err := newEmail(&emailSpec{Server: "127.0.0.1:1", TLS: "none", From: "jlq@example.com", To: []string{"ops@example.com"}}, new(loader))
	require.NoError(t, err)
	for _, c := range []struct {
		line            string // the server is slow to answer it
		delay, shutdown time.Duration
		want            Delivery
	}{
		{".", 9 * time.Minute, 10 * time.Minute, Delivery{"a", "sent", 1, ""}},
		{".", time.Hour, 11 * time.Minute, Delivery{"a", "failed", 2, "stopped by shutdown after: no answer within 10m0s"}},
		{".", time.Hour, 5 * time.Second, Delivery{"a", "failed", 1, "stopped by shutdown"}},
		{"DATA", time.Hour, 45 * time.Second, Delivery{"a", "failed", 2, "stopped by shutdown after: no answer within 30s"}},
		{"QUIT", time.Hour, time.Minute, Delivery{"a", "sent", 1, ""}},
	} {
		synctest.Test(t, func(t *testing.T) {
			to := pipedEmail{e, func(line string) string {
				if line == c.line {
					time.Sleep(c.delay)
				}
				return acceptAll(line)
			}}
			rules := []rule{{Rule: Rule{Name: "r", Log: "*", Group: "*", MaxLag: 1, Notify: []string{"a"}}}}
			m := NewManager(&Config{rules: rules, receivers: map[string]receiver{"a": to}}, nil)
			report(m, 2)

			begun := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), c.shutdown)
			defer cancel()
			err := m.Close(ctx)
			require.Equal(t, c.want, m.Status().Events[0].Deliveries[0])
			if c.want.State == "sent" {
				require.NoError(t, err)
				require.Less(t, time.Since(begun), c.shutdown)
			} else {
				require.Error(t, err)
				require.Equal(t, c.shutdown, time.Since(begun))
			}
			time.Sleep(c.delay) // The server's goroutines end.
		})
	}
}

func TestNamesStayText(t *testing.T) {
	from := &mail.Address{Name: "Größe", Address: "jlq@example.com"}
	for _, name := range []string{"plain", awkward, "=?utf-8?q?a=0Ab?=", "\xff\x00", strings.Repeat("x", 2000), strings.Repeat("日本🙂", 300)} {
		n := notification{ID: "ID", Time: epoch, State: "firing", Rule: "r", Log: "l", Group: name, Summary: fmt.Sprintf("%q", name)}
		var data bytes.Buffer
		_, err := compose(from, []*mail.Address{from, from}, n).WriteTo(&data)
		require.NoError(t, err)
		for line := range strings.SplitSeq(data.String(), "\r\n") {
			require.Regexp(t, `^[ -~]{0,76}$`, line)
		}
		m, err := mail.ReadMessage(&data)
		require.NoError(t, err)
		require.Len(t, m.Header, 9)
		require.Equal(t, "<ID@example.com>", m.Header.Get("Message-ID"))
		subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
		require.NoError(t, err)
		require.Equal(t, fmt.Sprintf(`[FIRING] r: group %q of log "l"`, name), subject)
		body, err := io.ReadAll(quotedprintable.NewReader(m.Body))
		require.NoError(t, err)
		require.Contains(t, string(body), n.text())
	}
}

type received struct {
	Subject, Snippet, Username string
	To, Bcc                    []struct{ Address string }
}

// startMailpit starts Mailpit on loopback. It returns the SMTP address and a function that lists the mail.
func startMailpit(t *testing.T, args ...string) (server string, inbox func() []received) {
	program := testplan.Program(t, "mailpit")
	var api string
	for attempt, ready := 1, false; !ready; attempt++ {
		require.LessOrEqual(t, attempt, 10, "mailpit keeps exiting")
		// Mailpit does not report the ports that it gets for port 0. If another process takes these first, it exits.
		var listeners [2]net.Listener
		var err error
		for i := range listeners {
			listeners[i], err = net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
		}
		server, api = listeners[0].Addr().String(), listeners[1].Addr().String()
		cmd := exec.CommandContext(t.Context(), program, append(args, "--disable-version-check", "--smtp-disable-rdns",
			"--smtp", server, "--listen", api, "--database", filepath.Join(t.TempDir(), "mail.db"))...)
		cmd.Env = []string{} // MP_ variables could make it relay mail.
		cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
		require.NoError(t, cmp.Or(listeners[0].Close(), listeners[1].Close()))
		require.NoError(t, cmd.Start())
		running, exited := context.WithCancelCause(context.Background())
		go func() { exited(cmd.Wait()) }()
		t.Cleanup(func() { <-running.Done() })
		listens := func(address string) bool {
			conn, err := net.Dial("tcp", address)
			return err == nil && conn.Close() == nil
		}
		require.Eventually(t, func() bool {
			return running.Err() != nil || listens(api) && listens(server)
		}, 5*time.Minute, 10*time.Millisecond)
		ready = running.Err() == nil
	}
	return server, func() []received {
		resp, err := http.Get("http://" + api + "/api/v1/messages")
		require.NoError(t, err)
		defer resp.Body.Close()
		var list struct{ Messages []received }
		require.NoError(t, json.NewDecoder(resp.Body).Decode(&list))
		return list.Messages
	}
}

func TestMailpitTLS(t *testing.T) {
	// httptest's certificate is valid for 127.0.0.1.
	s := httptest.NewTLSServer(nil)
	s.Close()
	key, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	keyFile := writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	certFile := writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))

	for mode, flag := range map[string]string{"starttls": "--smtp-require-starttls", "implicit": "--smtp-require-tls"} {
		t.Run(mode, func(t *testing.T) {
			server, inbox := startMailpit(t, flag, "--smtp-tls-cert", certFile, "--smtp-tls-key", keyFile,
				"--smtp-auth-file", writeFile(t, []byte("jlq:"+secret+"\n")))
			keys := map[string]any{
				"server": server, "tls": mode, "username": "jlq", "password_file": writeFile(t, []byte("not-"+secret)),
				"from": "jlq <jlq@example.com>", "to": []string{"ops@example.com", "Zoë <zoe@example.com>"},
			}
			require.Contains(t, fire(t, "email", keys).Error, "certificate")

			keys["ca_file"] = certFile
			d := fire(t, "email", keys)
			require.Equal(t, Delivery{"to", "failed", 1, d.Error}, d)
			require.Contains(t, d.Error, "SMTP authentication: 535")
			require.Empty(t, inbox())

			keys["password_file"] = writeFile(t, []byte(secret+"\n"))
			require.Equal(t, Delivery{"to", "sent", 1, ""}, fire(t, "email", keys))
			got := inbox()
			require.Len(t, got, 1)
			require.Equal(t, fmt.Sprintf(`[FIRING] r: group %q of log "orders"`, awkward), got[0].Subject)
			require.Contains(t, got[0].Snippet, "a lag of 2 records")
			require.Equal(t, "jlq", got[0].Username)
			require.Len(t, got[0].To, 2)
			require.Empty(t, got[0].Bcc)
		})
	}
}

func TestMailpitPlain(t *testing.T) {
	server, inbox := startMailpit(t, "--smtp-allowed-recipients", "^ops@")
	keys := map[string]any{"server": server, "from": "jlq@example.com", "to": []string{"gone@example.com"}}
	require.Contains(t, fire(t, "email", keys).Error, "does not offer STARTTLS")

	keys["tls"] = "none"
	d := fire(t, "email", keys)
	require.Equal(t, Delivery{"to", "failed", 1, d.Error}, d)
	require.Empty(t, inbox())

	keys["to"] = []string{"gone@example.com", "ops@example.com"}
	require.Contains(t, fire(t, "email", keys).Error, "sent only to the other recipients: SMTP recipient gone@example.com: 550")
	require.Len(t, inbox(), 1)

	keys["to"] = []string{"ops@example.com"}
	require.Equal(t, "sent", fire(t, "email", keys).State)
	require.Len(t, inbox(), 2)
}
