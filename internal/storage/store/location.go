package store

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

// Location is a name in a backend. It holds no resources, and is safe for concurrent use.
// Its methods return errors that name the path.
type Location struct {
	backend Backend
	address string // the URL of the backend; "" for local files
	name    string // a local path, or a name with slashes
	given   string // the local path as the caller spelled it, if that differs from name
}

// Resolve returns the location of a path or URL. It does no I/O. fsys holds the local
// files; nil means the operating system's. If no backend is mounted for a URL, every
// operation fails with [ErrNotConnected].
//
// Only public entry points call Resolve.
func Resolve(fsys vfs.FS, path string) Location {
	address, name, ok := vfs.SplitURL(path)
	if !ok {
		return Local(fsys, path)
	}
	b, ok := mounts.Load(address)
	if !ok {
		b = unmounted{}
	}
	return Location{backend: b.(Backend), address: address, name: name}
}

// IsURL reports whether path has the form of a URL. It is for parsing arguments.
func IsURL(path string) bool {
	_, _, ok := vfs.SplitURL(path)
	return ok
}

// Local returns the location of a path that is known to be in fsys, such as the target of
// a symbolic link. A nil fsys means the operating system's.
func Local(fsys vfs.FS, path string) Location {
	l := Location{backend: local{cmp.Or(fsys, vfs.OS)}, name: vfs.LocalPath(path)}
	if l.name != path {
		l.given = path
	}
	return l
}

// At returns the location of a name in the backend b, whose URL is address. Unlike [Resolve], it works even if b has
// not been registered (mounted) for that URL.
func At(address string, b Backend, name string) Location {
	return Location{backend: b, address: address, name: name}
}

// Backend returns the backend of l. It is for the package that implements that backend.
func (l Location) Backend() Backend { return l.backend }

// Path returns the path or URL from which [Resolve] finds l again.
func (l Location) Path() string {
	if l.address == "" {
		return l.name
	}
	return strings.TrimSuffix(l.address+"/"+l.name, "/")
}

// Given is like [Location.Path], but keeps the caller's spelling of a local path that resembles a URL, such as ./s3:/x.
// Path makes that one absolute, so that a name can be joined to it.
func (l Location) Given() string { return cmp.Or(l.given, l.Path()) }

// String returns the path or URL for messages. It never contains credentials. It keeps the user name in the URL of a
// connected backend, because it tells two accounts of one host apart.
func (l Location) String() string {
	if _, ok := l.backend.(unmounted); ok {
		return vfs.Redact(l.Path())
	}
	return l.Path()
}

// Name returns the name within the backend. It is "" for the root of a URL.
func (l Location) Name() string { return l.name }

// Join returns the location of a name beneath l.
func (l Location) Join(elem ...string) Location {
	l.given = ""
	if l.address == "" {
		l.name = vfs.LocalPath(filepath.Join(l.name, filepath.Join(elem...)))
	} else {
		l.name = strings.Trim(path.Join("/", l.name, path.Join(elem...)), "/")
	}
	return l
}

// Dir returns the location that contains l.
func (l Location) Dir() Location {
	if l.address == "" {
		l.name, l.given = filepath.Dir(l.name), ""
		return l
	}
	return l.Join("..")
}

// Can reports whether the backend has all of the capabilities c.
func (l Location) Can(c Capability) bool { return l.backend.Capabilities()&c == c }

// Need returns nil if the backend has the capabilities c, and otherwise an error for the operation op. The error is
// [ErrNoPositions] if c is Positions. For other capabilities it matches [ErrNeedsFiles], or [ErrReadOnly] in object
// storage, which lacks only the capabilities that writing needs.
func (l Location) Need(op string, c Capability) error {
	switch {
	case l.Can(c):
		return nil
	case c == Positions:
		return l.Error(op, ErrNoPositions)
	}
	return cmp.Or(l.Writable(op), l.Error(op, ErrNeedsFiles))
}

// Writable returns an error that matches [ErrReadOnly] if l is in object storage, where only 'jlq mirror' writes. It
// does no I/O.
func (l Location) Writable(op string) error {
	if l.Can(Archival) {
		return l.Error(op, ErrReadOnly)
	}
	return nil
}

// Connected returns an error that matches [ErrNotConnected] if no backend serves l. It does no I/O.
func (l Location) Connected() error {
	if _, ok := l.backend.(unmounted); ok {
		return l.Error("open", ErrNotConnected)
	}
	return nil
}

// MaxBytes returns the size of the largest record or small file that can be stored at l. It does no I/O.
func (l Location) MaxBytes() int { return l.backend.MaxBytes(l.name) }

// FS returns the file system of a backend with [Segments]. With any other backend, its
// operations fail with [ErrNeedsFiles].
func (l Location) FS() vfs.FS {
	if b, ok := l.backend.(local); ok {
		return b.fs
	}
	return vfs.OS
}

// Like returns l with a backend whose new files inherit their owner, group and mode from
// the first of the models that exists; see [vfs.Like]. Only local files have those.
func (l Location) Like(models ...string) Location {
	if b, ok := l.backend.(local); ok {
		l.backend = local{vfs.Like(b.fs, models...)}
	}
	return l
}

// Error returns err as a *fs.PathError for l, or nil if err is nil.
func (l Location) Error(op string, err error) error {
	if err == nil {
		return nil
	}
	if (errors.Is(err, ErrUnavailable) || l.Can(Archival) && !errors.Is(err, fs.ErrNotExist)) && l.isFile() {
		l = l.Dir() // Report the log that the user named, and not a metadata file in it that may not even exist.
	}
	return &fs.PathError{Op: op, Path: l.String(), Err: err}
}

// isFile reports whether l names a small file, such as topic.json, as opposed to a log. A dot in the last element
// normally marks a file. In object storage a log's name can have dots too, so there only jlq's own file names count.
func (l Location) isFile() bool {
	return IsFile(l.name) && (!l.Can(Archival) || filename.Classify(path.Base(l.name)).Owner != filename.Foreign)
}

// IsFile reports whether a name in a URL is that of a small file, such as orders/topic.json.
func IsFile(name string) bool {
	_, base, _ := strings.CutLast(name, "/")
	return strings.Contains(base, ".")
}

// wrap adds the URL to an error of the backend. Local errors already name their path.
func (l Location) wrap(op string, err error) error {
	if l.address == "" {
		return err
	}
	return l.Error(op, err)
}

// Stat describes the small file, log or topic at l.
func (l Location) Stat() (Info, error) {
	info, err := l.backend.Stat(l.name)
	return info, l.wrap("stat", err)
}

// Read returns the content of the small file at l. If it has more than limit bytes, the error matches
// vfs.ErrTooLarge.
func (l Location) Read(limit int64) ([]byte, error) {
	data, err := l.backend.Read(l.name, limit)
	return data, l.wrap("read", err)
}

// List returns the sorted names in the directory at l.
func (l Location) List() ([]string, error) {
	names, err := l.backend.List(l.name)
	return names, l.wrap("list", err)
}

// Update atomically and durably replaces the small file at l with the result of change. old is nil if the file
// does not exist. The backend may call change more than once. An error of change is returned as it is.
func (l Location) Update(perm fs.FileMode, change func(old []byte) ([]byte, error)) error {
	var refused error
	err := l.backend.Update(l.name, perm, func(old []byte) (data []byte, _ error) {
		data, refused = change(old)
		return data, refused
	})
	if refused != nil && errors.Is(err, refused) && l.address != "" {
		return refused
	}
	return l.wrap("write", err)
}

// Lock takes the lock of l without waiting. data describes the holder. If the lock has another holder, the
// error matches fs.ErrExist.
func (l Location) Lock(kind LockKind, perm fs.FileMode, data []byte) (Lock, error) {
	lock, err := l.backend.Lock(l.name, kind, perm, data)
	return lock, l.wrap("lock", err)
}

// Present reports whether the [Presence] lock at l has a live holder. If reap is set and the holder has died, it
// removes the lock.
func (l Location) Present(reap bool) (bool, error) {
	present, err := l.backend.Present(l.name, reap)
	return present, l.wrap("lock", err)
}

// Lease returns the data of the lock at l, and a number that changes whenever its holder renews it. The error matches
// fs.ErrNotExist if the lock is free. Only a [Replicated] backend supports it.
func (l Location) Lease() (data []byte, revision uint64, err error) {
	r, ok := l.backend.(Replicated)
	if !ok {
		return nil, 0, l.Error("read", errors.ErrUnsupported)
	}
	data, revision, err = r.Lease(l.name)
	return data, revision, l.wrap("read", err)
}

// MetaReplicas returns how many copies of the metadata files, such as topic.json, are configured, and how many are up
// to date. It returns zeros unless the backend is [Replicated].
func (l Location) MetaReplicas(ctx context.Context) (configured, current int, err error) {
	if r, ok := l.backend.(Replicated); ok {
		configured, current, err = r.MetaReplicas(ctx)
	}
	return configured, current, l.Error("stat", err)
}

// OpenLog opens the log at l. A backend with the capability [Segments], such as local files, does not support it.
func (l Location) OpenLog(ctx context.Context) (Log, error) {
	logs, ok := l.backend.(Logs)
	if !ok {
		return nil, l.Error("open", errors.ErrUnsupported)
	}
	log, err := logs.OpenLog(ctx, l.name)
	return log, l.Error("open", err)
}

// OpenOrCreateLog is like [Location.OpenLog], but creates the log if it is missing. A new log starts at offset first.
func (l Location) OpenOrCreateLog(ctx context.Context, first uint64) (Log, error) {
	return l.OpenOrCreateCopy(ctx, first, position.NewID())
}

// OpenOrCreateCopy is like [Location.OpenOrCreateLog], but is for a copy of another log. id is the ID of the original,
// which a newly created log gets too. If id is "", the backend derives one; see [position.ID.Provisional].
func (l Location) OpenOrCreateCopy(ctx context.Context, first uint64, id position.ID) (Log, error) {
	logs, ok := l.backend.(Logs)
	if !ok {
		return nil, l.Error("create", errors.ErrUnsupported)
	}
	log, err := logs.OpenLog(ctx, l.name)
	if errors.Is(err, fs.ErrNotExist) {
		if err = logs.CreateLog(l.name, first, id); err == nil {
			log, err = logs.OpenLog(ctx, l.name)
		}
	}
	return log, l.Error("create", err)
}

// ListLogs returns the names of the logs beneath l, relative to it. A backend with the capability [Segments], such as
// local files, does not support it.
func (l Location) ListLogs() ([]string, error) {
	logs, ok := l.backend.(Logs)
	if !ok {
		return nil, l.Error("list", errors.ErrUnsupported)
	}
	names, err := logs.ListLogs(l.name)
	return names, l.Error("list", err)
}

// Remove removes the log, topic or partition at l, with everything beneath it. A backend with the capability
// [Segments], such as local files, does not support it.
func (l Location) Remove() error {
	logs, ok := l.backend.(Logs)
	if !ok {
		return l.Error("delete", errors.ErrUnsupported)
	}
	return l.Error("delete", logs.Remove(l.name))
}
