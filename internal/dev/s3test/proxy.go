package s3test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
)

// Fault is what a [Proxy] does to one request.
type Fault int

// The faults. Only None, LoseReply and CutBody let the request reach the server.
const (
	None        Fault = iota
	SlowDown          // answer 503
	Deny              // answer 403
	LoseRequest       // close the connection
	LoseReply         // close the connection after the server has answered
	CutBody           // close the connection in the middle of the reply's body
)

// Proxy forwards requests to a server. It is safe for concurrent use.
type Proxy struct {
	Endpoint string // http://127.0.0.1:PORT

	target          string
	transport       *http.Transport
	requests, bytes atomic.Int64

	mu     sync.Mutex
	choose func(*http.Request) Fault
}

func startProxy(t testing.TB, target string) *Proxy {
	p := &Proxy{target: target, transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	s := httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(s.Close)
	p.Endpoint = s.URL
	return p
}

// Inject makes choose select the fault of each later request. Its calls do not overlap. nil ends the faults.
func (p *Proxy) Inject(choose func(*http.Request) Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.choose = choose
}

// Traffic returns the number of requests, and the bytes in the bodies of their replies, since its last call.
func (p *Proxy) Traffic() (requests, bytes int64) { return p.requests.Swap(0), p.bytes.Swap(0) }

func (p *Proxy) fault(r *http.Request) Fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.choose == nil {
		return None
	}
	return p.choose(r)
}

// serve handles a request. A panic with http.ErrAbortHandler closes the connection.
func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	p.requests.Add(1)
	upload, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	fault := p.fault(r)
	switch fault {
	case SlowDown:
		Refuse(w, http.StatusServiceUnavailable, "SlowDown")
		return
	case Deny:
		Refuse(w, http.StatusForbidden, "AccessDenied")
		return
	case LoseRequest:
		panic(http.ErrAbortHandler)
	}

	// The request arrives even if the client dies now. Its Host header stays, because it is signed.
	out := r.Clone(context.WithoutCancel(r.Context()))
	out.URL.Scheme, out.URL.Host, out.RequestURI = "http", p.target, ""
	out.Header.Del("Expect")
	if len(upload) > 0 {
		out.Body = io.NopCloser(bytes.NewReader(upload))
	}
	resp, err := p.transport.RoundTrip(out)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || fault == LoseReply {
		panic(http.ErrAbortHandler)
	}
	if fault == CutBody {
		body = body[:len(body)/2]
	}
	p.bytes.Add(int64(len(body)))
	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	w.Write(body) // fails only if the client is gone
	if fault == CutBody {
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}
}

// Refuse answers with an S3 error.
func Refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}
