package bucket

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The tests of configure make no client, so they can name any endpoint.

// home returns a directory with the two AWS files.
func home(t *testing.T, config, credentials string) string {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, ".aws"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".aws", "config"), []byte(config), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".aws", "credentials"), []byte(credentials), 0o600))
	return dir
}

func TestPrecedence(t *testing.T) {
	dir := home(t, `
# a comment
[default]
region = default-region
endpoint_url = http://default.example
aws_access_key_id = config-id
aws_secret_access_key = config-secret
aws_session_token = config-token

[profile work]
services = local
endpoint_url = http://work.example
ca_bundle = work.pem
s3 =
  addressing_style = virtual
aws_access_key_id = work-id
aws_secret_access_key = work#secret;

[services local]
sts =
  endpoint_url = http://sts.example
s3 =
  endpoint_url = http://services.example
`, "[default]\r\nAWS_ACCESS_KEY_ID=file-id\r\naws_secret_access_key=file-secret\r\n")

	env := []string{"HOME", dir}
	check := func(o Options, want []string, more ...string) {
		t.Helper()
		env = append(env, more...)
		c, err := configure("b", o, variables(env...))
		require.NoError(t, err)
		require.Equal(t, want, []string{c.Endpoint, c.Region, c.AccessKeyID + " " + c.SecretAccessKey + " " + c.SessionToken, c.caBundle})
	}
	check(Options{}, []string{"http://default.example/b", "default-region", "file-id file-secret ", ""})
	check(Options{InstanceRole: true}, []string{"http://default.example/b", "default-region", "config-id config-secret config-token", ""},
		"AWS_SHARED_CREDENTIALS_FILE", "~/missing")
	check(Options{}, []string{"http://b.services.example", "us-east-1", "work-id work#secret; ", "work.pem"}, "AWS_PROFILE", "work")
	check(Options{}, []string{"http://b.any.example", "second", "id secret ", "env.pem"},
		"AWS_ENDPOINT_URL", "http://any.example", "AWS_DEFAULT_REGION", "second", "AWS_CA_BUNDLE", "env.pem", "AWS_ACCESS_KEY_ID", "id", "AWS_SECRET_ACCESS_KEY", "secret")
	check(Options{}, []string{"http://s3.example/b", "first", "id secret token", "env.pem"},
		"AWS_ENDPOINT_URL_S3", "http://s3.example", "AWS_REGION", "first", "AWS_SESSION_TOKEN", "token", "AWS_PROFILE", "", "AWS_CONFIG_FILE", os.DevNull)
	check(Options{Endpoint: "http://o.example", Region: "o", AccessKeyID: "a", SecretAccessKey: "b"}, []string{"http://o.example/b", "o", "a b ", "env.pem"})
}

func TestInvalidConfiguration(t *testing.T) {
	for _, test := range []struct {
		want, config string
		env          []string
	}{
		{"no credentials", "", nil},
		{"no credentials", "", []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1"}},
		{"incomplete credentials in AWS_ACCESS_KEY_ID", "", []string{"AWS_SECRET_ACCESS_KEY", "hunter2"}},
		{"line break", "", []string{"AWS_ACCESS_KEY_ID", "id", "AWS_SECRET_ACCESS_KEY", "hunter2\n"}},
		{"incomplete credentials in the profile", "[default]\naws_access_key_id = id", nil},
		{`has the profile "typo"`, "[typo]", []string{"AWS_PROFILE", "typo"}},
		{"invalid syntax", "[default]\nhunter2", nil},
		{"does not support", "[default]\nrole_arn = r\naws_access_key_id = id\naws_secret_access_key = hunter2", nil},
		{"does not support", "[default]\nsso_session = hunter2", nil},
		{"no section [services typo]", "[default]\nservices = typo", nil},
		{"invalid region", "", []string{"AWS_REGION", "x.example/"}},
		{"AWS_CONFIG_FILE", "", []string{"AWS_CONFIG_FILE", t.TempDir()}},
	} {
		_, err := configure("b", Options{}, variables(slices.Concat(test.env, []string{"HOME", home(t, test.config, "")})...))
		require.ErrorContains(t, err, test.want)
		require.NotContains(t, err.Error(), "hunter2")
	}
	_, err := configure("b", Options{InstanceRole: true}, variables("AWS_EC2_METADATA_DISABLED", "true"))
	require.ErrorIs(t, err, fs.ErrPermission)
	_, err = configure("b", Options{ObjectLock: -1}, variables())
	require.ErrorContains(t, err, "negative")
}
