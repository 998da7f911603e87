package archive

import (
	"context"
	"time"
)

// Objects is a bucket. It is safe for concurrent use.
//
// A method retries a failure that may pass, within a timeout. Its error then matches
// [example.com/jlq/internal/storage/store.ErrUnavailable]. A denial matches fs.ErrPermission.
// Only the store's own statement that a key or version does not exist matches fs.ErrNotExist,
// so a missing bucket does not. No error contains a secret.
type Objects interface {
	// Store tells this bucket from one of the same name elsewhere. It does no I/O.
	Store() string

	// Get reads a part of an object. The data is shorter than requested only if the object
	// ends sooner, and is empty if the object ends before the part. If the store must restore
	// the object first, the error matches store.ErrCold.
	Get(ctx context.Context, key string, part Part) (Object, error)

	// Put stores an object atomically and returns its ETag. If the condition is false, the error
	// matches store.ErrConflict. That can also be the effect of an attempt whose reply was lost.
	Put(ctx context.Context, key string, data []byte, condition Condition) (etag string, err error)

	// List passes to each the names directly beneath dir, which is "" or has no slash at either end.
	// A name that has keys beneath it ends in a slash. The order is unspecified. An error of each
	// ends the listing and is returned.
	List(ctx context.Context, dir string, each func(name string) error) error

	// Versions returns the IDs of the versions of key that hold data, newest first, and at most
	// [MaxVersions]. It returns none if the store keeps no versions, or does not let this user list them.
	Versions(ctx context.Context, key string) ([]string, error)
}

// MaxVersions bounds the search for an intact version. A catalog gets one with every update.
const MaxVersions = 10_000

// Part selects the bytes [At, At+Length) of an object. Length must be positive.
type Part struct {
	At, Length int64
	Version    string // a result of [Objects.Versions]; "" means the current version
}

// Object is the result of [Objects.Get].
type Object struct {
	Data    []byte
	Size    int64 // the size of the whole object in bytes, even if Data is only a part
	ETag    string
	ModTime time.Time
}

// Condition restricts a [Objects.Put]. The zero value always holds.
type Condition struct {
	Absent bool // the key must have no current version
	// If ETag is not "", the object's current version must have this ETag. Some stores also allow the put if the object
	// does not exist.
	ETag string
	// Unquoted omits the quotes of any ETag that the put sends, including one that it looks up to replace an object.
	// HTTP requires the quotes, but Ceph's gateway takes them for a part of the ETag.
	Unquoted bool
}
