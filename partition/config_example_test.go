package partition_test

import (
	"fmt"
	"log"
	"os"

	"example.com/jlq/partition"
)

func ExampleUpdateConfig() {
	dir, err := os.MkdirTemp("", "orders")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	err = partition.UpdateConfig(dir, nil, func(c *partition.Config) error {
		c.SegmentRecords, c.MaxSegments = 2, 1
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}

	// This writer uses the stored segment limit, but turns retention off.
	p, err := partition.Open(dir, &partition.Options{Override: partition.RetentionLimits})
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	for n := range 5 {
		if _, err := p.AppendValue(n); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(len(p.Log().Info().Segments), "segments")
	// Output: 3 segments
}
