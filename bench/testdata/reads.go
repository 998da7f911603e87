// Reads times one use of the library, and prints the nanoseconds and the bytes that it read.
// It uses only released names, so that it also builds in the source of an earlier release.
//
//	reads get DIR STEP    get every STEP-th record
//	reads follow DIR N    follow the first N records
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"example.com/jlq/partition"
)

func main() {
	work := map[string]func(*partition.Partition, uint64) (int64, error){"get": get, "follow": follow}[os.Args[1]]
	n, err := strconv.ParseUint(os.Args[3], 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	p, err := partition.OpenReader(os.Args[2], nil)
	if err != nil {
		log.Fatal(err)
	}
	start := time.Now()
	bytes, err := work(p, n)
	took := time.Since(start)
	if err := errors.Join(err, p.Close()); err != nil {
		log.Fatal(err)
	}
	fmt.Println(took.Nanoseconds(), bytes)
}

func get(p *partition.Partition, step uint64) (bytes int64, err error) {
	_, next := p.Bounds()
	for offset := step / 2; offset < next; offset += step {
		record, err := p.Get(offset)
		if err != nil {
			return 0, err
		}
		bytes += int64(len(record))
	}
	return bytes, nil
}

func follow(p *partition.Partition, n uint64) (bytes int64, err error) {
	for record, err := range p.Follow(context.Background(), 0) {
		if err != nil {
			return 0, err
		}
		bytes += int64(len(record.Data))
		if record.Offset == n-1 {
			break
		}
	}
	return bytes, nil
}
