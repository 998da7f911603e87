package archtest

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOnlyBucketLinksS3 checks that a program pays for the S3 client only if it imports package bucket.
func TestOnlyBucketLinksS3(t *testing.T) {
	const s3 = `(?m)minio|ini\.v1|/jlq/bucket$`
	linked := func(packages ...string) string {
		cmd := exec.Command("go", "list", "-deps")
		for _, pkg := range packages {
			cmd.Args = append(cmd.Args, module+"/"+pkg)
		}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	require.NotRegexp(t, s3, linked("partition", "mirror", "query", "server", "cluster"))
	require.Regexp(t, s3, linked("bucket"))
	require.NotRegexp(t, `(?m)minio-go/v7$`, linked("cmd/jlq"), "the whole library slows the start of every command")
}
