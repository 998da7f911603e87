package bucket

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests make no client and send nothing, so they can name any endpoint.

func TestBucketURL(t *testing.T) {
	const pathStyle, virtualStyle = "s3 =\n  addressing_style = path", "s3 =\n  addressing_style = virtual"
	for _, test := range []struct{ bucket, endpoint, region, profile, want string }{
		{"logs", "", "eu-west-1", "", "https://logs.s3.eu-west-1.amazonaws.com"},
		{"logs", "", "cn-north-1", "", "https://logs.s3.cn-north-1.amazonaws.com.cn"},
		{"logs", "", "eusc-de-east-1", "", "https://logs.s3.eusc-de-east-1.amazonaws.eu"},
		{"logs", "", "us-iso-east-1", "", "https://logs.s3.us-iso-east-1.c2s.ic.gov"},
		{"logs", "", "us-isob-east-1", "", "https://logs.s3.us-isob-east-1.sc2s.sgov.gov"},
		{"logs", "", "us-east-1", pathStyle, "https://s3.us-east-1.amazonaws.com/logs"},
		{"my.logs", "", "us-east-1", "", "https://s3.us-east-1.amazonaws.com/my.logs"},
		{"Logs", "", "us-east-1", "", "https://s3.us-east-1.amazonaws.com/Logs"},
		{"logs", "", "us-east-1", "use_fips_endpoint = true", "https://logs.s3-fips.us-east-1.amazonaws.com"},
		{"logs", "", "us-east-1", "use_dualstack_endpoint = True", "https://logs.s3.dualstack.us-east-1.amazonaws.com"},
		{"logs", "", "us-east-1", "s3 =\n  use_dualstack_endpoint = true", "https://logs.s3.dualstack.us-east-1.amazonaws.com"},
		{"logs", "http://127.0.0.1:9000/", "r", "", "http://127.0.0.1:9000/logs"},
		{"logs", "http://127.0.0.1:9000/", "r", "use_fips_endpoint = true\nuse_dualstack_endpoint = true", "http://127.0.0.1:9000/logs"},
		{"logs", "https://store.example/s3", "r", "", "https://store.example/s3/logs"},
		{"logs", "https://store.example", "r", virtualStyle, "https://logs.store.example"},
	} {
		o := options(test.endpoint)
		o.Region = test.region
		c, err := configure(test.bucket, o, variables("HOME", home(t, "[default]\n"+test.profile, "")))
		require.NoError(t, err)
		require.Equal(t, test.want, c.Endpoint)
	}
	for _, endpoint := range []string{"store.example:9000", "ftp://store.example", "https://", "https://u:hunter2@store.example", "https://u:1/hunter2@x", "http://x/?key=hunter2"} {
		_, err := configure("logs", options(endpoint), variables())
		require.ErrorContains(t, err, "invalid endpoint")
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestEndpointVariants(t *testing.T) {
	// The variables take precedence over this profile.
	dir := home(t, "[default]\nuse_fips_endpoint = true\nuse_dualstack_endpoint = true", "")
	withVariant := func(region, fips, dualStack string) (config, error) {
		return configure("logs", Options{InstanceRole: true}, variables("HOME", dir, "AWS_WEB_IDENTITY_TOKEN_FILE", "token",
			"AWS_REGION", region, "AWS_USE_FIPS_ENDPOINT", fips, "AWS_USE_DUALSTACK_ENDPOINT", dualStack))
	}
	for _, test := range []struct{ region, fips, dualStack, s3, sts string }{
		{"us-east-2", "false", "false", "s3.us-east-2.amazonaws.com", "sts.us-east-2.amazonaws.com"},
		{"us-east-2", "TRUE", "false", "s3-fips.us-east-2.amazonaws.com", "sts-fips.us-east-2.amazonaws.com"},
		{"us-east-2", "false", "true", "s3.dualstack.us-east-2.amazonaws.com", "sts.us-east-2.api.aws"},
		{"us-east-2", "true", "true", "s3-fips.dualstack.us-east-2.amazonaws.com", "sts-fips.us-east-2.api.aws"},
		{"us-gov-west-1", "true", "false", "s3-fips.us-gov-west-1.amazonaws.com", "sts.us-gov-west-1.amazonaws.com"},
		{"us-gov-west-1", "true", "true", "s3-fips.dualstack.us-gov-west-1.amazonaws.com", "sts-fips.us-gov-west-1.api.aws"},
		{"cn-north-1", "false", "true", "s3.dualstack.cn-north-1.amazonaws.com.cn", "sts.cn-north-1.api.amazonwebservices.com.cn"},
		{"eusc-de-east-1", "false", "false", "s3.eusc-de-east-1.amazonaws.eu", "sts.eusc-de-east-1.amazonaws.eu"},
		{"eusc-de-east-1", "false", "true", "s3.dualstack.eusc-de-east-1.amazonaws.eu", "sts.eusc-de-east-1.api.amazonwebservices.eu"},
	} {
		c, err := withVariant(test.region, test.fips, test.dualStack)
		require.NoError(t, err)
		require.Equal(t, "https://logs."+test.s3, c.Endpoint)
		require.Equal(t, "https://"+test.sts, c.roleEndpoint)

		standard, err := withVariant(test.region, "false", "false")
		require.NoError(t, err)
		require.Equal(t, standard.Endpoint, c.identity)
	}
	for _, test := range []struct{ region, fips, dualStack, want string }{
		{"us-east-2", "1", "false", `invalid value "1" in AWS_USE_FIPS_ENDPOINT`},
		{"us-east-2", "false", "yes", `invalid value "yes" in AWS_USE_DUALSTACK_ENDPOINT`},
		{"cn-north-1", "true", "false", "has no FIPS endpoint"},
	} {
		_, err := withVariant(test.region, test.fips, test.dualStack)
		require.ErrorContains(t, err, test.want)
	}
}
