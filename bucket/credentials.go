package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// keySource says where credentials come from.
type keySource int

const (
	fixedKeys   keySource = iota // the options or the variables
	fileKeys                     // the profile
	processKeys                  // the profile's credential_process
	loginKeys                    // the AWS CLI, for a profile from 'aws login'
	roleKeys
)

// staleCodes are the codes with which stores reject the credentials themselves, whatever the request.
var staleCodes = []string{"ExpiredToken", "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId", "SignatureDoesNotMatch", "TokenRefreshRequired", "Unauthorized"}

// findCredentials takes all parts of the credentials from the first source that has any.
func (c *config) findCredentials(p profile, getenv func(string) string) error {
	origin := "the options"
	if c.AccessKeyID+c.SecretAccessKey == "" {
		origin = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
		c.AccessKeyID, c.SecretAccessKey, c.SessionToken = getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY"), getenv("AWS_SESSION_TOKEN")
	}
	if c.AccessKeyID+c.SecretAccessKey != "" {
		return checkKeys(c.firstKeys(), origin)
	}
	keys, err := p.keys()
	switch {
	case err != nil:
		return err
	case keys.AccessKeyID != "":
		c.source, c.files = fileKeys, locateProfile(getenv)
		c.AccessKeyID, c.SecretAccessKey, c.SessionToken = keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken
		return nil
	case p[processKey] != "":
		c.source, c.command = processKeys, p[processKey]
		return nil
	case p["login_session"] != "" && !c.InstanceRole: // a service that asks for its role must not act as whoever has signed in
		c.source, c.files = loginKeys, locateProfile(getenv)
		return nil
	case !c.InstanceRole:
		return failf(fs.ErrPermission, "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE")
	case getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		c.roleEndpoint = cmp.Or(getenv("AWS_ENDPOINT_URL_STS"), getenv("AWS_ENDPOINT_URL"))
		if c.roleEndpoint == "" {
			c.roleEndpoint, err = stsURL(cmp.Or(getenv("AWS_REGION"), c.Region), p, getenv)
			if err != nil {
				return err
			}
		}
	case getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
	case strings.EqualFold(getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return failf(fs.ErrPermission, "no credentials: AWS_EC2_METADATA_DISABLED forbids the use of the instance role")
	default:
		c.roleEndpoint = strings.TrimRight(getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	}
	c.source = roleKeys
	return nil
}

// firstKeys returns the credentials that were known without running a program or asking a service.
func (c config) firstKeys() credentials.Value {
	return credentials.Value{AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey, SessionToken: c.SessionToken}
}

// checkKeys returns an error if keys cannot sign a request.
func checkKeys(keys credentials.Value, origin string) error {
	switch {
	case keys.AccessKeyID == "" || keys.SecretAccessKey == "":
		return fmt.Errorf("incomplete credentials in %s: both an access key ID and a secret key are needed", origin)
	case strings.ContainsAny(keys.AccessKeyID+keys.SecretAccessKey+keys.SessionToken, "\r\n"):
		return fmt.Errorf("the credentials in %s, or their session token, contain a line break", origin)
	}
	return nil
}

// keyring caches the credentials of a client.
type keyring struct {
	sync.Mutex
	current credentials.Value
	due     time.Time // when to renew current; zero means never
	stale   bool      // the store has rejected current
}

// currentKeys returns the credentials for the next attempt.
func (c *client) currentKeys(ctx context.Context) (credentials.Value, error) {
	k := &c.keys
	k.Lock()
	defer k.Unlock()
	if !k.stale && k.current.AccessKeyID != "" && (k.due.IsZero() || time.Now().Before(k.due)) {
		return k.current, nil
	}
	valid := func() bool { return !k.stale && time.Now().Before(k.current.Expiration) }
	if valid() { // a source that hangs must leave time for the request
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Timeout/4)
		defer cancel()
	}
	keys, err := c.fetchKeys(ctx)
	if err != nil && valid() {
		k.due = time.Now().Add(time.Until(k.current.Expiration) / 2)
		return k.current, nil
	} else if err != nil {
		return credentials.Value{}, err
	}
	k.current, k.due, k.stale = keys, time.Time{}, false
	if !keys.Expiration.IsZero() {
		k.due = keys.Expiration.Add(-time.Until(keys.Expiration) / 5)
	}
	return keys, nil
}

// fetchKeys asks the source for its present credentials. c.keys must be locked.
func (c *client) fetchKeys(ctx context.Context) (credentials.Value, error) {
	switch c.source {
	case fileKeys:
		// The files may be gone or half written. The store then decides whether the old keys still work.
		if p, err := c.files.read(); err == nil {
			if keys, err := p.keys(); err == nil && keys.AccessKeyID != "" {
				return keys, nil
			}
		}
	case processKeys:
		return runProcess(ctx, c.command)
	case loginKeys:
		return exportLogin(ctx, c.files.name)
	case roleKeys:
		role := credentials.IAM{Client: &http.Client{Transport: c.transport}, Endpoint: c.roleEndpoint, Region: c.Region}
		keys, err := role.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
		if err != nil || checkKeys(keys, "the role") != nil {
			return keys, roleError(ctx, err)
		}
		return keys, nil
	}
	return c.keys.current, nil
}

// renew handles the denial of an attempt that had the keys used, and reports whether to try again.
// It waits for a late renewal only if credentials have worked before, so that wrong ones fail at once.
func (c *client) renew(ctx context.Context, denial *failure, used credentials.Value) bool {
	// The source has failed, or the host was suspended with a signed request.
	if denial.status == 0 || denial.code == "RequestTimeTooSkewed" {
		return c.accepted.Load()
	}
	// A revoked session gets a plain denial. Those can be frequent, and only files are cheap to read.
	rejected := slices.Contains(staleCodes, denial.code)
	if c.source == fixedKeys || c.source != fileKeys && !rejected {
		return false
	}
	c.keys.Lock()
	if c.keys.current == used { // a concurrent request may have renewed them
		c.keys.stale = true
	}
	c.keys.Unlock()
	if c.source == fileKeys {
		if keys, err := c.currentKeys(ctx); err == nil && keys != used {
			return true
		}
	}
	return rejected && c.accepted.Load()
}

// roleError explains why a role gave no credentials. It omits the text of err unless that is from the
// network, because it can quote a token or the reply.
func roleError(ctx context.Context, err error) error {
	const cannot = "cannot get the credentials of the instance role"
	if ctx.Err() != nil {
		return fmt.Errorf("%s: %w", cannot, context.Cause(ctx))
	}
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("%s: %v", cannot, cause)
	}
	if reply, ok := errors.AsType[credentials.ErrorResponse](err); ok && isWord(reply.STSError.Code) {
		code := reply.STSError.Code
		if slices.Contains(transientCodes, code) {
			return fmt.Errorf("%s: %s", cannot, code)
		}
		return failf(fs.ErrPermission, "%s: %s; check AWS_ROLE_ARN and the role's trust policy", cannot, code)
	}
	// minio-go returns the status line of a metadata service as the text of the error.
	if text := fmt.Sprint(err); strings.HasPrefix(text, "5") || strings.HasPrefix(text, "429") || errors.Is(err, io.EOF) {
		return errors.New(cannot + ": its service is failing")
	}
	return failf(fs.ErrPermission, "the instance role gave no credentials; check that this instance, task or pod has a role")
}
