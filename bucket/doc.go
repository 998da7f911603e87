// Package bucket keeps copies of logs in Amazon S3 or a compatible object store.
//
// Start with [Connect], and pass the result of [Bucket.Path] to mirror.Copy or to a reader:
//
//	b, err := bucket.Connect("s3://archive", nil)
//	...
//	defer b.Close()
//	_, err = mirror.Copy(ctx, "orders", b.Path("shop/orders"), nil)
//
// Only package mirror writes to the result of [Bucket.Path]. Every package that reads a log accepts it.
// The bucket must exist, and the store must support conditional writes.
//
// # Configuration
//
// Each setting comes from the first source that has it: [Options], the variables, and the profile.
//
//	Setting      Variables                              Keys of the profile     Default
//	endpoint     AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL  services, endpoint_url  Amazon S3
//	region       AWS_REGION, AWS_DEFAULT_REGION         region                  us-east-1
//	credentials  AWS_ACCESS_KEY_ID                      aws_access_key_id       none
//	             AWS_SECRET_ACCESS_KEY                  aws_secret_access_key
//	             AWS_SESSION_TOKEN                      aws_session_token
//	CAs          AWS_CA_BUNDLE                          ca_bundle               the system's
//	FIPS         AWS_USE_FIPS_ENDPOINT                  use_fips_endpoint       false
//	dual-stack   AWS_USE_DUALSTACK_ENDPOINT             use_dualstack_endpoint  false
//
// FIPS and dual-stack select among Amazon's endpoints of S3 and STS. They do not change a configured endpoint.
// For S3, use_dualstack_endpoint beneath the profile's key s3 takes precedence, as in the AWS CLI.
//
// AWS_PROFILE names the profile, which is "default" otherwise. Its keys are in AWS_SHARED_CREDENTIALS_FILE
// (~/.aws/credentials) and then in AWS_CONFIG_FILE (~/.aws/config).
// A profile without keys can name a program in credential_process, which runs without a shell.
// If it has only the login_session of "aws login", the program is "aws configure export-credentials", found in PATH.
// Options.InstanceRole takes precedence over such a session.
// [Connect] refuses a profile that has role_arn or single sign-on. The AWS CLI can serve it to another profile:
//
//	credential_process = aws configure export-credentials --profile NAME
//
// HTTPS_PROXY, HTTP_PROXY and NO_PROXY select a proxy.
//
// Options.InstanceRole uses the first of AWS_WEB_IDENTITY_TOKEN_FILE, the AWS_CONTAINER_CREDENTIALS_*
// variables and the EC2 metadata service. AWS_EC2_METADATA_SERVICE_ENDPOINT gives that service another
// address, and AWS_EC2_METADATA_DISABLED=true forbids its use.
//
// With a configured endpoint, the name of the bucket is in the path of a request. If a store needs it
// in the host name, set addressing_style = virtual beneath the profile's key s3.
//
// # Renewal
//
// The files are read again after a denial. A program or a role is asked again before its credentials
// expire, and when the store rejects them. If credentials have worked before, a request waits for
// new ones for Options.Timeout. Those in Options or in variables cannot be renewed.
//
// # Permissions
//
//	To read                                   s3:GetObject, s3:ListBucket
//	To mirror, also                           s3:PutObject
//	With the header x-amz-tagging, also       s3:PutObjectTagging
//	With x-amz-acl or x-amz-grant-*, also     s3:PutObjectAcl
//	With Options.ObjectLock, also             s3:PutObjectRetention, s3:GetBucketObjectLockConfiguration
//	To read deleted or overwritten objects    s3:ListBucketVersions, s3:GetObjectVersion
//
// Nothing needs s3:DeleteObject or s3:GetBucketLocation. A policy can limit s3:ListBucket to PREFIX/*.
// It can require signed payloads, and the headers of Options.UploadHeaders. It can require conditional
// writes, if it allows both If-None-Match and If-Match. Encryption with KMS needs kms:Decrypt, and
// kms:GenerateDataKey to mirror. Customer-provided keys (SSE-C) and Requester Pays are not supported.
//
// # Errors
//
// An outage matches [ErrUnavailable]. Missing credentials and a denial match fs.ErrPermission.
// An error has the code and the message of the store's reply, but no secret key or token.
// No redirect is followed, and a wrong clock is reported, not corrected.
//
// # Use of minio-go
//
// minio-go signs the requests and fetches the credentials of roles. Its client would add only about 3% to
// the start of a command, but version 7.4.1 gave these results against a mock:
//
//	200 with an error, to an upload       success
//	200 with an error, to a listing       an empty bucket
//	404 from a proxy                      a missing object
//	a reply that ignores the range        the wrong bytes
//	307, 409, a cut or stalled download   no retry
//	an endpoint with a path               an error
package bucket
