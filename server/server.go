// Package server serves logs over HTTP. It provides the API, web console, metrics and
// alerts of 'jlq serve' as an [net/http.Handler].
//
// Start with [New], which needs a path and [Options.Token]. Mount the [Server] that it returns
// like any other handler, and call [Server.Close] when the program shuts down:
//
//	s, err := server.New("logs", &server.Options{Token: token, Write: true})
//	...
//	defer s.Close()
//	mux.Handle("/jlq/", http.StripPrefix("/jlq", s))
//
// The handler describes its routes at /openapi.yaml. It sets a deadline for each read and
// write, so leave ReadTimeout and WriteTimeout of the [net/http.Server] unset; they would
// end live tails. It reports a failure in the middle of a response by panicking with
// [net/http.ErrAbortHandler], which middleware must pass on.
//
// The server appends as a shared writer and consumes as an ordinary group member, so other
// processes can use the same logs.
//
// The server follows no symbolic link within a log. From its first use of a log until it is
// closed, neither do the other packages of this module, in the same process and for that path.
package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"example.com/jlq/audit"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/server/internal/alert"
)

// Options configures [New]. Only Token is required. A limit of 0 selects its default.
type Options struct {
	// Token is the bearer token that gives access to the logs. ReadToken, if set, is a
	// second token that can make no changes. A token has at least 16 visible ASCII characters.
	Token, ReadToken string

	// AppendTokens can only append. They need Write.
	AppendTokens []AppendToken

	// Write allows changes: appending, consuming, and administering groups and topics.
	Write bool

	// Hosts lists the names, besides localhost and IP addresses, that clients may use in the
	// Host header. Refusing other names stops DNS rebinding. As in a certificate, "*.example.com"
	// stands for the names with one label in place of the asterisk. Appends and the probes of
	// shippers may use any name, unless they come from a browser.
	Hosts []string

	// MorePaths lists further directories or logs to serve, besides the path given to [New]. The first directory among all
	// paths receives new logs, and its logs keep their names. Any other path is served under its last element: /var/a.log as
	// "a.log", and the log b in the directory /var/dir as "dir/b". New fails if two names conflict.
	MorePaths []string

	// Discover also serves the files in each directory and beneath it that have the content of a log, even if they are
	// compressed or in a format such as Docker's. A file and its rotated predecessors are served as one log. Those logs are
	// read-only. Queries decode some of them into [os.TempDir], up to 4 GiB in total.
	Discover bool

	// Secrets lists files that are never served, even if they are named like logs.
	Secrets []string

	// SigningKey signs appends to audit logs. With a key, new logs become audit logs.
	SigningKey *audit.SigningKey

	// NewKeepBytes and NewMaxAge are stored as the retention limits of each partition or topic
	// that the server creates. 0 means no limit. New refuses an age that partition.Retention refuses.
	NewKeepBytes int64
	NewMaxAge    time.Duration

	// MaxLogs is the number of logs at which the server creates no more. By default it is 1,000 for requests that use one of
	// AppendTokens or a log shipper's route, and other requests have no limit.
	MaxLogs int

	// MaxAttempts is the number of times that a fetched message is tried before it becomes a dead letter; a negative
	// value means no limit. RetryDelay is the wait before the first retry, and doubles with each attempt until it
	// reaches 30 seconds. Their defaults are those of [example.com/jlq/group.Options].
	MaxAttempts int
	RetryDelay  time.Duration
	// RetryFor, if positive, replaces MaxAttempts. A fetched record is retried until its delays add up to this time.
	RetryFor time.Duration

	// AlertsFile is the path of a file of alert rules; see docs/12-server.md.
	AlertsFile string

	// Every is the interval at which rates and lag are measured and alert rules are
	// applied. The default is 5 seconds.
	Every time.Duration

	// MaxBodyBytes limits a request body, before and after decompression. The default is
	// 32 MiB. All appends together reserve at most eight times that, or 256 MiB if that is more,
	// and small appends another 64 MiB. The process needs more; see "Limits" in docs/reference/http-api.md.
	MaxBodyBytes int

	// MaxQueries limits concurrent requests that read records. The default is 32.
	MaxQueries int

	// MaxWaiting limits concurrent live tails and fetches. The default is 1,000.
	MaxWaiting int

	// ClientTimeout is how long a client may take to send any data of a body, or to accept
	// 1 MiB of a response. The default is 30 seconds.
	ClientTimeout time.Duration

	// Logger receives failed requests, dead letters, crash recovery and alerts. Nil disables logging.
	Logger *slog.Logger

	// Only tests set the remaining fields.
	lockWait      time.Duration // how long an append waits for another writer
	maxIdle       int           // how many partitions stay open while no request uses them
	maxSpoolBytes int64         // the limit on the total size of temporary copies
	countBytes    int64         // how many bytes of discovered files one request may read to count their records
}

// Server is an [http.Handler] for the logs in a directory, or for one log. It is safe for
// concurrent use and must be closed.
type Server struct {
	opts      Options
	mux       *http.ServeMux
	catalog   *catalog
	consumers consumers
	alerts    *alert.Manager
	history   history
	uncounted chan *fileSet
	counters  counters
	refusals  refusals
	counts    tally.Cache

	queries, statuses, waiting quota
	// bodyBytes limits the memory for the bodies of appends, and commandBytes that for other request bodies. They are
	// separate so that appends cannot block acks.
	bodyBytes, commandBytes quota
	tailPace                pacer
	decoders                chan *zstd.Decoder // the idle decoders of request bodies; each is nil until its first use

	life       context.Context // ends with errShutdown when Close begins
	end        context.CancelCauseFunc
	admit      sync.RWMutex // held for writing while life is canceled, so that nothing is added to requests afterward
	requests   sync.WaitGroup
	background sync.WaitGroup
	close      func() error
}

// New returns a server for path: a topic, a partition, a JSON-lines file, or a directory
// that contains such logs. It locks and changes nothing until a request does.
//
// path may also be a result of [example.com/jlq/cluster.Cluster.Path], for one log or, with an
// empty name, for all. Close the server before the cluster. Options.SigningKey must be nil.
func New(path string, opts *Options) (*Server, error) {
	o := *cmp.Or(opts, &Options{})
	if err := checkTokens(&o); err != nil {
		return nil, err
	}
	if min(o.Every, o.ClientTimeout, o.RetryDelay, o.RetryFor, o.NewMaxAge) < 0 || min(o.MaxBodyBytes, o.MaxQueries, o.MaxWaiting, o.MaxLogs) < 0 || o.NewKeepBytes < 0 {
		return nil, errors.New("server: intervals and limits must not be negative")
	}
	if err := settings.CheckAge("NewMaxAge", o.NewMaxAge); err != nil {
		return nil, fmt.Errorf("server: %w", err)
	}
	o.Hosts, o.Secrets, o.AppendTokens = slices.Clone(o.Hosts), slices.Clone(o.Secrets), slices.Clone(o.AppendTokens)
	for i, secret := range o.Secrets {
		o.Secrets[i] = store.Absolute(secret) // A secret stays hidden after a change of the working directory.
	}
	o.Every = cmp.Or(o.Every, 5*time.Second)
	o.MaxBodyBytes = cmp.Or(o.MaxBodyBytes, 32<<20)
	o.ClientTimeout = cmp.Or(o.ClientTimeout, 30*time.Second)
	o.lockWait = cmp.Or(o.lockWait, 3*time.Second)
	o.maxIdle = cmp.Or(o.maxIdle, min(cmp.Or(store.OpenLimit(), 1<<20)/16, 1024)) // a written partition has about six files open
	o.maxSpoolBytes, o.countBytes = cmp.Or(o.maxSpoolBytes, 4<<30), cmp.Or(o.countBytes, 4<<20)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))

	var rules *alert.Config
	var err error
	if o.AlertsFile != "" {
		if rules, err = alert.Load(o.AlertsFile); err != nil {
			return nil, err
		}
		o.Secrets = append(o.Secrets, rules.Files()...)
	}
	s := &Server{opts: o, consumers: consumers{byKey: map[consumerKey]*consumer{}}}
	s.uncounted = make(chan *fileSet, 1024)
	s.life, s.end = context.WithCancelCause(context.Background())
	paths := []store.Location{store.Resolve(nil, path)}
	for _, path := range o.MorePaths {
		paths = append(paths, store.Resolve(nil, path))
	}
	s.catalog, err = newCatalog(s.life, paths, &s.opts)
	if err != nil {
		return nil, err
	}
	s.queries.init(int64(cmp.Or(o.MaxQueries, 32)), "%d queries are running")
	s.statuses.init(64, "%d status requests are running")
	s.waiting.init(int64(cmp.Or(o.MaxWaiting, 1000)), "%d live tails and fetches are open")
	s.bodyBytes.init(max(8*int64(o.MaxBodyBytes), 256<<20), "appends are using their %d bytes of memory")
	s.bodyBytes.spare = 64 << 20
	s.commandBytes.init(64<<20, "acks and other commands are using their %d bytes of memory")
	s.decoders = make(chan *zstd.Decoder, zstdDecoders)
	for range zstdDecoders {
		s.decoders <- nil
	}
	s.counters.requests = map[requestKind]uint64{}
	s.refusals = refusals{logger: o.Logger, records: map[string]uint64{}}
	s.alerts = alert.NewManager(rules, o.Logger)
	s.mux = http.NewServeMux()
	for _, r := range s.routes() {
		s.mux.HandleFunc(r.pattern, func(w http.ResponseWriter, req *http.Request) { s.serve(r, nil, w, req) })
	}
	s.mux.HandleFunc(unrouted, s.serveUnrouted)
	for _, r := range shipperRoutes() {
		s.mux.HandleFunc(r.pattern, func(w http.ResponseWriter, req *http.Request) { s.serve(r.route, r.begin(req), w, req) })
	}
	s.close = sync.OnceValue(s.shutDown)
	s.background.Go(s.monitor)
	s.background.Go(s.countLater)
	return s, nil
}

// commonHeaders are in every response. The names are in canonical form.
var commonHeaders = [...]struct{ name, value string }{
	{"Content-Security-Policy", contentSecurityPolicy},
	{"X-Content-Type-Options", "nosniff"},
	{"Cross-Origin-Resource-Policy", "same-origin"},
	{"Referrer-Policy", "same-origin"},
	{"Cache-Control", "no-store"},
}

// ServeHTTP implements [http.Handler].
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h, values := w.Header(), make([]string, len(commonHeaders)) // one allocation for all
	for i, header := range commonHeaders {
		values[i] = header.value
		h[header.name] = values[i : i+1 : i+1]
	}
	// The mux would answer these two itself, and nobody would learn that a push was lost.
	switch {
	case r.RequestURI == "*":
		s.serveUnrouted(w, r)
		return
	case (r.Method == http.MethodPost || r.Method == http.MethodPut) && (strings.Contains(r.URL.Path, "//") || strings.Contains(r.URL.Path, "/.")):
		r = r.Clone(r.Context())
		r.URL = r.URL.JoinPath() // cleans the path, because few shippers follow a redirect
	}
	s.mux.ServeHTTP(w, s.escapeName(r))
}

// Close drains the server. It answers new requests with 503, ends live tails and waiting
// fetches, and waits for all other requests; close their connections to cancel them. It then
// releases leased messages, closes the logs, and tries for five seconds to send pending
// notifications. Later calls return the same result.
//
// Call Close before or during [http.Server.Shutdown], which would otherwise wait for live tails.
func (s *Server) Close() error { return s.close() }

func (s *Server) shutDown() error {
	s.admit.Lock()
	s.end(errShutdown)
	s.admit.Unlock()
	s.requests.Wait()
	s.background.Wait()
	var err error
	for key, con := range s.consumers.byKey { // no other goroutine uses them now, so this needs no locks
		if key.logIsGone() { // its last commit has no place, which is no failure of the shutdown
			s.leaveOrWarn(key, con, con.membership)
		}
		err = errors.Join(err, con.leave())
	}
	// The last notifications read the records that they quote, so the logs are closed after them.
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if alertErr := s.alerts.Close(ctx); alertErr != nil {
		err = errors.Join(err, fmt.Errorf("alerts: %w", alertErr))
	}
	for _, l := range s.catalog.logs {
		err = errors.Join(err, l.close())
	}
	s.catalog.closeFences()
	return err
}
