package bucket

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/storage/store"
)

// pipes is a listener without sockets, so that a synctest bubble can advance its clock.
type pipes chan net.Conn

func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p pipes) Close() error   { close(p); return nil }

func (p pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// simulate returns a client with the default timeout, whose requests go to handler. It must run in a bubble.
// With env, its credentials come from there.
func simulate(t *testing.T, handler http.HandlerFunc, env ...string) (c *client, dials *atomic.Int64) {
	o := options("http://127.0.0.1:1")
	o.Timeout, o.SessionToken = 0, "testtoken"
	if env != nil {
		o.AccessKeyID, o.SecretAccessKey = "", ""
	}
	c, dials = dial(t, "s3://logs", o, env...), new(atomic.Int64)
	listener, server := make(pipes), &http.Server{Handler: handler}
	go server.Serve(listener)
	t.Cleanup(func() {
		synctest.Wait()
		server.Close()
		time.Sleep(time.Hour) // the handlers end
	})
	c.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		dials.Add(1)
		near, far := net.Pipe()
		listener <- far
		return near, nil
	}
	return c, dials
}

func serveObject(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Etag", `"tag"`)
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader("0123456789"))
}

func TestReplies(t *testing.T) {
	kinds := []error{ErrUnavailable, fs.ErrPermission, fs.ErrNotExist, store.ErrConflict}
	for _, test := range []struct {
		status     int
		code, want string
		kind       error
	}{
		{503, "SlowDown", "the object store at http://127.0.0.1:1/logs is unavailable after 30s: GET /key: 503 SlowDown", ErrUnavailable},
		{500, "InternalError", "InternalError", ErrUnavailable},
		{502, "", "502 Bad Gateway", ErrUnavailable},
		{429, "", "429", ErrUnavailable},
		{409, "ConditionalRequestConflict", "409", ErrUnavailable},
		{409, "ConcurrentModification", "409", ErrUnavailable},
		{400, "RequestTimeout", "400", ErrUnavailable},
		{403, "AccessDenied", "denied access (GET /key: 403 AccessDenied: the reason map[", fs.ErrPermission},
		{403, "testsecret", "denied access", fs.ErrPermission},
		{503, "testtoken", "unavailable", ErrUnavailable},
		{400, "ExpiredToken", "ExpiredToken", fs.ErrPermission},
		{403, "RequestTimeTooSkewed", "clock", fs.ErrPermission},
		{403, "InvalidObjectState", "storage class", nil},
		{404, "NoSuchKey", "the object key does not exist", fs.ErrNotExist},
		{404, "", "404 Not Found", nil},
		{307, "TemporaryRedirect", "307", ErrUnavailable},
		{400, "InvalidRequest", "400 InvalidRequest: the reason", nil},
		{301, "PermanentRedirect", "set AWS_REGION=eu-north-1", nil},
		{501, "NotImplemented", "501", nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int64
			c, _ := simulate(t, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.RawQuery == "" { // not the listing after a denial
					requests.Add(1)
				}
				w.Header().Set("Location", "/elsewhere")
				if test.status == http.StatusMovedPermanently {
					w.Header().Set("X-Amz-Bucket-Region", "eu-north-1")
				}
				w.WriteHeader(test.status)
				fmt.Fprintf(w, "<Error><Code>%s</Code><Message>the\n reason %v testsecret</Message></Error>", test.code, r.Header)
			})
			_, err := c.Get(t.Context(), "key", whole)
			require.ErrorContains(t, err, test.want)
			require.NotRegexp(t, "testkey|testsecret|testtoken|Signature=[0-9a-f]|cluster", err.Error())
			for _, kind := range kinds {
				require.Equal(t, kind == test.kind, errors.Is(err, kind), "%v: %v", err, kind)
			}
			require.Equal(t, test.kind == ErrUnavailable, requests.Load() > 1, err)
		})
	}
}

func TestTransientReplies(t *testing.T) {
	for code, status := range map[string]int{
		"InternalError": 200, "Unheard": 200, "TemporaryRedirect": 307, "RequestTimeout": 400, "KMS.ThrottlingException": 400,
		"ThrottlingException": 400, "OperationAborted": 409, "ConditionalRequestConflict": 409, "SlowDown": 503, "RequestTimeTooSkewed": 403,
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int64
			objects := newMemoryStore()
			c, _ := simulate(t, func(w http.ResponseWriter, r *http.Request) {
				if requests.Add(1)%2 == 1 {
					objects.ServeHTTP(w, r)
					return
				}
				if r.Method == http.MethodPut {
					w.Header().Set("Etag", `"early"`)
				}
				w.Header().Set("Location", "/elsewhere")
				s3test.Refuse(w, status, code)
			})
			require.Empty(t, list(t, c, ""))
			const content = "<Error><Code>SlowDown</Code></Error>"
			_, err := c.Put(t.Context(), "key", []byte(content), absent)
			require.NoError(t, err, code)
			got, err := c.Get(t.Context(), "key", whole)
			require.NoError(t, err, code)
			require.Equal(t, content, string(got.Data))
			require.Equal(t, []string{"key"}, list(t, c, ""))
			_, err = c.Versions(t.Context(), "key")
			require.NoError(t, err, code)
			require.EqualValues(t, 9, requests.Load(), code)
		})
	}
}

func TestSafeMessage(t *testing.T) {
	keys := credentials.Value{SessionToken: "firstpart/secondpart+thirdpart"}
	for message, want := range map[string]string{
		"bad firstpart%2Fsecondpart%2Bthirdpart": "bad [secret]%[secret]%[secret]",
		"bad firstpart/secondp...":               "bad [secret]/[secret]...",
		"one\n\u009b\u202eline":                  "one line",
		strings.Repeat("é", 2000):                strings.Repeat("é", 1000),
	} {
		require.Equal(t, want, safeMessage(message, new(http.Request), keys))
	}
}

func TestMissingKeyIsAFalseCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := simulate(t, func(w http.ResponseWriter, _ *http.Request) { s3test.Refuse(w, 404, "NoSuchKey") })
		_, err := c.Put(t.Context(), "key", nil, archive.Condition{ETag: `"tag"`})
		require.ErrorIs(t, err, store.ErrConflict)
	})
}

func TestWrongRange(t *testing.T) {
	for _, replaced := range []string{"", "bytes=0-3", "bytes=2-4", "bytes=2-6", "bytes=3-6", "bytes=2-3,4-5"} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := simulate(t, func(w http.ResponseWriter, r *http.Request) {
				r.Header.Set("Range", replaced)
				serveObject(w, r)
			})
			_, err := c.Get(t.Context(), "key", archive.Part{At: 2, Length: 4})
			require.ErrorContains(t, err, "the reply is not the requested 4 bytes at 2", replaced)
		})
	}
}

func TestReplyOfAnotherService(t *testing.T) {
	for _, page := range []string{
		"OK", "<html><body>Sign in</body></html>", "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
		"<ListVersionsResult><IsTruncated>true</IsTruncated></ListVersionsResult>",
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := simulate(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, page) })
			require.ErrorContains(t, c.List(t.Context(), "", func(string) error { return nil }), "not that of an S3 store")
			_, err := c.Put(t.Context(), "key", nil, absent)
			require.ErrorContains(t, err, "not that of an S3 store")
			_, err = c.Get(t.Context(), "key", whole)
			require.ErrorContains(t, err, "the reply is not")
			c.ObjectLock = time.Hour
			_, err = c.Put(t.Context(), "key", nil, absent)
			require.ErrorContains(t, err, "Object Lock")
		})
	}
}

func TestStall(t *testing.T) {
	for _, sent := range []string{"", "01234"} {
		synctest.Test(t, func(t *testing.T) {
			var stalls atomic.Int64
			c, _ := simulate(t, func(w http.ResponseWriter, r *http.Request) {
				if stalls.Add(-1) < 0 {
					serveObject(w, r)
					return
				}
				if sent != "" {
					w.Header().Set("Etag", `"tag"`)
					w.Header().Set("Content-Length", "10")
					io.WriteString(w, sent)
					w.(http.Flusher).Flush()
				}
				<-r.Context().Done()
			})
			stalls.Store(1)
			got, err := c.Get(t.Context(), "key", whole)
			require.NoError(t, err)
			require.Equal(t, "0123456789", string(got.Data))

			stalls.Store(100)
			begun := time.Now()
			_, err = c.Get(t.Context(), "key", whole)
			require.ErrorIs(t, err, ErrUnavailable)
			require.ErrorContains(t, err, "stopped responding")
			require.Equal(t, DefaultTimeout, time.Since(begun).Round(time.Second))

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err = c.Get(ctx, "key", whole)
			require.Equal(t, context.DeadlineExceeded, err)
		})
	}
}

func TestSlowTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pieces, size = 20, 32 << 10
		var requests atomic.Int64
		c, _ := simulate(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Etag", `"tag"`)
			if r.Method == http.MethodGet {
				w.Header().Set("Content-Length", fmt.Sprint(pieces*size))
			}
			// The first attempt of each call fails at its end, long after the timeout.
			first := requests.Add(1)%2 == 1
			for i := range pieces {
				time.Sleep(DefaultTimeout / 8)
				if first && i == pieces-1 {
					panic(http.ErrAbortHandler)
				}
				if r.Method == http.MethodGet {
					w.Write(make([]byte, size))
				} else {
					io.CopyN(io.Discard, r.Body, size)
				}
			}
		})
		_, err := c.Put(t.Context(), "key", make([]byte, pieces*size), absent)
		require.NoError(t, err)
		c.transport.CloseIdleConnections()
		got, err := c.Get(t.Context(), "key", whole)
		require.NoError(t, err)
		require.Len(t, got.Data, pieces*size)
		require.EqualValues(t, 4, requests.Load())
	})
}

func TestConnectionsAreReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dials := simulate(t, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Second)
			serveObject(w, r)
		})
		for range 3 {
			var readers sync.WaitGroup
			for range 16 {
				readers.Go(func() {
					if _, err := c.Get(t.Context(), "key", whole); err != nil {
						t.Error(err)
					}
				})
			}
			readers.Wait()
		}
		require.EqualValues(t, 16, dials.Load())
	})
}

func TestTLS(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(serveObject))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	_, err := dial(t, "s3://logs", options(s.URL)).Get(t.Context(), "key", whole)
	require.ErrorContains(t, err, "AWS_CA_BUNDLE")

	bundle := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600))
	_, err = dial(t, "s3://logs", options(s.URL), "AWS_CA_BUNDLE", bundle).Get(t.Context(), "key", whole)
	require.NoError(t, err)

	plain := strings.Replace(mock(t, serveObject), "http:", "https:", 1)
	_, err = dial(t, "s3://logs", options(plain)).Get(t.Context(), "key", whole)
	require.ErrorContains(t, err, "starts with http://")
}

func TestInstanceRole(t *testing.T) {
	var issued atomic.Int64
	var broken atomic.Bool
	metadata := mock(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/latest/api/token":
			io.WriteString(w, "session")
		case strings.HasSuffix(r.URL.Path, "/security-credentials/"):
			io.WriteString(w, "role")
		case broken.Load():
			io.WriteString(w, `{"Code":"Failed","Message":"hunter2"}`)
		default:
			n := issued.Add(1)
			expires := time.Now().Add(time.Duration(n%2*-2+1) * time.Hour) // every other one has expired
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"id","SecretAccessKey":"hunter2","Token":"token%d","Expiration":%q}`, n, expires.Format(time.RFC3339))
		}
	})
	o := Options{Region: s3test.Region, InstanceRole: true, Timeout: patience}
	o.Endpoint = mock(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Etag", r.Header.Get("X-Amz-Security-Token"))
	})
	for _, variable := range []string{"AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, metadata) // minio-go reads the second itself
			issued.Store(0)
			broken.Store(false)
			connect := func() *client {
				c := dial(t, "s3://logs", o, variable, metadata)
				c.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
					if !strings.HasPrefix(address, "127.0.0.1:") {
						t.Errorf("the client wants to dial %s", address)
						return nil, net.ErrClosed
					}
					return new(net.Dialer).DialContext(ctx, network, address)
				}
				return c
			}
			c := connect()
			require.Zero(t, issued.Load())
			for _, want := range []string{"token1", "token2", "token2"} {
				token, err := c.Put(t.Context(), "key", nil, absent)
				require.NoError(t, err)
				require.Equal(t, want, token)
			}
			broken.Store(true)
			_, err := connect().Put(t.Context(), "key", nil, absent)
			require.ErrorIs(t, err, fs.ErrPermission)
			require.NotContains(t, err.Error(), "hunter2")
		})
	}
}
