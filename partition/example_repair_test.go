package partition_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"example.com/jlq/partition"
)

// damaged creates a log of three records and overwrites the second with NUL
// bytes.
func damaged() (path string, remove func()) {
	path, remove = dir()
	p, err := partition.Open(path, nil)
	if err != nil {
		log.Fatal(err)
	}
	for n := range 3 {
		if _, err := p.Append(fmt.Appendf(nil, `{"n":%d}`, n)); err != nil {
			log.Fatal(err)
		}
	}
	if err := p.Close(); err != nil {
		log.Fatal(err)
	}
	f, err := os.OpenFile(filepath.Join(path, "00000000000000000000.jsonl"), os.O_WRONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(make([]byte, 8), 8); err != nil {
		log.Fatal(err)
	}
	return path, remove
}

// This example previews the repair of a damaged record and then executes it.
// Later records keep their offsets.
func ExampleRepair() {
	path, remove := damaged()
	defer remove()
	for _, execute := range []bool{false, true} {
		report, err := partition.Repair(context.Background(), path, nil, partition.RepairOptions{Execute: execute})
		if err != nil {
			log.Fatal(err)
		}
		for _, action := range report.Actions {
			fmt.Println(report.Done, strings.TrimPrefix(action.String(), path+string(filepath.Separator)))
		}
	}
	p, err := partition.Open(path, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	rec, err := p.Get(2)
	fmt.Println(string(rec), err)
	// Output:
	// false 00000000000000000000.jsonl: record 1, 8 bytes from position 8: 8 NUL bytes; save the bytes in 00000000000000000000.torn-8 and write 1 blank line
	// true 00000000000000000000.jsonl: record 1, 8 bytes from position 8: 8 NUL bytes; saved the bytes in 00000000000000000000.torn-8 and wrote 1 blank line
	// {"n":2} <nil>
}

// Open rejects this damaged log, but OpenReader accepts it. Skip decides whether
// to read past the damage.
func ExampleOptions_skip() {
	path, remove := damaged()
	defer remove()
	_, err := partition.Open(path, nil)
	corrupt, ok := errors.AsType[*partition.CorruptError](err)
	fmt.Println(ok && corrupt.Offset == 1)

	p, err := partition.OpenReader(path, &partition.Options{Skip: func(bad partition.Damage) error {
		fmt.Printf("skipped %d from offset %d, positions %d to %d\n", bad.Records, bad.Offset, bad.Position, bad.End)
		return nil
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	for rec, err := range p.Records(partition.Earliest) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.Offset, string(rec.Data))
	}
	// Output:
	// true
	// 0 {"n":0}
	// skipped 1 from offset 1, positions 8 to 16
	// 2 {"n":2}
}
