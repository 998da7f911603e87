package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/store"
)

// commandNeeds lists the capabilities that a command and its subcommands need of every log.
var commandNeeds = map[string]store.Capability{
	"audit": store.Verification, "audit init": store.Signing, "audit rotate": store.Signing, "audit accept": store.Signing,
	"config": store.Retention, "roll": store.Segments,
	"bench": store.Segments, "compress": store.Segments, "import": store.Segments, "index": store.Segments,
	"repair": store.Segments, "verify": store.Verification,
}

// clusterFlags holds the flags that every command has for logs on a cluster.
type clusterFlags struct {
	opts           cluster.Options
	timeout, lease ageFlag
	connected      []*cluster.Cluster
	args           []string // the command line, kept so that the credentials in its URLs can be removed from messages
}

// add defines the flags. Passwords and tokens have none, because other users can see arguments.
func (f *clusterFlags) add(root *cobra.Command) {
	flags, o := root.PersistentFlags(), &f.opts
	flags.StringVar(&o.Credentials, "creds", "", "NATS credentials `FILE` (default $NATS_CREDS)")
	flags.StringVar(&o.NKey, "nkey", "", "`FILE` with an NKey seed (default $NATS_NKEY)")
	flags.StringVar(&o.TLSCA, "tlsca", "", "`FILE` with the CAs of the servers (default $NATS_CA)")
	flags.StringVar(&o.TLSCert, "tlscert", "", "`FILE` with a client certificate (default $NATS_CERT)")
	flags.StringVar(&o.TLSKey, "tlskey", "", "`FILE` with that certificate's key (default $NATS_KEY)")
	flags.BoolVar(&o.TLSFirst, "tlsfirst", false, "start TLS before the server's greeting")
	flags.IntVar(&o.Replicas, "replicas", 0, "keep `N` copies of a new log (default 3, or 1 on a single server)")
	flags.StringVar(&o.Domain, "js-domain", "", "`NAME` of the JetStream domain that stores the logs (default: the server's)")
	flags.Var(parsed("BYTES", func(text string) (err error) {
		o.MaxStreamBytes, err = human.ParseSize(text, 1, math.MaxInt64)
		return err
	}), "max-stream-bytes", "let each new partition hold `BYTES` (default: no limit, unless the account requires one)")
	f.timeout, f.lease = ageFlag(cluster.DefaultTimeout), ageFlag(cluster.DefaultLease)
	flags.Var(&f.timeout, "cluster-timeout", "fail if the cluster does not respond for this long; unless it is set, -f pauses instead")
	flags.Var(&f.lease, "lease", "how long a dead consumer keeps its partitions")
}

// connect connects to the cluster or bucket of each URL in args, and replaces the URL by a path without
// credentials, which the library accepts.
func (a *app) connect(cmd *cobra.Command, args []string) (err error) {
	// Only a timeout that is set ends a follower. A live tail of the server must end, so that its client learns of the outage.
	if cmd.Flags().Changed("cluster-timeout") || cmd.Name() == "serve" {
		a.cluster.opts.Timeout = time.Duration(a.cluster.timeout)
	}
	switch name := cmd.Name(); {
	case len(args) == 0, name == cobra.ShellCompRequestCmd, name == "help", name == "man":
		return nil
	case name == "grep" && !cmd.Flags().Changed("regexp") && !cmd.Flags().Changed("file"):
		args = args[1:] // the pattern may be a URL
	case name == "erase" && store.IsURL(args[0]):
		return &usageError{errors.New("erase works only on local files, because a cluster or an object store cannot change a stored record"), eraseElsewhere}
	case name == "append" && slices.ContainsFunc(args[1:], store.IsURL):
		return &usageError{errors.New("append: a FILE cannot be a URL"), "use 'jlq mirror URL LOG', or 'jlq cat URL | jlq append LOG'"}
	}
	command := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
	parent, _, _ := strings.Cut(command, " ")
	for i, url := range args {
		if !store.IsURL(url) {
			continue
		}
		needs := commandNeeds[parent] | commandNeeds[command]
		if isBucketURL(url) {
			if writesTo(command, i) {
				return fmt.Errorf("%s: %s: %w", command, url, store.ErrReadOnly)
			}
			args[i], err = a.connectURL(url)
			if err != nil {
				return err
			}
			if !store.Resolve(nil, args[i]).Can(needs) {
				return &usageError{
					fmt.Errorf("%s works only on local files, and %s is in object storage", command, args[i]),
					"use the original log, or restore it with 'jlq mirror URL DIR'",
				}
			}
			continue
		}
		if !store.Resolve(nil, url).Can(needs) {
			return &usageError{
				fmt.Errorf("%s works only on local files, and %s is on a cluster", command, url),
				"run 'jlq help cluster' for the alternatives",
			}
		}
		args[i], err = a.connectURL(url)
		if err != nil {
			return err
		}
	}
	return nil
}

// connectIfURL returns the path that the library accepts for a log that a flag names.
func (a *app) connectIfURL(log string) (string, error) {
	if !store.IsURL(log) {
		return log, nil
	}
	return a.connectURL(log)
}

// connectURL connects to the cluster or bucket of url, and returns the path that the library accepts.
func (a *app) connectURL(url string) (string, error) {
	if isBucketURL(url) {
		return a.buckets.connect(url)
	}
	// Each server of a list may repeat the scheme. Connect rejects a slash before an @.
	hosts := max(strings.LastIndexByte(url, '@')+1, strings.LastIndex(url, "://")+len("://"))
	_, name, _ := strings.Cut(url[hosts:], "/")
	c, err := a.clusterAt(strings.TrimSuffix(url, name))
	if err != nil {
		return "", err
	}
	return c.Path(strings.TrimRight(name, "/")), nil
}

// clusterAt returns the connection to an address.
func (a *app) clusterAt(address string) (_ *cluster.Cluster, err error) {
	f := &a.cluster
	if f.opts.Logger == nil { // URLs share a connection if their options are equal
		f.opts.Logger = a.logger()
	}
	o := f.opts
	for variable, option := range map[string]*string{
		"NATS_CREDS": &o.Credentials, "NATS_NKEY": &o.NKey, "NATS_CA": &o.TLSCA, "NATS_CERT": &o.TLSCert, "NATS_KEY": &o.TLSKey,
		"NATS_USER": &o.User, "NATS_PASSWORD": &o.Password, "NATS_TOKEN": &o.Token,
	} {
		*option = cmp.Or(*option, os.Getenv(variable))
	}
	o.Lease = time.Duration(f.lease)
	c, err := cluster.Connect(address, &o)
	if errors.Is(err, os.ErrPermission) {
		return nil, &usageError{err, "run 'jlq help cluster' to see how to pass credentials"}
	}
	if err != nil {
		return nil, err
	}
	f.connected = append(f.connected, c)
	return c, nil
}

// redact removes from a message the credentials of the URLs on the command line, even of
// misspelled ones. Other text stays as it is, because it may be an excerpt of a record.
func (f *clusterFlags) redact(text string) string {
	for _, arg := range f.args {
		if scheme, rest, ok := strings.Cut(arg, "://"); ok && !strings.Contains(scheme, `"`) && strings.Contains(rest, "@") {
			secret := rest[:strings.LastIndexByte(rest, '@')+1]
			for _, form := range []string{secret, strings.Trim(strconv.Quote(secret), `"`), strings.ReplaceAll(secret, "'", `'\''`)} {
				text = strings.ReplaceAll(text, "/"+form, "/")
			}
		}
	}
	return text
}

// close closes all connections.
func (f *clusterFlags) close() (err error) {
	for _, c := range f.connected {
		err = errors.Join(err, c.Close())
	}
	return err
}

// localPaths returns the LOGs that are neither URLs nor the standard input.
func localPaths(logs []string) []string {
	return slices.DeleteFunc(slices.Clone(logs), func(log string) bool { return log == stdinArg || store.IsURL(log) })
}
