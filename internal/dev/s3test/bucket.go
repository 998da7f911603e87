package s3test

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// Bucket is a bucket and the proxy in front of it. The methods that read and change objects
// bypass the proxy, and fail the test on an error.
type Bucket struct {
	*Proxy
	Kind    Kind
	Address string // s3://NAME
	Direct  string // the endpoint of the server, without the proxy

	t      testing.TB
	server *server
	path   string // /NAME
}

var buckets atomic.Int64

// NewBucket creates an empty bucket. It skips t below level CI, or if the server is not in PATH.
func NewBucket(t testing.TB, kind Kind) *Bucket {
	t.Helper()
	return newBucket(t, kind, nil)
}

// NewLockedBucket is like [NewBucket], but the bucket has versions and Object Lock.
func NewLockedBucket(t testing.TB, kind Kind) *Bucket {
	t.Helper()
	return newBucket(t, kind, http.Header{"X-Amz-Bucket-Object-Lock-Enabled": {"true"}})
}

func newBucket(t testing.TB, kind Kind, header http.Header) *Bucket {
	t.Helper()
	s, name := need(t, kind), ""
	// SeaweedFS sometimes answers 500, and may have created the bucket in part.
	err := s.retry(func() error {
		name = fmt.Sprintf("bucket-%d", buckets.Add(1))
		_, err := s.call("PUT", "/"+name, header, nil)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return &Bucket{Proxy: startProxy(t, s.host), Kind: kind, Address: "s3://" + name, Direct: "http://" + s.host, t: t, server: s, path: "/" + name}
}

// Environ returns the environment of this process, with AWS variables that select only the proxy.
func (b *Bucket) Environ() []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "AWS_") })
	return append(env, "AWS_ENDPOINT_URL_S3="+b.Endpoint, "AWS_REGION="+Region, "AWS_ACCESS_KEY_ID="+AccessKey, "AWS_SECRET_ACCESS_KEY="+SecretKey,
		"AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull, "AWS_EC2_METADATA_DISABLED=true")
}

// Do sends a request about an object, and returns the body of the reply. query may be empty.
func (b *Bucket) Do(method, key, query string, body []byte) (reply []byte, err error) {
	// SeaweedFS can answer 500 while it allocates the volumes of a new bucket. Any client must retry that.
	failed := b.server.retry(func() error {
		if reply, err = b.server.call(method, b.path+"/"+s3utils.EncodePath(key)+"?"+query, nil, body); errors.Is(err, errServer) {
			return err
		}
		return nil
	})
	return reply, cmp.Or(failed, err)
}

var errServer = errors.New("server error")

func (b *Bucket) must(data []byte, err error) []byte {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
	return data
}

// Get returns the content of an object.
func (b *Bucket) Get(key string) []byte { return b.must(b.Do("GET", key, "", nil)) }

// Put creates or overwrites an object.
func (b *Bucket) Put(key string, data []byte) { b.must(b.Do("PUT", key, "", data)) }

// Delete deletes an object. In a bucket with versions, it adds a delete marker.
func (b *Bucket) Delete(key string) { b.must(b.Do("DELETE", key, "", nil)) }

// Keys returns the sorted keys of all objects.
func (b *Bucket) Keys() (keys []string) {
	b.t.Helper()
	for query := (url.Values{"list-type": {"2"}}); ; {
		var page struct {
			Keys                  []string `xml:"Contents>Key"`
			IsTruncated           bool
			NextContinuationToken string
		}
		b.must(nil, xml.Unmarshal(b.must(b.Do("GET", "", query.Encode(), nil)), &page))
		if keys = append(keys, page.Keys...); !page.IsTruncated {
			slices.Sort(keys)
			return keys
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

// call sends a signed request. It keeps no connection open, because some tests count goroutines.
func (s *server) call(method, path string, header http.Header, body []byte) ([]byte, error) {
	req, err := http.NewRequest(method, "http://"+s.host+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(body)))
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	resp, err := client.Do(signer.SignV4(*req, AccessKey, SecretKey, "", Region))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, data)
	}
	if resp.StatusCode >= http.StatusInternalServerError {
		err = errors.Join(errServer, err)
	}
	return data, err
}
