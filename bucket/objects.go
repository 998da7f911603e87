package bucket

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"net/http"
	"net/url"
	"strings"
	"time"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/storage/store"
)

// Get asks a listing about an object that is denied. Amazon S3 reports a missing key as a denial
// to a user who may not list the bucket, and a policy may permit only the listing of a prefix.
func (c *client) Get(ctx context.Context, key string, part archive.Part) (archive.Object, error) {
	object, err := c.get(ctx, key, part)
	if _, code := refusal(err); code != "AccessDenied" || part.Version != "" {
		return object, err
	}
	listed := false
	listErr := c.listPrefix(ctx, key, func(rest string) error {
		listed = listed || rest == ""
		return nil
	})
	switch {
	case errors.Is(listErr, fs.ErrPermission):
		return object, fmt.Errorf("%w; without s3:ListBucket, a missing object is also denied", err)
	case listErr != nil:
		return object, listErr
	case !listed:
		return object, failf(fs.ErrNotExist, "the object %s does not exist", key)
	}
	return c.get(ctx, key, part) // it may have been created since the denial
}

// get makes one request. It needs a second one only if the object ends before the part, because
// that reply does not describe the object.
func (c *client) get(ctx context.Context, key string, part archive.Part) (object archive.Object, err error) {
	if part.At < 0 || part.Length <= 0 {
		return object, fmt.Errorf("%s: invalid range of %d bytes at %d", key, part.Length, part.At)
	}
	part.Length = min(part.Length, math.MaxInt64-part.At)
	r := request{method: http.MethodGet, key: key, query: url.Values{}}
	if part.Version != "" {
		r.query.Set("versionId", part.Version)
	}
	r.header = http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", part.At, part.At+part.Length-1)}}
	r.read = func(resp *http.Response) (err error) {
		object, err = readPart(resp, key, part)
		return err
	}
	err = c.do(ctx, r)
	if status, _ := refusal(err); status != http.StatusRequestedRangeNotSatisfiable {
		return object, err
	}

	if object, err = c.head(ctx, key, r.query); err == nil && (object.Size < 0 || object.Size > part.At) {
		return archive.Object{}, failf(ErrUnavailable, "the object %s changed while it was read; try again", key)
	}
	return object, err
}

// head returns an object without its data.
func (c *client) head(ctx context.Context, key string, query url.Values) (object archive.Object, err error) {
	err = c.do(ctx, request{method: http.MethodHead, key: key, query: query, read: func(resp *http.Response) error {
		object = describe(resp, resp.ContentLength)
		return nil
	}})
	return object, err
}

// readPart reads the reply to a request for part, and checks that it is that part.
func readPart(resp *http.Response, key string, part archive.Part) (archive.Object, error) {
	// A store may answer with the whole object if the part covers it.
	first, last, size := int64(0), resp.ContentLength-1, resp.ContentLength
	if resp.StatusCode == http.StatusPartialContent {
		if _, err := fmt.Sscanf(resp.Header.Get("Content-Range"), "bytes %d-%d/%d", &first, &last, &size); err != nil {
			size = -1
		}
	}
	object := describe(resp, size)
	if size == 0 && object.ETag != "" {
		return object, nil
	}
	length := min(part.Length, size-part.At)
	if object.ETag == "" || size < 0 || length < 0 || first != part.At || last != first+length-1 || resp.ContentLength >= 0 && resp.ContentLength != length {
		return archive.Object{}, failf(nil, "the reply is not the requested %d bytes at %d of the object %s; check the endpoint and any proxy", part.Length, part.At, key)
	}
	object.Data = make([]byte, length)
	if _, err := io.ReadFull(resp.Body, object.Data); err != nil {
		return archive.Object{}, fmt.Errorf("the reply was cut off: %w", err)
	}
	return object, nil
}

// describe returns an object without its data.
func describe(resp *http.Response, size int64) archive.Object {
	modified, _ := http.ParseTime(resp.Header.Get("Last-Modified")) // the zero time means unknown
	return archive.Object{Size: size, ETag: resp.Header.Get("Etag"), ModTime: modified}
}

// Put gives every upload a condition, because a bucket's policy can require one.
func (c *client) Put(ctx context.Context, key string, data []byte, condition archive.Condition) (string, error) {
	if condition.Absent || condition.ETag != "" {
		return c.put(ctx, key, data, condition)
	}
	etag, err := c.put(ctx, key, data, archive.Condition{Absent: true})
	// An encrypted object gets a new ETag from each writer, even for the same data.
	const tries = 8
	for i := 0; i < tries && errors.Is(err, store.ErrConflict); i++ {
		var old archive.Object
		if old, err = c.head(ctx, key, nil); err == nil {
			etag, err = c.put(ctx, key, data, archive.Condition{ETag: old.ETag, Unquoted: condition.Unquoted})
		}
	}
	return etag, err
}

// put uploads in a single part, because some stores ignore the condition of a multipart upload.
func (c *client) put(ctx context.Context, key string, data []byte, condition archive.Condition) (etag string, err error) {
	sum := md5.Sum(data) // the checksum that all stores verify, and that Object Lock requires
	header := http.Header{"Content-Md5": {base64.StdEncoding.EncodeToString(sum[:])}}
	maps.Copy(header, c.upload)
	if condition.Absent {
		header.Set("If-None-Match", "*")
	}
	if condition.ETag != "" {
		if condition.Unquoted {
			condition.ETag = strings.Trim(condition.ETag, `"`)
		}
		header.Set("If-Match", condition.ETag)
	}
	if c.ObjectLock > 0 {
		if err := c.checkLockable(ctx); err != nil {
			return "", err
		}
		until := time.Now().Add(c.ObjectLock).Add(time.Second) // the format rounds down
		header.Set("X-Amz-Object-Lock-Mode", "COMPLIANCE")
		header.Set("X-Amz-Object-Lock-Retain-Until-Date", until.UTC().Format(time.RFC3339))
	}
	err = c.do(ctx, request{method: http.MethodPut, key: key, header: header, body: data, read: func(resp *http.Response) error {
		if etag = resp.Header.Get("Etag"); etag == "" {
			return c.notS3()
		}
		return nil
	}})
	return etag, err
}

// checkLockable fails unless the bucket has Object Lock. Some stores would otherwise accept an object,
// and ignore its retention.
func (c *client) checkLockable(ctx context.Context) error {
	if c.lockable.Load() {
		return nil
	}
	lock, err := getXML[struct{ ObjectLockEnabled string }](ctx, c, url.Values{"object-lock": {""}})
	status, code := refusal(err)
	if err == nil && lock.ObjectLockEnabled != "Enabled" || code == "ObjectLockConfigurationNotFoundError" || status == http.StatusNotImplemented {
		return errors.New("the bucket does not have Object Lock, so the objects would be unprotected; use a bucket that was created with it")
	}
	if err != nil {
		return fmt.Errorf("cannot check that the bucket has Object Lock: %w", err)
	}
	c.lockable.Store(true)
	return nil
}

// notS3 returns the error for a successful reply that makes no sense.
func (c *client) notS3() error {
	return failf(nil, "the reply from %s is not that of an S3 store; check the endpoint and any proxy", c.Endpoint)
}

// Store returns the URL that identifies the bucket.
func (c *client) Store() string { return c.identity }
