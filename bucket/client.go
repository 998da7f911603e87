package bucket

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"example.com/jlq/internal/record/charset"
)

const (
	idleConnections = 32
	firstPause      = 50 * time.Millisecond // between attempts; it doubles
	longestPause    = 2 * time.Second
	maxReplyBytes   = 8 << 20   // unless it is an object; a listing has at most 1,000 keys of 1 KB, before escaping
	sendBuffer      = 4 << 20   // in bytes; the default limit of Linux
	slowUpload      = 256 << 10 // the bytes that an upload must send in half of the timeout
	largeUpload     = 256 << 10 // in bytes; such a request waits for the store's consent
)

// client implements archive.Objects. The package comment says why it is not that of minio-go.
type client struct {
	config
	transport *http.Transport
	keys      keyring
	upload    http.Header // the headers to add to each upload
	pageSize  int         // the most keys to request in one page of a listing
	accepted  atomic.Bool // a request has succeeded, so the credentials were valid at some time
	lockable  atomic.Bool // the bucket is known to have Object Lock
}

func newClient(conf config) (*client, error) {
	upload, err := uploadHeaders(conf.UploadHeaders)
	if err != nil {
		return nil, err
	}
	c := &client{config: conf, keys: keyring{current: conf.firstKeys()}, upload: upload, pageSize: 1000, transport: &http.Transport{
		Proxy:                 proxy,
		DisableCompression:    true,
		MaxIdleConnsPerHost:   idleConnections,
		IdleConnTimeout:       time.Minute,
		TLSHandshakeTimeout:   conf.Timeout,
		ExpectContinueTimeout: time.Second,
	}}
	if conf.caBundle != "" {
		pem, err := charset.ReadFile(conf.caBundle)
		if err != nil {
			return nil, fmt.Errorf("cannot read the CA bundle: %v", err)
		}
		c.transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !c.transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("the CA bundle %s has no PEM certificate", conf.caBundle)
		}
	}
	return c, nil
}

// proxy keeps the credentials of a role away from a proxy, which could not reach a link-local service anyway.
func proxy(r *http.Request) (*url.URL, error) {
	if ip, err := netip.ParseAddr(r.URL.Hostname()); err == nil && ip.IsLinkLocalUnicast() {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}

// request describes a call of the S3 API.
type request struct {
	method string
	key    string // the object's key; "" addresses the bucket itself
	query  url.Values
	header http.Header
	body   []byte
	// read consumes a successful reply. If it returns an error other than a *failure, the request is
	// retried.
	read func(*http.Response) error
}

// do sends a request until it succeeds, fails for good, or has kept failing for the timeout.
func (c *client) do(ctx context.Context, r request) error {
	var deadline time.Time
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		keys, err := c.attempt(ctx, r)
		if err == nil {
			c.accepted.Store(true)
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		f, refused := errors.AsType[*failure](err)
		if refused && (f.kind != fs.ErrPermission || !c.renew(ctx, f, keys)) {
			return err
		}
		// The time counts from the first failure, because a long transfer also deserves a retry.
		if deadline.IsZero() {
			deadline = time.Now().Add(c.Timeout)
			if errors.Is(err, errStalled) {
				deadline = deadline.Add(-c.Timeout / 2)
			}
		}
		left := time.Until(deadline)
		if left <= 0 && refused {
			return err
		}
		if left <= 0 {
			return failf(ErrUnavailable, "the object store at %s is unavailable after %v: %v; check the endpoint, or try again later", c.Endpoint, c.Timeout, err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(min(left, pause/2+rand.N(pause/2))):
		}
	}
}

var errStalled = errors.New("it stopped responding")

// attempt sends a request once, and returns the credentials that it used. It gives up when no data has
// moved for half of the timeout.
func (c *client) attempt(ctx context.Context, r request) (credentials.Value, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(c.Timeout/2, func() { cancel(errStalled) })
	defer watchdog.Stop()
	moved := func() { watchdog.Reset(c.Timeout / 2) }

	keys, err := c.currentKeys(ctx)
	if err != nil {
		return keys, err
	}
	moved()
	req, err := c.sign(ctx, r, keys)
	if err != nil {
		return keys, err
	}
	if len(r.body) > 0 {
		// The kernel takes up to sendBuffer bytes at once, and does not tell when it has sent them.
		patience := c.Timeout / 2 * time.Duration(1+min(len(r.body), sendBuffer)/slowUpload)
		upload := &watched{reader: bytes.NewReader(r.body), moved: func() { watchdog.Reset(patience) }}
		defer upload.detach()
		req.Body = io.NopCloser(upload)
	}
	// Unlike an http.Client, this follows no redirect, which would take the token to another host.
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return keys, transportError(ctx, err, keys)
	}
	body := resp.Body
	defer body.Close()
	moved()
	resp.Body = io.NopCloser(&watched{reader: body, moved: moved})
	return keys, transportError(ctx, c.receive(r, resp, keys), keys)
}

// receive passes a successful reply to r.read, and explains any other.
func (c *client) receive(r request, resp *http.Response, keys credentials.Value) error {
	success := resp.StatusCode/100 == 2
	if success && r.method == http.MethodGet && r.key != "" && resp.Header.Get("Etag") != "" {
		return r.read(resp) // an object may hold anything
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxReplyBytes))
	if err != nil {
		return fmt.Errorf("the reply was cut off: %w", err)
	}
	// Amazon S3 can fail after it has sent the status 200, and its error document can be cut short too.
	var reply errorReply
	if xml.Unmarshal(data, &reply) == nil || reply.XMLName.Local == "Error" || !success {
		return c.replyError(r, resp, reply, keys)
	}
	resp.Body = io.NopCloser(bytes.NewReader(data))
	return r.read(resp)
}

// sign returns the HTTP request for r, without its body.
func (c *client) sign(ctx context.Context, r request, keys credentials.Value) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, r.method, c.Endpoint+"/"+s3utils.EncodePath(r.key), nil)
	if err != nil {
		return nil, failf(nil, "invalid request: %v", err)
	}
	req.URL.RawQuery = r.query.Encode()
	req.ContentLength = int64(len(r.body))
	maps.Copy(req.Header, r.header)
	sum := sha256.Sum256(r.body)
	req.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	req.Header.Set("User-Agent", "jlq")
	req = signer.SignV4(*req, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, c.Region)
	if len(r.body) >= largeUpload {
		// A store that refuses in the middle of an upload resets the connection, and its reason is lost.
		req.Header.Set("Expect", "100-continue")
	}
	return req, nil
}

// watched is a body that reports its progress.
type watched struct {
	mu     sync.Mutex
	reader io.Reader
	moved  func()
}

func (w *watched) Read(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reader == nil {
		return 0, io.ErrClosedPipe
	}
	// A chunked body fills all of p before it returns, which would hide the progress.
	n, err := w.reader.Read(p[:min(len(p), 32<<10)])
	if n > 0 {
		w.moved()
	}
	return n, err
}

// detach ends the use of the caller's data. After an early reply, the transport may still be sending it.
func (w *watched) detach() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reader = nil
}
