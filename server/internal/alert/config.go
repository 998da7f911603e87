package alert

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/charset"
)

// Config holds checked rules and receivers, with their secrets.
// It is immutable and safe for concurrent use.
type Config struct {
	rules     []rule
	receivers map[string]receiver
	files     []string
	stateFile string
}

// fileSpec is the layout of the file.
type fileSpec struct {
	Receivers []struct {
		Name    string       `json:"name"`
		Email   *emailSpec   `json:"email"`
		Webhook *webhookSpec `json:"webhook"`
	} `json:"receivers"`
	Rules     []ruleSpec `json:"rules"`
	StateFile string     `json:"state_file"`
}

// Load reads a configuration file and the files that it names. It contacts no receiver.
// An error gives the path, and the line and column or the name of the rule or receiver.
func Load(path string) (*Config, error) {
	data, err := readLimited(path)
	if err != nil {
		return nil, err
	}
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	c, err := parse(data, &loader{dir: filepath.Dir(abs), readFile: readLimited, files: []string{abs}})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	c.stateFile = cmp.Or(c.stateFile, abs+filename.AlertStateExt)
	if !filepath.IsAbs(c.stateFile) {
		c.stateFile = filepath.Join(filepath.Dir(abs), c.stateFile)
	}
	if slices.Contains(c.files, c.stateFile) || filepath.Ext(c.stateFile) != filename.AlertStateExt {
		return nil, fmt.Errorf("%s: state_file must name a file of its own that ends in %s", path, filename.AlertStateExt)
	}
	c.files = append(c.files, c.stateFile)
	return c, nil
}

// readLimited reads a file of the configuration. It refuses a huge one, such as a log that was named by mistake.
func readLimited(path string) ([]byte, error) {
	const maxBytes = 16 << 20
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // It was only read.
	data, err := charset.ReadAll(f, maxBytes+1)
	switch {
	case errors.Is(err, charset.ErrUnsupported):
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	case len(data) > maxBytes:
		return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("a file of the alert configuration can have at most %d MiB", maxBytes>>20)}
	}
	return data, err
}

// Files returns the absolute paths of the configuration file, the state file and every file that
// it names. They may hold secrets. A nil Config has no files.
func (c *Config) Files() []string {
	if c == nil {
		return nil
	}
	return slices.Clone(c.files)
}

func parse(data []byte, l *loader) (*Config, error) {
	var spec fileSpec
	if err := decodeStrict(data, &spec); err != nil {
		return nil, err
	}
	c := &Config{receivers: map[string]receiver{}, stateFile: spec.StateFile}
	names := map[string]bool{}
	for i, s := range spec.Receivers {
		err := claimName(names, s.Name)
		switch {
		case err != nil:
			return nil, fmt.Errorf("receiver %d: %w", i+1, err)
		case (s.Email == nil) == (s.Webhook == nil):
			err = errors.New("set either email or webhook")
		case s.Email != nil:
			c.receivers[s.Name], err = newEmail(s.Email, l)
		default:
			c.receivers[s.Name], err = newWebhook(s.Webhook, l)
		}
		if err != nil {
			return nil, fmt.Errorf("receiver %q: %w", s.Name, err)
		}
	}
	clear(names)
	for i, s := range spec.Rules {
		if err := claimName(names, s.Name); err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		r, err := newRule(s, c.receivers)
		if err != nil {
			return nil, fmt.Errorf("rule %q: %w", s.Name, err)
		}
		c.rules = append(c.rules, r)
	}
	c.files = l.files
	return c, nil
}

// claimName checks the name of a rule or receiver and adds it to taken.
func claimName(taken map[string]bool, name string) error {
	switch {
	case name == "":
		return errors.New("name is required")
	case strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("the name %q has a control character; remove it", name)
	case taken[name]:
		return fmt.Errorf("the name %q is used twice; choose another", name)
	}
	taken[name] = true
	return nil
}

// loader reads the files that a configuration names, and remembers their paths.
type loader struct {
	dir      string // the directory against which relative names are resolved
	readFile func(string) ([]byte, error)
	files    []string
}

// read returns the text of the file that is the value of key, without final line breaks.
func (l *loader) read(key, name string) (string, error) {
	if !filepath.IsAbs(name) {
		name = filepath.Join(l.dir, name)
	}
	data, err := l.readFile(name)
	if err != nil {
		// The name is left out, because it may be the secret itself, written there by mistake.
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			err = pathErr.Err
		}
		return "", fmt.Errorf("%s: %w; name a readable file, absolute or relative to %s", key, err, l.dir)
	}
	if !slices.Contains(l.files, name) {
		l.files = append(l.files, name)
	}
	text := strings.TrimRight(string(data), "\r\n")
	if text == "" {
		return "", fmt.Errorf("%s: %s is empty; put the value in it", key, name)
	}
	return text, nil
}

// tlsConfig trusts the certificates in caFile, or those of the system if caFile is empty.
func (l *loader) tlsConfig(caFile string) (*tls.Config, error) {
	if caFile == "" {
		return &tls.Config{}, nil
	}
	text, err := l.read("ca_file", caFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("ca_file: %s holds no certificate; use the PEM format", caFile)
	}
	return &tls.Config{RootCAs: roots}, nil
}
