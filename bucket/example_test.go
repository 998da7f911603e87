package bucket_test

import (
	"context"
	"fmt"
	"log"

	"example.com/jlq/bucket"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
)

// Copy a local log to a bucket, and read a record from the copy. The example needs an existing
// bucket, and credentials in the AWS variables or profile.
func Example() {
	b, err := bucket.Connect("s3://archive", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer b.Close()

	url := b.Path("shop/orders")
	if _, err := mirror.Copy(context.Background(), "orders", url, nil); err != nil {
		log.Fatal(err)
	}

	p, err := partition.OpenReader(url, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	record, err := p.Get(0)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", record)
}
