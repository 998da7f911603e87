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
			for lines, reply := bufio.NewScanner(conn), greeting; ; reply = answer(lines.Text()) {
				if reply != "" {
					_, err = io.WriteString(conn, reply+"\r\n")
				}
				if err != nil || !lines.Scan() {
					break
				}
			}
			conn.Close()
		}
	})
	t.Cleanup(func() {
		require.NoError(t, l.Close())
		wg.Wait()
	})
	return l.Addr().String()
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
			return map[string]string{"EHLO": "250 ok", "MAIL": "250 ok", "DATA": "354 ok", "QUIT": "221 ok"}[strings.Split(line, " ")[0]]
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

func TestNamesStayText(t *testing.T) {
	from := &mail.Address{Name: "Größe", Address: "jlq@example.com"}
	for _, name := range []string{"plain", awkward, "=?utf-8?q?a=0Ab?=", "\xff\x00", strings.Repeat("x", 2000), strings.Repeat("日本🙂", 300)} {
		n := notification{ID: "ID", Time: epoch, State: "firing", Rule: "r", Log: "l", Group: name, Summary: fmt.Sprintf("%q", name)}
		data, err := compose(from, []*mail.Address{from, from}, n)
		require.NoError(t, err)
		for line := range strings.SplitSeq(string(data), "\r\n") {
			require.Regexp(t, `^[ -~]{0,76}$`, line)
		}
		m, err := mail.ReadMessage(bytes.NewReader(data))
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
