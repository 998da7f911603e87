package bench

import (
	"flag"
	"os"
	"testing"

	"example.com/jlq/internal/dev/s3test"
)

var (
	big          = flag.Bool("big", false, "also measure logs of 10,000,000 records, which take minutes and gigabytes of disk")
	queryRecords = flag.Int("records", ManyRecords, "size of the logs that queries run on, in standard records")
	fixtureDir   = flag.String("fixtures", "", "keep programs and logs in this absolute directory; empty it when the code changes")
)

func TestMain(m *testing.M) {
	if job := os.Getenv(childJob); job != "" {
		os.Exit(runChild(job, os.Getenv(childDir)))
	}
	os.Exit(s3test.Main(m))
}
