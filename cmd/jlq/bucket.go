package main

import (
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/bucket"
	"example.com/jlq/internal/storage/store"
)

// bucketFlags holds the flags for logs in object storage.
type bucketFlags struct {
	instanceRole bool
	timeout      ageFlag
	headers      []string
	objectLock   ageFlag // how long uploads are protected from deletion; only mirror has this flag
	connected    []*bucket.Bucket
}

// add defines the flags that every command has. The AWS variables and files supply the rest.
func (f *bucketFlags) add(root *cobra.Command) {
	flags := root.PersistentFlags()
	flags.BoolVar(&f.instanceRole, "s3-instance-role", false, "without other credentials, use the role of the instance, task or pod")
	flags.StringArrayVar(&f.headers, "s3-header", nil, "add `NAME:VALUE` to each upload, for a bucket's policy (repeatable)")
	f.timeout = ageFlag(bucket.DefaultTimeout)
	flags.Var(&f.timeout, "s3-timeout", "retry a failing object store for this long; an attempt gets half of it")
}

// isBucketURL reports whether a path is in object storage.
func isBucketURL(path string) bool { return store.IsURL(path) && strings.HasPrefix(path, "s3:") }

// writesTo reports whether a command, such as "topic create", changes the log that its argument number arg names,
// counted from 0. A change of the log's consumer groups counts, and so does a command that only previews a change.
func writesTo(command string, arg int) bool {
	parent, sub, _ := strings.Cut(command, " ")
	switch parent {
	case "append", "bench", "compress", "config", "consume", "dead", "delete", "index", "repair", "roll":
		return true
	case "import":
		return arg == 1
	case "audit":
		return slices.Contains([]string{"accept", "init", "keygen", "rotate"}, sub)
	case "group":
		return !slices.Contains([]string{"export", "list", "show"}, sub)
	case "topic":
		return sub != "list" && sub != "show"
	}
	return false
}

// connect connects to the bucket of an s3:// URL, and returns the path that the library accepts.
func (f *bucketFlags) connect(url string) (string, error) {
	rest, ok := strings.CutPrefix(url, "s3://")
	if !ok {
		return "", usagef("invalid URL: want s3://BUCKET/PREFIX")
	}
	name, prefix, _ := strings.Cut(rest, "/")
	b, err := bucket.Connect("s3://"+name, &bucket.Options{
		InstanceRole:  f.instanceRole,
		Timeout:       time.Duration(f.timeout),
		ObjectLock:    time.Duration(f.objectLock),
		UploadHeaders: strings.Join(f.headers, "\n"),
	})
	if errors.Is(err, os.ErrPermission) && !f.instanceRole {
		return "", &usageError{err, "to use the role of an EC2 instance, ECS task or EKS pod, add --s3-instance-role"}
	}
	if err != nil {
		return "", err
	}
	f.connected = append(f.connected, b)
	return b.Path(prefix), nil
}

// close closes all connections.
func (f *bucketFlags) close() (err error) {
	for _, b := range f.connected {
		err = errors.Join(err, b.Close())
	}
	return err
}
