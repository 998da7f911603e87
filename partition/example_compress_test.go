package partition_test

import (
	"context"
	"fmt"
	"log"

	"example.com/jlq/partition"
)

// Compress works while a writer has the log open. Reads do not change.
func ExampleCompress() {
	p, done := rolled(partition.Options{}) // three segments of ten records
	defer done()
	report, err := partition.Compress(context.Background(), p.Path(), nil, partition.CompressOptions{})
	if err != nil {
		log.Fatal(err)
	}
	record, err := p.Get(12)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d segments compressed; record 12 is %s\n", report.Segments, record)
	// Output: 2 segments compressed; record 12 is {"id":12}
}
