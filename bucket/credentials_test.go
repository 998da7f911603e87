package bucket

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/dev/testplan"
)

// wantToken returns a store that refuses all tokens but the valid one with code.
func wantToken(valid *atomic.Value, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Amz-Security-Token") == valid.Load() {
			serveObject(w, r)
		} else {
			s3test.Refuse(w, http.StatusForbidden, code)
		}
	}
}

func writeKeys(path, token string) {
	must(os.WriteFile(path, []byte("[default]\naws_access_key_id = id\naws_secret_access_key = hunter2\naws_session_token = '"+token+"'"), 0o600))
}

func getError(t *testing.T, c *client) error {
	_, err := c.Get(t.Context(), "key", whole)
	return err
}

func TestRenewedFile(t *testing.T) {
	for _, code := range []string{"ExpiredToken", "InvalidAccessKeyId", "AccessDenied"} {
		synctest.Test(t, func(t *testing.T) {
			var valid atomic.Value
			file := filepath.Join(t.TempDir(), "credentials")
			writeKeys(file, "wrong")
			c, _ := simulate(t, wantToken(&valid, code), "AWS_SHARED_CREDENTIALS_FILE", file)
			begun := time.Now()
			require.ErrorIs(t, getError(t, c), fs.ErrPermission)
			require.Zero(t, time.Since(begun), "credentials that never worked fail at once")
			for _, token := range []string{"first", "second"} {
				writeKeys(file, token)
				valid.Store(token)
				require.NoError(t, getError(t, c))
			}
			if code == "AccessDenied" {
				return
			}

			valid.Store("late")
			require.NoError(t, os.WriteFile(file, []byte("[defau"), 0o600))
			time.AfterFunc(DefaultTimeout/2, func() { writeKeys(file, "late") })
			require.NoError(t, getError(t, c))

			valid.Store("never")
			require.ErrorIs(t, getError(t, c), fs.ErrPermission)
		})
	}
}

func TestConnectAfterRenewal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	o := Options{Endpoint: mock(t, serveObject), Region: s3test.Region}
	for _, token := range []string{"first", "second"} {
		writeKeys(file, token)
		b, err := Connect("s3://renewed", &o)
		require.NoError(t, err)
		defer b.Close()
	}
}

func TestCredentialProcess(t *testing.T) {
	testplan.NeedUnix(t, "the credential process is cat")
	var valid atomic.Value
	file := filepath.Join(t.TempDir(), "the output")
	o := Options{Endpoint: mock(t, wantToken(&valid, "ExpiredToken")), Region: s3test.Region, Timeout: patience}
	c := dial(t, "s3://logs", o, "HOME", home(t, fmt.Sprintf("[default]\ncredential_process = \"cat\" %q", file), ""))
	require.ErrorContains(t, getError(t, c), "credential_process failed: exit status 1")
	require.NoError(t, os.WriteFile(file, []byte("hunter2"), 0o600))
	err := getError(t, c)
	require.ErrorIs(t, err, fs.ErrPermission)
	require.NotContains(t, err.Error(), "hunter2")

	for _, token := range []string{"first", "second"} {
		printed := fmt.Appendf(nil, `{"Version":1,"AccessKeyId":"id","SecretAccessKey":"hunter2","SessionToken":%q,"Expiration":"2200-01-01T00:00:00+00:00"}`, token)
		require.NoError(t, os.WriteFile(file, printed, 0o600))
		valid.Store(token)
		require.NoError(t, getError(t, c))
	}
	require.NoError(t, os.Remove(file))
	require.NoError(t, getError(t, c), "valid credentials are kept")
	c.keys.due = time.Unix(1, 0)
	require.NoError(t, getError(t, c), "also if an early renewal fails")
	require.True(t, c.keys.due.After(time.Now()))
}

func TestLoginProfile(t *testing.T) {
	testplan.NeedUnix(t, "a shell script stands for the AWS CLI")
	const config = "[profile dev]\nlogin_session = arn:aws:iam::111122223333:user/ann\n"
	var valid atomic.Value
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	o := Options{Endpoint: mock(t, wantToken(&valid, "ExpiredToken")), Region: s3test.Region, Timeout: patience}
	c := dial(t, "s3://logs", o, "HOME", home(t, config, ""), "AWS_PROFILE", "dev")
	err := getError(t, c)
	require.ErrorIs(t, err, fs.ErrPermission)
	require.ErrorContains(t, err, "'aws login --profile dev'")

	const script = `#!/bin/sh
[ "$*" = "configure export-credentials --profile dev" ] &&
echo '{"Version":1,"AccessKeyId":"id","SecretAccessKey":"hunter2","SessionToken":%q}'
`
	for _, token := range []string{"first", "second"} {
		require.NoError(t, os.WriteFile(filepath.Join(bin, "aws"), fmt.Appendf(nil, script, token), 0o700))
		valid.Store(token)
		require.NoError(t, getError(t, c))
	}

	// Every other source takes precedence.
	for want, more := range map[keySource]string{
		fileKeys:    "aws_access_key_id = id\naws_secret_access_key = hunter2",
		processKeys: "credential_process = other",
		roleKeys:    "",
	} {
		o.InstanceRole = want == roleKeys
		conf, err := configure("logs", o, variables("HOME", home(t, config+more, ""), "AWS_PROFILE", "dev"))
		require.NoError(t, err)
		require.Equal(t, want, conf.source)
	}
}

func TestWebIdentity(t *testing.T) {
	var valid atomic.Value
	var calls atomic.Int64
	sts := mock(t, func(w http.ResponseWriter, r *http.Request) {
		const namespace = `xmlns="https://sts.amazonaws.com/doc/2011-06-15/"`
		if calls.Add(1) == 1 {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, "<ErrorResponse %s><Error><Code>IDPCommunicationError</Code></Error></ErrorResponse>", namespace)
			return
		}
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse %s><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>id</AccessKeyId><SecretAccessKey>hunter2</SecretAccessKey><SessionToken>%s</SessionToken>
			<Expiration>2200-01-01T00:00:00Z</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, namespace, r.FormValue("WebIdentityToken"))
	})
	file := filepath.Join(t.TempDir(), "token")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", file) // minio-go reads it itself
	o := Options{Endpoint: mock(t, wantToken(&valid, "ExpiredToken")), Region: s3test.Region, InstanceRole: true, Timeout: patience}
	c := dial(t, "s3://logs", o, "AWS_WEB_IDENTITY_TOKEN_FILE", file, "AWS_ENDPOINT_URL_STS", sts)
	require.Equal(t, sts, c.roleEndpoint)
	for _, token := range []string{"first", "first", "second"} {
		require.NoError(t, os.WriteFile(file, []byte(token), 0o600))
		valid.Store(token)
		require.NoError(t, getError(t, c))
	}
	require.EqualValues(t, 3, calls.Load())
}
