package server

import (
	"cmp"
	"crypto/subtle"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"path"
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
	mayAppend // mayWrite, or an append token for the log
	mayShip   // mayAppend, in the protocol of a shipper
)

func (p permission) appends() bool { return p == mayAppend || p == mayShip }

// AppendToken is a token that can only append, and create the logs that it may append to.
type AppendToken struct {
	Token string
	// Logs lists the logs that the token may append to, as names or [path.Match] patterns. Nil allows all logs.
	Logs []string
}

func (t AppendToken) allows(log string) bool {
	return len(t.Logs) == 0 || slices.ContainsFunc(t.Logs, func(pattern string) bool {
		ok, _ := path.Match(pattern, log) // checkTokens has checked the pattern
		return ok
	})
}

func checkTokens(o *Options) error {
	const minLength = 16
	seen := map[string]bool{}
	check := func(name, token string) error {
		if len(token) < minLength || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return fmt.Errorf("%s must be at least %d ASCII characters without spaces", name, minLength)
		} else if seen[token] {
			return fmt.Errorf("%s must differ from the other tokens", name)
		}
		seen[token] = true
		return nil
	}
	err := check("the token", o.Token)
	if o.ReadToken != "" {
		err = cmp.Or(err, check("the read-only token", o.ReadToken))
	}
	for i, t := range o.AppendTokens {
		err = cmp.Or(err, check(fmt.Sprintf("append token %d", i+1), t.Token))
		for _, pattern := range t.Logs {
			if _, bad := path.Match(pattern, ""); bad != nil {
				err = cmp.Or(err, fmt.Errorf("append token %d: %q is not a valid pattern of log names", i+1, pattern))
			}
		}
	}
	return err
}

// checkSite refuses the requests that another site could make a browser send.
func (s *Server) checkSite(req *http.Request, needs permission, validToken bool) error {
	if req.Method == "PRI" { // the preface of HTTP/2, which names no host
		return failure(http.StatusBadRequest, "gRPC and unencrypted HTTP/2 are not supported; for OTLP, use the protocol http/protobuf")
	}
	origin, site := req.Header.Get("Origin"), req.Header.Get("Sec-Fetch-Site")
	// A shipper may use any host name, because a browser names its origin in each POST and PUT.
	// Without a token it must get 401, since rsyslog sends its password only after that.
	if origin == "" && (needs.appends() || needs == public && validToken) {
		return nil
	}
	address := &url.URL{Host: req.Host}
	host := address.Hostname()
	_, domain, _ := strings.Cut(host, ".")
	named := func(name string) bool { return strings.EqualFold(name, host) || strings.EqualFold(name, "*."+domain) }
	if _, err := netip.ParseAddr(host); err != nil && !named("localhost") && !slices.ContainsFunc(s.opts.Hosts, named) {
		return failure(http.StatusForbidden, "the host name %q is not allowed; use an IP address, or start the server with --allow-host", host)
	}
	// A proxy may change the Host header, or drop its port. A browser knows whether the request
	// is for its own origin, but reports that only over HTTPS and for localhost.
	if origin == "" || site == "same-origin" || needs == public {
		return nil
	}
	u, err := url.Parse(origin)
	if err != nil || !strings.EqualFold(u.Host, req.Host) && (site != "" || address.Port() != "" || !strings.EqualFold(u.Hostname(), host)) {
		return failure(http.StatusForbidden, "requests from the origin %q are not allowed; a proxy must pass on the Host header", origin)
	}
	return nil
}

// authorize checks the Host, Origin and Authorization headers.
func (c *call) authorize(needs permission) error {
	o := &c.server.opts
	_, token, _ := c.req.BasicAuth()
	if scheme, rest, _ := strings.Cut(c.req.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		token = strings.TrimSpace(rest)
	}
	is := func(want string) bool { return subtle.ConstantTimeCompare([]byte(token), []byte(want)) == 1 }
	appender := slices.IndexFunc(o.AppendTokens, func(t AppendToken) bool { return is(t.Token) })
	appendOnly := appender >= 0
	valid := token != "" && (is(o.Token) || is(o.ReadToken) || appendOnly)
	if err := c.server.checkSite(c.req, needs, valid); err != nil || needs == public {
		return err
	}
	c.shipper = appendOnly || needs == mayShip
	switch {
	case token == "":
		return failure(http.StatusUnauthorized, "a token is required; send the header 'Authorization: Bearer TOKEN', or the token as a Basic password")
	case !valid:
		return failure(http.StatusUnauthorized, "the token is not valid; a generated token changes when the server restarts")
	case appendOnly && !needs.appends():
		return failure(http.StatusForbidden, "this token can only append")
	case needs == mayRead:
		return nil
	case !o.Write:
		return failure(http.StatusForbidden, "the server is read-only; start it with --write to allow changes")
	case appendOnly && !o.AppendTokens[appender].allows(logName(c.req)):
		return failure(http.StatusForbidden, "this token cannot append to %q, only to: %s", logName(c.req), strings.Join(o.AppendTokens[appender].Logs, ", "))
	case is(o.ReadToken):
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
	if err := cmp.Or(s.catalog.readOnly(), c.authorize(mayWrite)); err != nil {
		reply.Write, reply.Reason = false, err.Error()
	}
	return c.reply(reply)
}
