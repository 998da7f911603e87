package alert

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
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
	e := &email{mode: cmp.Or(s.TLS, "starttls"), username: s.Username}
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
	host, err = asciiDomain(host)
	if err != nil {
		return nil, fmt.Errorf("server: %w", err)
	}
	e.server = net.JoinHostPort(host, port)
	e.from, err = parseAddress(s.From)
	if err != nil {
		return nil, fmt.Errorf("from: %w", err)
	}
	for _, text := range s.To {
		to, err := parseAddress(text)
		if err != nil {
			return nil, fmt.Errorf("to: %w", err)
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

// parseAddress parses one address, and converts its domain to ASCII, which every server accepts.
func parseAddress(text string) (*mail.Address, error) {
	a, err := mail.ParseAddress(text)
	if err != nil {
		return nil, fmt.Errorf("%q is not one address, such as ops@example.com", text)
	}
	local, domain := splitAddress(a)
	domain, err = asciiDomain(domain)
	if err != nil {
		return nil, err
	}
	a.Address = local + "@" + domain
	return a, nil
}

// splitAddress splits at the last @, because a quoted local part can have others.
func splitAddress(a *mail.Address) (local, domain string) {
	local, domain, _ = strings.CutLast(a.Address, "@")
	return local, domain
}

// asciiDomain returns the form of a domain that DNS and SMTP use (RFC 5890).
func asciiDomain(domain string) (string, error) {
	if isASCII(domain) { // IDNA would refuse an IP address in brackets, and a host name with an underscore.
		return domain, nil
	}
	ascii, err := idna.Lookup.ToASCII(domain)
	if err != nil {
		return "", fmt.Errorf("%q is not a valid international domain (%v); correct it, or write its xn-- form", domain, err)
	}
	return ascii, nil
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}
