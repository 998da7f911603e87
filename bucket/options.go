package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"strings"
	"time"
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

	// Timeout is how long a failing request is retried. An attempt fails if no data moves for half
	// of it, so a slow transfer can take longer. Zero means [DefaultTimeout].
	Timeout time.Duration

	// ObjectLock, unless it is zero, retains each object for this long after it is written, in compliance
	// mode: nobody can delete that version or shorten the time. Writes fail if the bucket has no Object Lock.
	ObjectLock time.Duration
}

// config is Options, completed from the environment. Its Endpoint is the URL of the bucket itself.
type config struct {
	Options
	caBundle     string
	roleEndpoint string // "" selects the default of the kind of role
}

// configure completes the options for a bucket, with the precedence of the AWS CLI.
func configure(bucket string, o Options, getenv func(string) string) (config, error) {
	if o.Timeout < 0 || o.ObjectLock < 0 {
		return config{}, errors.New("the timeout and the duration of Object Lock cannot be negative")
	}
	p, err := readProfile(getenv)
	if err != nil {
		return config{}, err
	}
	c := config{Options: o, caBundle: cmp.Or(getenv("AWS_CA_BUNDLE"), p["ca_bundle"])}
	c.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	c.Region = cmp.Or(o.Region, getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION"), p["region"], "us-east-1")
	if !isWord(c.Region) {
		return config{}, errors.New("invalid region: want a name such as eu-west-1 in AWS_REGION or the profile")
	}
	endpoint := cmp.Or(o.Endpoint, getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"), p["s3.endpoint_url"], p["endpoint_url"])
	if c.Endpoint, err = bucketURL(bucket, endpoint, c.Region, p["s3.addressing_style"]); err != nil {
		return config{}, err
	}
	return c, c.findCredentials(p, getenv)
}

// bucketURL returns the URL beneath which the objects of a bucket are. An empty endpoint means Amazon S3.
func bucketURL(bucket, endpoint, region, style string) (string, error) {
	virtual := style == "virtual"
	if endpoint == "" {
		endpoint = "https://s3." + region + ".amazonaws.com"
		if strings.HasPrefix(region, "cn-") {
			endpoint += ".cn"
		}
		// Amazon's certificate covers one more label, and old names are not valid in a host name.
		virtual = style != "path" && !strings.ContainsAny(bucket, "._") && bucket == strings.ToLower(bucket)
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(endpoint, "@?#") {
		// The endpoint and err may contain a password.
		return "", errors.New("invalid endpoint: want http[s]://HOST[:PORT], without credentials, in AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the profile")
	}
	if virtual {
		u.Host = bucket + "." + u.Host
	} else {
		u = u.JoinPath(bucket)
	}
	return strings.TrimRight(u.String(), "/"), nil
}

// findCredentials takes all parts of the credentials from the first source that has any.
func (c *config) findCredentials(p profile, getenv func(string) string) error {
	source := "the options"
	if c.AccessKeyID+c.SecretAccessKey == "" {
		source = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
		c.AccessKeyID, c.SecretAccessKey, c.SessionToken = getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY"), getenv("AWS_SESSION_TOKEN")
	}
	if c.AccessKeyID+c.SecretAccessKey == "" {
		source = "the profile"
		c.AccessKeyID, c.SecretAccessKey, c.SessionToken = p["aws_access_key_id"], p["aws_secret_access_key"], p["aws_session_token"]
		// To ignore these would act under another identity than the AWS CLI does.
		if p["role_arn"]+p["sso_session"]+p["sso_start_url"] != "" || p["credential_process"] != "" && c.AccessKeyID == "" {
			return errors.New("the profile uses role_arn, single sign-on or credential_process, which jlq does not support; " +
				"set the variables that 'aws configure export-credentials --format env' prints")
		}
	}
	switch {
	case (c.AccessKeyID == "") != (c.SecretAccessKey == ""):
		return fmt.Errorf("incomplete credentials in %s: both an access key ID and a secret key are needed", source)
	case strings.ContainsAny(c.AccessKeyID+c.SecretAccessKey+c.SessionToken, "\r\n"):
		return fmt.Errorf("the credentials in %s, or their session token, contain a line break", source)
	case c.AccessKeyID != "":
	case !c.InstanceRole:
		return failf(fs.ErrPermission, "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE")
	case getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		c.roleEndpoint = cmp.Or(getenv("AWS_ENDPOINT_URL_STS"), getenv("AWS_ENDPOINT_URL"))
	case getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
	case strings.EqualFold(getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return failf(fs.ErrPermission, "no credentials: AWS_EC2_METADATA_DISABLED forbids the use of the instance role")
	default:
		c.roleEndpoint = strings.TrimRight(getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	}
	return nil
}
