package alert

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// webhookSpec is a webhook receiver as written in the file.
type webhookSpec struct {
	URL         string            `json:"url"`
	URLFile     string            `json:"url_file"`
	CAFile      string            `json:"ca_file"`
	Headers     map[string]string `json:"headers"`
	HeaderFiles map[string]string `json:"header_files"`
	Body        string            `json:"body"`
	Encoding    string            `json:"encoding"`
}

// webhook is a receiver that posts each notification to a URL.
type webhook struct {
	request   *http.Request // a template that is cloned for each attempt
	transport *http.Transport
	body      string // the template of the body, with {{placeholders}}; "" selects the standard JSON
	form      bool   // the body is URL-encoded instead of JSON
}

func newWebhook(s *webhookSpec, l *loader) (w *webhook, err error) {
	address := s.URL
	if (s.URL == "") == (s.URLFile == "") {
		return nil, errors.New("set either url or url_file")
	}
	if s.URLFile != "" {
		if address, err = l.read("url_file", s.URLFile); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequest(http.MethodPost, strings.TrimSpace(address), nil)
	if err != nil || req.URL.Scheme != "http" && req.URL.Scheme != "https" || req.URL.Hostname() == "" {
		// err would quote the URL.
		return nil, errors.New("the URL is not valid; write it as https://host/path")
	}
	w = &webhook{request: req, body: s.Body, form: s.Encoding == "form"}

	for _, name := range slices.Sorted(maps.Keys(s.Headers)) {
		if err := addHeader(req.Header, name, s.Headers[name]); err != nil {
			return nil, fmt.Errorf("headers: %w", err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.HeaderFiles)) {
		value, err := l.read("header_files", s.HeaderFiles[name])
		if err != nil {
			return nil, err
		}
		if err := addHeader(req.Header, name, value); err != nil {
			return nil, fmt.Errorf("header_files: %w", err)
		}
	}
	if user := req.URL.User; user != nil && req.Header.Get("Authorization") == "" {
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
	}
	contentType := "application/json"
	if w.form {
		contentType = "application/x-www-form-urlencoded"
	}
	req.Header.Set("Content-Type", cmp.Or(req.Header.Get("Content-Type"), contentType))
	req.Header.Set("User-Agent", cmp.Or(req.Header.Get("User-Agent"), "jlq"))
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host)

	// No JSON value is spelled x, so the sample exposes text placeholders outside quotes.
	sample, err := w.render(notification{ID: "x", Rule: "x", Log: "x", Group: "x", State: "x", Summary: "x"})
	switch {
	case err != nil:
		return nil, err
	case !slices.Contains([]string{"", "json", "form"}, s.Encoding):
		return nil, errors.New(`encoding must be "json" or "form"`)
	case w.form && w.body == "":
		return nil, errors.New(`the encoding "form" needs a body, such as "message={{text}}"`)
	case bytes.Contains(sample, []byte("{{")):
		return nil, fmt.Errorf("body has an unknown placeholder; use {{%s}}",
			strings.Join(slices.Sorted(maps.Keys(placeholders(notification{}))), "}}, {{"))
	case !w.form && !json.Valid(sample):
		return nil, errors.New(`body is not JSON; put text placeholders in double quotes, or set encoding to "form"`)
	}

	config, err := l.tlsConfig(s.CAFile)
	if err != nil {
		return nil, err
	}
	// Notifications are rare, and an idle connection would outlive the Manager.
	w.transport = &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: config,
		DisableKeepAlives: true, TLSHandshakeTimeout: attemptTimeout,
	}
	return w, nil
}

// addHeader adds a header that is valid and not yet in h.
func addHeader(h http.Header, name, value string) error {
	notToken := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) }
	switch {
	case name == "" || strings.ContainsFunc(name, notToken):
		// The name is not quoted, because it may be a whole header line with its secret.
		return errors.New("a header name is not valid; use letters, digits and hyphens")
	case strings.ContainsFunc(value, unicode.IsControl):
		return fmt.Errorf("the value of %s has a line break or control character; remove it", name)
	case h.Values(name) != nil:
		return fmt.Errorf("%s is set twice; remove one", name)
	}
	h.Set(name, value)
	return nil
}

func placeholders(n notification) map[string]string {
	return map[string]string{
		"id": n.ID, "time": n.Time.Format(time.RFC3339), "rule": n.Rule, "log": n.Log, "group": n.Group,
		"state": n.State, "summary": n.Summary, "text": n.text(),
		"lag":          strconv.FormatUint(n.Lag, 10),
		"age_seconds":  strconv.FormatFloat(n.AgeSeconds, 'f', -1, 64),
		"dead_letters": strconv.FormatUint(n.DeadLetters, 10),
		"matches":      strconv.FormatUint(n.Matches, 10),
	}
}

// render returns the request body for n.
func (w *webhook) render(n notification) ([]byte, error) {
	if w.body == "" {
		// Chat services would read <!channel> in a name as a mention.
		text := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(n.text())
		return json.Marshal(struct {
			Text string `json:"text"`
			notification
		}{text, n})
	}
	var pairs []string
	for name, value := range placeholders(n) {
		escaped := url.QueryEscape(value)
		if !w.form {
			quoted, err := json.Marshal(value)
			if err != nil {
				return nil, err
			}
			escaped = string(quoted[1 : len(quoted)-1])
		}
		pairs = append(pairs, "{{"+name+"}}", escaped)
	}
	// A single pass leaves alone any placeholder that is part of a name.
	return []byte(strings.NewReplacer(pairs...).Replace(w.body)), nil
}

func (w *webhook) send(ctx context.Context, n notification, _ func(time.Duration)) error {
	body, err := w.render(n)
	if err != nil {
		return permanentError{err}
	}
	req := w.request.Clone(ctx)
	req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	// Unlike a Client, a Transport follows no redirects and does not add the URL to errors.
	defer w.transport.CloseIdleConnections() // This also ends a dial that ctx has abandoned.
	resp, err := w.transport.RoundTrip(req)
	if err != nil {
		// Other errors quote the response, which may repeat the request and its secrets.
		_, network := errors.AsType[*net.OpError](err)
		_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
		if !network && !certificate {
			err = errors.New("no valid HTTP response; check the scheme and port of the URL")
		}
		return fmt.Errorf("POST to %s: %w", req.URL.Host, err)
	}
	defer resp.Body.Close()

	code := resp.StatusCode
	err = fmt.Errorf("POST to %s: status %d %s", req.URL.Host, code, http.StatusText(code))
	switch {
	case code/100 == 2:
		return nil
	case code/100 == 3:
		return permanentError{fmt.Errorf("%w; redirects are not followed, so configure the final URL", err)}
	case code >= 500 || code == http.StatusRequestTimeout || code == http.StatusTooEarly || code == http.StatusTooManyRequests:
		return err
	}
	return permanentError{err}
}
