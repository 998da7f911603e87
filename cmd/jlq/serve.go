package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the console sends the name of the browser's zone, which the system may not know

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/server"
)

const serveLong = `serve provides an HTTP API, a web console, Prometheus metrics and alerts for each LOG, and
for the logs directly inside each DIR: topics, partitions, files that end in .jsonl, .ndjson
or .records, and .log files that start with a JSON object. It follows no symbolic links in
DIR. New logs go into the first DIR. The names of the logs in any other DIR start with its
own name, as in nginx/access.log. The server describes its API at /openapi.yaml.

--discover also serves subdirectories, and .json, compressed, CRI and prefixed files. A
rotated set, such as app.log, app.log.1 and app.log.2.gz, is one log. Files whose content is
not that of a JSON log are left out. A log that only --discover shows is read-only.

serve prints its URL on stdout. Every request for data needs the header
'Authorization: Bearer TOKEN', or the token as a Basic password. Without --token-file, serve
generates a token and prints it as part of the URL, which opens the console. A token file
holds at least 16 ASCII characters.

Without --write, the server changes no log. With it, clients can append, create logs,
consume, reset groups and change partitions. The server appends as a --shared writer, with
an fsync before each response. With --signing-key it can append to audit logs, and new logs
become audit logs. A POST to /v1/logs/NAME/records is safe to repeat if it has an
Idempotency-Key header. With atomic=true, it stores all of its records or none.

Shippers can send OTLP/HTTP logs, Loki pushes and Elasticsearch bulk requests to the URL,
for the log inbox, or to URL/ingest/NAME. Each line of --append-token-file holds a token
that can only append, optionally followed by the names or patterns of its logs.
docs/13-ingest.md has a configuration for each shipper.

DIR may be the URL of a cluster, and LOG the URL of one of its logs. Several servers can
serve the same cluster. While it is unavailable, requests fail with status 503. DIR and
LOG may also be s3://BUCKET/PREFIX. Those logs are read-only.

An address other than loopback requires --tls-cert and --tls-key, or --allow-http. Clients
can address the server by IP address, as localhost, by a name in its certificate, or by
--allow-host. Shippers can use any name.

On SIGINT or SIGTERM, serve ends live tails, gives other requests up to --client-timeout to
finish, and exits with code 0.`

type serveCommand struct {
	*app
	server.Options
	listen, tokenFile, readTokenFile   string
	certFile, keyFile, appendTokenFile string
	allowHTTP                          bool
	signingKey                         signingKeyFlag
}

func (a *app) serveCmd() *cobra.Command {
	c := &serveCommand{app: a, Options: server.Options{
		Every: 5 * time.Second, ClientTimeout: 30 * time.Second, RetryDelay: 200 * time.Millisecond, MaxBodyBytes: 32 << 20,
	}}
	cmd := &cobra.Command{
		Use:   "serve DIR|LOG...",
		Short: "serve logs over HTTP, with a web console",
		Long:  serveLong,
		Example: `  jlq serve .
  jlq serve --discover /var/log
  jlq serve --listen 127.0.0.1:0 app.jsonl
  jlq serve --write --token-file token --alerts alerts.json /var/lib/jlq`,
		Args: wantArgs(1, -1, "at least one DIR or LOG"),
		RunE: c.run,
	}
	f := cmd.Flags()
	f.StringVar(&c.listen, "listen", "127.0.0.1:7557", "listen on `HOST:PORT`; port 0 picks a free port")
	f.BoolVar(&c.Write, "write", false, "allow changes")
	f.BoolVar(&c.Discover, "discover", false, "also serve subdirectories, and compressed and rotated files")
	f.StringVar(&c.tokenFile, "token-file", "", "read the token from `FILE` (default: generate one)")
	f.StringVar(&c.readTokenFile, "read-token-file", "", "also accept the token in `FILE`, for reading only")
	f.StringVar(&c.appendTokenFile, "append-token-file", "", "also accept the tokens in `FILE`, for appending only")
	f.StringVar(&c.certFile, "tls-cert", "", "serve HTTPS with the PEM certificate chain in `FILE`")
	f.StringVar(&c.keyFile, "tls-key", "", "the PEM `FILE` with the certificate's private key")
	f.BoolVar(&c.allowHTTP, "allow-http", false, "allow unencrypted HTTP on an address other than loopback")
	f.StringSliceVar(&c.Hosts, "allow-host", nil, "accept `NAME` in the Host header (repeatable)")
	f.IntVar(&c.MaxAttempts, "max-attempts", 5, "dead-letter a fetched record after `N` attempts; -1 means no limit")
	f.VarPF((*ageFlag)(&c.RetryFor), "retry-for", "", "retry a fetched record for this long, in place of --max-attempts").DefValue = ""
	f.Var((*ageFlag)(&c.RetryDelay), "retry-delay", "delay before the first retry of a fetched record; doubles with each attempt")
	f.StringVar(&c.AlertsFile, "alerts", "", "apply the alert rules in `FILE` (see docs/12-server.md)")
	f.Var((*ageFlag)(&c.Every), "measure-every", "interval between measurements of rates and lag")
	f.Var((*sizeFlag)(&c.MaxBodyBytes), "max-body", "maximum size of a request body after decompression")
	f.IntVar(&c.MaxLogs, "max-logs", 0, "create no log once there are `N` (default: 1000 for shippers and append tokens)")
	f.Var(parsed("BYTES", func(text string) (err error) {
		c.NewKeepBytes, err = human.ParseSize(text, 1, math.MaxInt64)
		return err
	}), "new-keep-bytes", "store --keep-bytes `BYTES` with each new log (see 'jlq help config')")
	f.Var(parsed("DURATION", (*ageFlag)(&c.NewMaxAge).Set), "new-max-age", "store --max-age `AGE` with each new log")
	f.IntVar(&c.MaxQueries, "max-queries", 32, "allow `N` concurrent queries")
	f.IntVar(&c.MaxWaiting, "max-waiting", 1000, "allow `N` concurrent live tails and fetches")
	f.Var((*ageFlag)(&c.ClientTimeout), "client-timeout", "disconnect a client that stalls for this long")
	c.signingKey.add(cmd)
	return cmd
}

func (c *serveCommand) run(cmd *cobra.Command, args []string) (err error) {
	switch {
	case c.Every <= 0 || c.ClientTimeout <= 0 || c.MaxQueries <= 0 || c.MaxWaiting <= 0:
		return badUsage(cmd, "--measure-every, --client-timeout, --max-queries and --max-waiting must be positive")
	case c.MaxAttempts == 0 || c.MaxAttempts < -1:
		return badUsage(cmd, "--max-attempts %d: must be at least 1, or -1 for no limit", c.MaxAttempts)
	case c.MaxLogs <= 0 && cmd.Flags().Changed("max-logs"):
		return badUsage(cmd, "--max-logs must be positive")
	case cmd.Flags().Changed("append-token-file") && !c.Write:
		return badUsage(cmd, "--append-token-file requires --write")
	case (c.certFile == "") != (c.keyFile == ""):
		return badUsage(cmd, "--tls-cert and --tls-key must be given together")
	}
	address, err := net.ResolveTCPAddr("tcp", c.listen)
	if err != nil {
		return badUsage(cmd, "--listen: %w; use HOST:PORT, such as 127.0.0.1:7557", err)
	}
	if !address.IP.IsLoopback() && c.certFile == "" && !c.allowHTTP {
		return &usageError{
			fmt.Errorf("serve: --listen %s is reachable from other hosts, and HTTP would expose the token and the records", c.listen),
			"pass --tls-cert and --tls-key, or --allow-http behind a proxy or on a trusted network",
		}
	}
	host, _, err := net.SplitHostPort(c.listen)
	if err != nil {
		return err
	}
	if host == "" || address.IP.IsUnspecified() {
		host = "localhost"
	}

	c.Hosts, c.Logger = append(c.Hosts, host), c.logger()
	c.Secrets = []string{c.tokenFile, c.readTokenFile, c.appendTokenFile, c.keyFile, string(c.signingKey)}
	web := &http.Server{
		ReadHeaderTimeout: c.ClientTimeout, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 256 << 10,
		ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelInfo),
	}
	scheme := "http"
	if c.certFile != "" {
		cert, err := loadCertificate(c.certFile, c.keyFile)
		if err != nil {
			return fmt.Errorf("serve: --tls-cert and --tls-key: %w", err)
		}
		scheme, web.TLSConfig = "https", &tls.Config{Certificates: []tls.Certificate{cert}}
		c.Hosts = append(c.Hosts, cert.Leaf.DNSNames...)
	}
	fragment := ""
	c.Token, err = readToken(cmd, "token-file")
	if c.Token == "" {
		c.Token = rand.Text()
		fragment = "#token=" + c.Token
	}
	if err == nil {
		c.ReadToken, err = readToken(cmd, "read-token-file")
	}
	if err == nil && cmd.Flags().Changed("append-token-file") {
		c.AppendTokens, err = readAppendTokens(c.appendTokenFile)
	}
	if err == nil {
		c.SigningKey, err = c.signingKey.load(c.app)
	}
	if err != nil {
		return err
	}

	args = without(c.expandWildcards(args), isDesktopFile)
	c.MorePaths = args[1:]
	handler, err := server.New(args[0], &c.Options)
	if err != nil {
		return fmt.Errorf("serve: %w", err)
	}
	defer func() { err = errors.Join(err, handler.Close()) }()
	web.Handler = handler
	listener, err := net.ListenTCP("tcp", address)
	if err != nil {
		return &usageError{fmt.Errorf("serve: %w", err), "choose another port with --listen; 127.0.0.1:0 picks a free one"}
	}
	url := fmt.Sprintf("%s://%s/%s\n", scheme, net.JoinHostPort(host, strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)), fragment)
	if err := cmp.Or(c.out.WriteText(url), c.out.Flush()); err != nil {
		return errors.Join(err, listener.Close())
	}
	writable := func(path string) bool { return !store.Resolve(nil, path).Can(store.Archival) }
	if !slices.ContainsFunc(args, writable) {
		c.report("serving %s read-only", strings.Join(args, ", "))
	} else if c.Write {
		c.report("serving %s; clients with the token can make changes", strings.Join(args, ", "))
	} else {
		c.report("serving %s read-only; pass --write to allow changes", strings.Join(args, ", "))
	}
	if variables := c.namingVariables(cmd, "new-keep-bytes", "new-max-age"); variables != "" && c.Write {
		c.report("retention will drop the old records of each new log%s", variables)
	}

	failed := make(chan error, 1)
	go func() {
		if web.TLSConfig != nil {
			failed <- web.ServeTLS(listener, "", "")
		} else {
			failed <- web.Serve(listener)
		}
	}()
	select {
	case err := <-failed:
		return errors.Join(err, web.Close())
	case <-cmd.Context().Done():
	}
	go handler.Close() // ends live tails; the deferred call waits for it and gets its error
	ctx, cancel := context.WithTimeout(context.Background(), c.ClientTimeout)
	defer cancel()
	if err = web.Shutdown(ctx); errors.Is(err, context.DeadlineExceeded) {
		c.report("canceling the requests that did not finish within %v", c.ClientTimeout)
		err = web.Close()
	}
	return err
}

// loadCertificate is [tls.LoadX509KeyPair] for files that may have a byte order mark.
func loadCertificate(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := charset.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := charset.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(chain, key)
}
