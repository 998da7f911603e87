package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"
)

// DefaultTimeout is the default of Options.Timeout.
const DefaultTimeout = 30 * time.Second

// Options configures a connection. An empty endpoint, region or pair of keys comes from the
// environment, as the package documentation describes.
type Options struct {
	// Endpoint is the URL of the store, such as https://minio.example.com:9000.
	Endpoint string
	// Region is the region of the bucket. If it is wrong, the error names the right one.
	Region string

	// AccessKeyID and SecretAccessKey are static credentials. Temporary ones also have a SessionToken.
	AccessKeyID, SecretAccessKey, SessionToken string
	// InstanceRole permits the role of the EC2 instance, ECS task or EKS pod to supply the credentials,
	// if there are no others. They are renewed before they expire. Without this option, no metadata
	// service is contacted.
	InstanceRole bool

	// Timeout is how long a failing request is retried. An attempt fails if no data moves for half of Timeout, so a
	// slow transfer can take longer. An upload may seem idle while the kernel sends buffered data, so it gets another
	// half of Timeout for each 256 KiB, up to 4 MiB. Zero means [DefaultTimeout].
	Timeout time.Duration

	// ObjectLock, unless it is zero, retains each object for this long after it is written, in compliance
	// mode: nobody can delete that version or shorten the time. Writes fail if the bucket has no Object Lock.
	ObjectLock time.Duration

	// UploadHeaders has the headers that the bucket's policy requires of each upload, one on each line, such
	// as "x-amz-server-side-encryption: aws:kms". They can set the encryption by S3 or KMS, the ACL, the
	// storage class and the tags.
	UploadHeaders string
}

// config is Options, completed from the environment. Its Endpoint is the URL of the bucket itself.
type config struct {
	Options
	identity     string // Endpoint without FIPS or dual-stack, so that a mirror keeps its consumer group if they change
	caBundle     string
	source       keySource
	files        profileFiles // the AWS files to read again, if the credentials come from a profile
	command      string       // the program to run, if they come from credential_process
	roleEndpoint string       // the service to ask, if they come from a role; "" selects the role's default
}

// lasting returns c without the credentials that another program may renew.
func (c config) lasting() config {
	if c.source == fileKeys {
		c.AccessKeyID, c.SecretAccessKey, c.SessionToken = "", "", ""
	}
	return c
}

var errInvalidRegion = errors.New("invalid region: want a name such as eu-west-1 in AWS_REGION or the profile")

// configure completes the options for a bucket, with the precedence of the AWS CLI.
func configure(bucket string, o Options, getenv func(string) string) (config, error) {
	if o.Timeout < 0 || o.ObjectLock < 0 {
		return config{}, errors.New("the timeout and the duration of Object Lock cannot be negative")
	}
	p, err := locateProfile(getenv).read()
	if err != nil {
		return config{}, err
	}
	c := config{Options: o, caBundle: cmp.Or(getenv("AWS_CA_BUNDLE"), p["ca_bundle"])}
	c.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	c.Region = cmp.Or(o.Region, getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION"), p["region"], "us-east-1")
	if !isWord(c.Region) {
		return config{}, errInvalidRegion
	}
	if err := c.findEndpoint(bucket, p, getenv); err != nil {
		return config{}, err
	}
	err = c.findCredentials(p, getenv)
	return c, err
}

// uploadHeaders parses Options.UploadHeaders. It accepts only headers that leave an object readable by
// a plain request. No error repeats the text, because a key may be in it.
func uploadHeaders(text string) (http.Header, error) {
	const encryption = "x-amz-server-side-encryption"
	allowed := []string{
		encryption, encryption + "-aws-kms-key-id", encryption + "-context", encryption + "-bucket-key-enabled",
		"x-amz-acl", "x-amz-grant-full-control", "x-amz-grant-read", "x-amz-storage-class", "x-amz-tagging",
	}
	header := http.Header{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		name, value = strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(value)
		switch {
		case !slices.Contains(allowed, name) || value == "" || strings.ContainsFunc(value, unicode.IsControl):
			return nil, fmt.Errorf("invalid upload header: want NAME: VALUE, where NAME is one of %s", strings.Join(allowed, ", "))
		case header.Get(name) != "":
			return nil, fmt.Errorf("the upload header %s is given twice", name)
		case name == "x-amz-storage-class" && (value == "GLACIER" || value == "DEEP_ARCHIVE"):
			return nil, errors.New("an archival storage class would make the catalog unreadable; use GLACIER_IR, or a lifecycle rule")
		}
		header.Set(name, value)
	}
	return header, nil
}
