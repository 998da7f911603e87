package remote

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"strings"
	"sync"
)

// ErrNotConnected reports a URL that no mounted store serves.
var ErrNotConnected = errors.New("not connected to this cluster; call cluster.Connect, and use the result of Cluster.Path")

// Split divides a URL into the address of its store and a name. It also accepts what
// filepath.Join and filepath.Dir make of a URL, so callers can treat URLs as paths.
func Split(path string) (address, name string, ok bool) {
	path = strings.TrimPrefix(path, `.\`)
	if !strings.HasPrefix(path, "nats:") && !strings.HasPrefix(path, "tls:") {
		return "", "", false
	}
	scheme, rest, _ := strings.Cut(filepath.ToSlash(path), ":")
	if !strings.HasPrefix(rest, "/") {
		return "", "", false
	}
	hosts, name, _ := strings.Cut(strings.TrimLeft(rest, "/"), "/")
	return scheme + "://" + hosts, strings.Trim(name, "/"), true
}

// IsURL reports whether path starts with nats:// or tls://.
func IsURL(path string) bool {
	_, _, ok := Split(path)
	return ok
}

// Join is like filepath.Join, but keeps the form of a URL.
func Join(elem ...string) string {
	path := filepath.Join(elem...)
	if address, name, ok := Split(path); ok && IsURL(elem[0]) {
		return strings.TrimSuffix(address+"/"+name, "/")
	}
	return path
}

// Dir is like filepath.Dir, but keeps the form of a URL.
func Dir(path string) string { return Join(filepath.Dir(path)) }

// Redact removes the password or token from a URL.
func Redact(url string) string {
	scheme, rest, _ := strings.Cut(url, ":/")
	if at := strings.LastIndexByte(rest, '@'); at >= 0 && IsURL(url) {
		return scheme + "://" + rest[at+1:]
	}
	return url
}

var mounts = struct {
	sync.RWMutex
	stores map[string]Store
}{stores: map[string]Store{}}

// Mount makes the names of s available under prefix until unmount is called. prefix is
// address, with a suffix if another store is mounted there.
func Mount(address string, s Store) (prefix string, unmount func()) {
	mounts.Lock()
	defer mounts.Unlock()
	prefix = address
	for n := 2; mounts.stores[prefix] != nil; n++ {
		prefix = fmt.Sprintf("%s#%d", address, n)
	}
	mounts.stores[prefix] = s
	return prefix, func() {
		mounts.Lock()
		defer mounts.Unlock()
		delete(mounts.stores, prefix)
	}
}

// Find returns the store of a URL and the name within it.
func Find(url string) (s Store, name string, err error) {
	address, name, _ := Split(url)
	mounts.RLock()
	defer mounts.RUnlock()
	if s = mounts.stores[address]; s == nil {
		return nil, "", Error("open", url, ErrNotConnected)
	}
	return s, name, nil
}

// IsFile reports whether a name in a store is that of a file such as orders/topic.json.
func IsFile(name string) bool {
	slash := strings.LastIndexByte(name, '/')
	return slash >= 0 && strings.Contains(name[slash:], ".")
}

// Error returns err as a *fs.PathError for url, or nil if err is nil.
func Error(op, url string, err error) error {
	if err == nil {
		return nil
	}
	url = Join(Redact(url))
	if _, name, _ := Split(url); errors.Is(err, ErrUnavailable) && IsFile(name) {
		url = Dir(url) // the user named the log, which may not have this file
	}
	return &fs.PathError{Op: op, Path: url, Err: err}
}

// Open calls [Store.Open] for a URL.
func Open(url string) (Log, error) {
	s, name, err := Find(url)
	if err != nil {
		return nil, err
	}
	log, err := s.Open(name)
	return log, Error("open", url, err)
}

// OpenOrCreate is like [Open], but creates a missing log with the first offset first.
func OpenOrCreate(url string, first uint64) (Log, error) {
	s, name, err := Find(url)
	if err != nil {
		return nil, err
	}
	log, err := s.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		if err = s.Create(name, first); err == nil {
			log, err = s.Open(name)
		}
	}
	return log, Error("create", url, err)
}

// MaxBytes returns [Store.MaxBytes] for a URL. For any other path, or if the store is not
// mounted, it returns math.MaxInt.
func MaxBytes(path string) int {
	if IsURL(path) {
		if s, _, err := Find(path); err == nil {
			return s.MaxBytes()
		}
	}
	return math.MaxInt
}

// Update calls [Store.Update] for a URL.
func Update(url string, change func(old []byte) ([]byte, error)) error {
	s, name, err := Find(url)
	if err != nil {
		return err
	}
	var refused error
	err = s.Update(name, func(old []byte) (data []byte, _ error) {
		data, refused = change(old)
		return data, refused
	})
	if refused != nil {
		return refused
	}
	return Error("write", url, err)
}

// Acquire calls [Store.Lease] for a URL.
func Acquire(url string, data []byte) (Lease, error) {
	s, name, err := Find(url)
	if err != nil {
		return nil, err
	}
	lease, err := s.Lease(name, data)
	return lease, Error("lock", url, err)
}
