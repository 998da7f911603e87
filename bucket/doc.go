// Package bucket keeps copies of logs in Amazon S3 or a compatible object store.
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
//
// AWS_PROFILE names the profile, which is "default" otherwise. Its keys are in AWS_SHARED_CREDENTIALS_FILE
// (~/.aws/credentials) and then in AWS_CONFIG_FILE (~/.aws/config). [Connect] reads the files once.
// It refuses a profile whose credentials come from role_arn, single sign-on or credential_process.
// HTTPS_PROXY, HTTP_PROXY and NO_PROXY select a proxy.
//
// Options.InstanceRole uses the first of AWS_WEB_IDENTITY_TOKEN_FILE, the AWS_CONTAINER_CREDENTIALS_*
// variables and the EC2 metadata service. AWS_EC2_METADATA_SERVICE_ENDPOINT gives that service another
// address, and AWS_EC2_METADATA_DISABLED=true forbids its use.
//
// With a configured endpoint, the name of the bucket is in the path of a request. If a store needs it
// in the host name, set addressing_style = virtual beneath the profile's key s3.
//
// # Permissions
//
//	To read                                   s3:GetObject, s3:ListBucket
//	To mirror, also                           s3:PutObject
//	With Options.ObjectLock, also             s3:PutObjectRetention, s3:GetBucketObjectLockConfiguration
//	To read deleted or overwritten objects    s3:ListBucketVersions, s3:GetObjectVersion
//
// Nothing needs s3:DeleteObject or s3:GetBucketLocation. Without s3:ListBucket, Amazon S3 reports
// a missing object as a denial.
//
// # Errors
//
// An outage matches [ErrUnavailable]. Missing credentials and a denial match fs.ErrPermission.
// No error contains a secret key or token. An error has the code of the store's reply, but not its
// text, because that can repeat the request.
package bucket
