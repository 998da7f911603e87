package server

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// permission is what a route requires of the client.
type permission int

const (
	public permission = iota
	mayRead
	mayWrite
)

func checkTokens(token, readToken string) error {
	const minLength = 16
	invalid := func(token string) bool {
		return len(token) < minLength || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' })
	}
	switch {
	case invalid(token):
		return fmt.Errorf("the token must be at least %d ASCII characters without spaces", minLength)
	case readToken != "" && invalid(readToken):
		return fmt.Errorf("the read-only token must be at least %d ASCII characters without spaces", minLength)
	case token == readToken:
		return errors.New("the read-only token must differ from the main token")
	}
	return nil
}

// authorize checks the Host, Origin and Authorization headers.
func (s *Server) authorize(req *http.Request, needs permission) error {
	host := (&url.URL{Host: req.Host}).Hostname()
	named := func(name string) bool { return strings.EqualFold(name, host) }
	if _, err := netip.ParseAddr(host); err != nil && !named("localhost") && !slices.ContainsFunc(s.opts.Hosts, named) {
		return failure(http.StatusForbidden, "the host name %q is not allowed; use an IP address, or start the server with --allow-host", host)
	}
	if origin := req.Header.Get("Origin"); origin != "" {
		if u, err := url.Parse(origin); err != nil || !strings.EqualFold(u.Host, req.Host) {
			return failure(http.StatusForbidden, "requests from the origin %q are not allowed; a proxy must pass on the Host header", origin)
		}
	}
	if needs == public {
		return nil
	}

	scheme, token, _ := strings.Cut(req.Header.Get("Authorization"), " ")
	token = strings.TrimSpace(token)
	is := func(want string) bool { return subtle.ConstantTimeCompare([]byte(token), []byte(want)) == 1 }
	switch {
	case !strings.EqualFold(scheme, "Bearer") || token == "":
		return failure(http.StatusUnauthorized, "a token is required; send the header 'Authorization: Bearer TOKEN'")
	case !is(s.opts.Token) && !is(s.opts.ReadToken):
		return failure(http.StatusUnauthorized, "the token is not valid; a generated token changes when the server restarts")
	case needs == mayRead:
		return nil
	case !s.opts.Write:
		return failure(http.StatusForbidden, "the server is read-only; start it with --write to allow changes")
	case !is(s.opts.Token):
		return failure(http.StatusForbidden, "this token is read-only; use the main token to make changes")
	}
	return nil
}

func (s *Server) access(c *call) error {
	if err := c.checkParams(); err != nil {
		return err
	}
	reply := struct {
		Write  bool   `json:"write"`
		Reason string `json:"reason,omitempty"`
	}{Write: true}
	if err := s.authorize(c.req, mayWrite); err != nil {
		reply.Write, reply.Reason = false, err.Error()
	}
	return c.reply(reply)
}
