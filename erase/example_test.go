package erase_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"example.com/jlq/erase"
	"example.com/jlq/partition"
)

// A password was logged by mistake. The record keeps its offset and its length.
func ExampleRun() {
	dir, err := os.MkdirTemp("", "logins")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	p, err := partition.Open(dir, &partition.Options{Shared: true}) // lets Run seal the active segment
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	offset, err := p.Append([]byte(`{"url":"/login?password=hunter2"}`))
	if err != nil {
		log.Fatal(err)
	}

	report, err := erase.Run(context.Background(), dir, erase.Selection{Text: "hunter2"}, &erase.Options{Execute: true, Reason: "ticket 4711"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(report.Partitions[0].Masked.Count(), "record masked")
	record, err := p.Get(offset)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(record))
	// Output:
	// 1 record masked
	// {"url":"/login?password=*******"}
}
