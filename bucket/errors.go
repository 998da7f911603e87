package bucket

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"example.com/jlq/internal/storage/store"
)

// failure is an error that ends the retries, unless it is a denial that other credentials may cure.
// It matches kind with errors.Is, but has its own text.
type failure struct {
	kind   error // may be nil
	text   string
	status int    // the HTTP status of the reply that caused the failure, or 0
	code   string // the S3 error code in that reply
}

func (f *failure) Error() string { return f.text }
func (f *failure) Unwrap() error { return f.kind }

func failf(kind error, format string, args ...any) error {
	return &failure{kind: kind, text: fmt.Sprintf(format, args...)}
}

// refusal returns the HTTP status and the error code of the reply that caused err, or zero values.
func refusal(err error) (status int, code string) {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.status, f.code
	}
	return 0, ""
}

// transientCodes are the codes of S3, KMS and STS for faults that may pass, whatever their status.
var transientCodes = []string{
	"BadDigest", "IncompleteBody", "XAmzContentSHA256Mismatch", // the upload was damaged on its way
	"ConcurrentModification", "ConditionalRequestConflict", "OperationAborted", "PriorRequestNotComplete",
	"IDPCommunicationError", "InternalError", "InternalFailure", "RequestTimeout", "RequestTimeoutException", "ServiceUnavailable",
	"BandwidthLimitExceeded", "KMS.ThrottlingException", "RequestLimitExceeded", "RequestThrottled", "SlowDown", "Throttling", "ThrottlingException",
}

// transientStatuses are those below 500. A redirected request is repeated at the same endpoint.
var transientStatuses = []int{http.StatusOK, http.StatusTemporaryRedirect, http.StatusRequestTimeout, http.StatusTooManyRequests}

// errorReply is the body of a refusal. That of a proxy leaves it empty.
type errorReply struct {
	XMLName               xml.Name `xml:"Error"`
	Code, Message, Region string
}

// replyError explains an unsuccessful reply. The result is a *failure unless a retry may help.
func (c *client) replyError(r request, resp *http.Response, reply errorReply, keys credentials.Value) error {
	status, code := resp.StatusCode, reply.Code
	if !isWord(code) {
		code = ""
	}
	region := cmp.Or(resp.Header.Get("X-Amz-Bucket-Region"), reply.Region)
	what := fmt.Sprintf("%s /%s: %d %s", r.method, r.key, status, cmp.Or(code, http.StatusText(status)))
	message := safeMessage(reply.Message, resp.Request, keys)
	if message != "" {
		what += ": " + message
	}
	denied := "the object store denied access (" + what + "); "

	f := &failure{status: status, code: code}
	switch {
	case status >= 500 && status != http.StatusNotImplemented, slices.Contains(transientCodes, code):
		return errors.New(what)
	case status <= http.StatusBadRequest && isWord(region) && region != c.Region:
		f.text = fmt.Sprintf("the bucket is in the region %s, not %s; set AWS_REGION=%[1]s", region, c.Region)
	case slices.Contains(transientStatuses, status):
		return errors.New(what)
	case code == "NoSuchBucket":
		f.text = fmt.Sprintf("the bucket does not exist at %s; create it, or check its name and the endpoint", c.Endpoint)
	case status == http.StatusPreconditionFailed, code == "NoSuchKey" && r.header.Get("If-Match") != "":
		f.kind, f.text = store.ErrConflict, fmt.Sprintf("%v (%s)", store.ErrConflict, what)
	case r.method == http.MethodGet && r.key != "" && (code == "NoSuchKey" || code == "NoSuchVersion"):
		f.kind, f.text = fs.ErrNotExist, fmt.Sprintf("the object %s does not exist", r.key)
	case code == "InvalidObjectState":
		f.kind, f.text = store.ErrCold, fmt.Sprintf("the object is in an archival storage class (%s); restore it from cold storage", what)
	case code == "RequestTimeTooSkewed":
		f.kind, f.text = fs.ErrPermission, denied+"correct the clock of this host"
	case slices.Contains(staleCodes, code):
		f.kind, f.text = fs.ErrPermission, denied+"check or renew the credentials"
	case status == http.StatusForbidden && r.method == http.MethodPut:
		f.kind, f.text = fs.ErrPermission, denied+"check the permissions, and the headers that the bucket's policy requires (see 'jlq help object-storage')"
	case status == http.StatusForbidden, status == http.StatusUnauthorized:
		f.kind, f.text = fs.ErrPermission, denied+"check the credentials and their permissions"
	case r.method == http.MethodPut && (status == http.StatusNotImplemented || code == "NotImplemented"):
		f.text = fmt.Sprintf("the object store at %s refused a request (%s); check that it supports conditional writes and any added headers (see 'jlq help object-storage')", c.Endpoint, what)
	case message != "":
		f.text = fmt.Sprintf("the object store at %s refused a request (%s)", c.Endpoint, what)
	default:
		f.text = fmt.Sprintf("the object store at %s refused a request (%s); check the endpoint and the region", c.Endpoint, what)
	}
	f.text = scrub(f.text, keys)
	return f
}

// transportError explains the error of an attempt, which may be nil. The result is a *failure
// unless a retry may help.
func transportError(ctx context.Context, err error, keys credentials.Value) error {
	if _, final := errors.AsType[*failure](err); final || err == nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	text := scrub(err.Error(), keys) // it can quote a malformed reply
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return failf(nil, "%s; check the endpoint, or name the store's CA in AWS_CA_BUNDLE", text)
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return failf(nil, "%s; check whether the endpoint starts with http:// instead", text)
	}
	return errors.New(text)
}

// safeMessage returns a store's message as one printable line. The message can repeat the request,
// also escaped or cut short, so every long word of its token and signature is removed.
func safeMessage(message string, sent *http.Request, keys credentials.Value) string {
	const longest = 1000 // characters; Amazon's explanation of a denial names several ARNs
	_, signature, _ := strings.Cut(sent.Header.Get("Authorization"), "Signature=")
	secrets := strings.Join([]string{keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, url.QueryEscape(keys.SessionToken), signature}, " ")
	message = longWord().ReplaceAllStringFunc(scrub(message, keys), func(word string) string {
		if strings.Contains(secrets, word) {
			return "[secret]"
		}
		return word
	})
	words := strings.FieldsFunc(message, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return fmt.Sprintf("%.*s", longest, strings.Join(words, " "))
}

var longWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[[:alnum:]]{7,}`) })

// scrub removes the secrets from a text that has parts of a reply.
func scrub(text string, keys credentials.Value) string {
	for _, secret := range []string{keys.SessionToken, keys.SecretAccessKey} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "[secret]")
		}
	}
	return text
}

// isWord reports whether text can be the name of a region or the code of an error.
func isWord(text string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	return text != "" && len(text) <= 64 && strings.Trim(text, allowed) == ""
}
