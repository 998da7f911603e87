package vfs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
)

// ErrNeedsFiles reports an operation that only local files support.
var ErrNeedsFiles = errors.New("supported only for local files; copy the log to a directory with 'jlq mirror'")

// SplitURL divides a nats://, tls:// or s3:// URL into an address and a name. It also accepts what
// filepath.Join and filepath.Dir make of a URL, because programs treat URLs as paths.
func SplitURL(path string) (address, name string, ok bool) {
	path = strings.TrimPrefix(path, `.\`)
	if !strings.HasPrefix(path, "nats:") && !strings.HasPrefix(path, "tls:") && !strings.HasPrefix(path, "s3:") {
		return "", "", false
	}
	scheme, rest, _ := strings.Cut(filepath.ToSlash(path), ":")
	if !strings.HasPrefix(rest, "/") {
		return "", "", false
	}
	hosts, name, _ := strings.Cut(strings.TrimLeft(rest, "/"), "/")
	return scheme + "://" + hosts, strings.Trim(name, "/"), true
}

// LocalPath returns a spelling of a local path that still names local files after a name is
// joined to it. That is the path itself, except for one such as ./s3:/x: filepath.Join would
// drop its "./" and leave a URL, so it is made absolute.
func LocalPath(path string) string {
	if !strings.Contains(path, ":") {
		return path
	}
	if _, _, ok := SplitURL(filepath.Join(path, "name")); !ok {
		return path
	}
	absolute, err := filepath.Abs(path)
	if err != nil {
		return path // without a working directory, using the path fails too
	}
	return absolute
}

// Redact removes the user, password or token from a URL. It returns any other path as it is.
func Redact(path string) string {
	if _, _, ok := SplitURL(path); !ok {
		return path
	}
	scheme, rest, _ := strings.Cut(path, ":/")
	if _, host, found := strings.CutLast(rest, "@"); found {
		return scheme + "://" + host
	}
	return path
}

// urlFS is osFS, except that it refuses a URL instead of taking it for a relative path.
type urlFS struct{ osFS }

func refuseURL(op, path string) error {
	if _, _, ok := SplitURL(path); ok {
		return &fs.PathError{Op: op, Path: Redact(path), Err: ErrNeedsFiles}
	}
	return nil
}

func (u urlFS) Stat(name string) (Info, error) {
	if err := refuseURL("stat", name); err != nil {
		return Info{}, err
	}
	return u.osFS.Stat(name)
}

func (u urlFS) Lstat(name string) (Info, error) {
	if err := refuseURL("stat", name); err != nil {
		return Info{}, err
	}
	return u.osFS.Lstat(name)
}

func (u urlFS) List(name string) ([]string, error) {
	if err := refuseURL("list", name); err != nil {
		return nil, err
	}
	return u.osFS.List(name)
}

func (u urlFS) Open(name string, flag int, perm fs.FileMode) (File, error) {
	if err := refuseURL("open", name); err != nil {
		return nil, err
	}
	return u.osFS.Open(name, flag, perm)
}

func (u urlFS) Mkdir(name string, perm fs.FileMode) error {
	if err := refuseURL("mkdir", name); err != nil {
		return err
	}
	return u.osFS.Mkdir(name, perm)
}

func (u urlFS) Lock(name string) (Lock, error) {
	if err := refuseURL("lock", name); err != nil {
		return nil, err
	}
	return u.osFS.Lock(name)
}
