package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// findEndpoint sets the URL of the bucket. As in the AWS CLI, a configured endpoint takes precedence over
// the settings for FIPS and dual-stack.
func (c *config) findEndpoint(bucket string, p profile, getenv func(string) string) error {
	style := p["s3.addressing_style"]
	endpoint := cmp.Or(c.Endpoint, getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"), p["s3.endpoint_url"], p["endpoint_url"])
	if endpoint != "" {
		address, err := customBucketURL(bucket, endpoint, style)
		c.Endpoint, c.identity = address, address
		return err
	}
	v, err := readVariant(p, getenv)
	if err != nil {
		return err
	}
	v.dualStack, err = parseSwitch("use_dualstack_endpoint beneath the profile's key s3", p["s3.use_dualstack_endpoint"], v.dualStack)
	if err != nil {
		return err
	}
	if v.fips && strings.HasPrefix(c.Region, "cn-") {
		return fmt.Errorf("the region %s has no FIPS endpoint; set AWS_USE_FIPS_ENDPOINT=false", c.Region)
	}
	c.Endpoint = amazonBucketURL(bucket, c.Region, style, v)
	c.identity = amazonBucketURL(bucket, c.Region, style, variant{})
	return nil
}

// customBucketURL returns the URL beneath which the objects of a bucket are at a configured endpoint.
func customBucketURL(bucket, endpoint, style string) (string, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(endpoint, "@?#") {
		// The endpoint and err may contain a password.
		return "", errors.New("invalid endpoint: want http[s]://HOST[:PORT], without credentials, in AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the profile")
	}
	if style == "virtual" {
		u.Host = bucket + "." + u.Host
	} else {
		u = u.JoinPath(bucket)
	}
	return strings.TrimRight(u.String(), "/"), nil
}

// variant selects one of the endpoints that AWS has for a service in a region.
type variant struct{ fips, dualStack bool }

func readVariant(p profile, getenv func(string) string) (variant, error) {
	fips, fipsErr := parseSwitch("AWS_USE_FIPS_ENDPOINT or the profile's use_fips_endpoint",
		cmp.Or(getenv("AWS_USE_FIPS_ENDPOINT"), p["use_fips_endpoint"]), false)
	dualStack, dualStackErr := parseSwitch("AWS_USE_DUALSTACK_ENDPOINT or the profile's use_dualstack_endpoint",
		cmp.Or(getenv("AWS_USE_DUALSTACK_ENDPOINT"), p["use_dualstack_endpoint"]), false)
	return variant{fips, dualStack}, cmp.Or(fipsErr, dualStackErr)
}

// parseSwitch parses a boolean setting of AWS, and returns unset for an empty value. It refuses a value
// such as 1, because to take that as false would silently leave FIPS off.
func parseSwitch(setting, value string, unset bool) (bool, error) {
	switch strings.ToLower(value) {
	case "":
		return unset, nil
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("invalid value %q in %s: want true or false", value, setting)
}

// amazonBucketURL returns the URL beneath which the objects of a bucket are in Amazon S3.
func amazonBucketURL(bucket, region, style string, v variant) string {
	service := "s3"
	if v.fips {
		service += "-fips"
	}
	if v.dualStack { // unlike other services, S3 has no separate domain for this
		service += ".dualstack"
	}
	domain, _ := amazonDomains(region)
	host := service + "." + region + "." + domain
	// Amazon's certificate covers one more label, and old names are not valid in a host name.
	if style == "path" || strings.ContainsAny(bucket, "._") || bucket != strings.ToLower(bucket) {
		return "https://" + host + "/" + bucket
	}
	return "https://" + bucket + "." + host
}

// stsURL returns the URL of the AWS service that exchanges a web identity for credentials.
func stsURL(region string, p profile, getenv func(string) string) (string, error) {
	if !isWord(region) {
		return "", errInvalidRegion
	}
	v, err := readVariant(p, getenv)
	if err != nil {
		return "", err
	}
	service := "sts"
	// The standard endpoints of GovCloud are also its FIPS endpoints, except for dual-stack.
	if v.fips && (v.dualStack || !strings.HasPrefix(region, "us-gov-")) {
		service += "-fips"
	}
	domain, dualStackDomain := amazonDomains(region)
	if v.dualStack {
		domain = dualStackDomain
	}
	return "https://" + service + "." + region + "." + domain, nil
}

// amazonDomains returns the domains of a region, as partitions.json of the AWS SDKs lists them.
func amazonDomains(region string) (standard, dualStack string) {
	switch {
	case strings.HasPrefix(region, "cn-"):
		return "amazonaws.com.cn", "api.amazonwebservices.com.cn"
	case strings.HasPrefix(region, "eusc-"):
		return "amazonaws.eu", "api.amazonwebservices.eu"
	case strings.HasPrefix(region, "us-iso-"):
		return "c2s.ic.gov", "api.aws.ic.gov"
	case strings.HasPrefix(region, "us-isob-"):
		return "sc2s.sgov.gov", "api.aws.scloud"
	case strings.HasPrefix(region, "eu-isoe-"):
		return "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"
	case strings.HasPrefix(region, "us-isof-"):
		return "csp.hci.ic.gov", "api.aws.hci.ic.gov"
	}
	return "amazonaws.com", "api.aws"
}
