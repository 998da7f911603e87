package writer_test

import (
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"example.com/jlq/partition"
	"example.com/jlq/writer"
)

func Example() {
	dir, err := os.MkdirTemp("", "orders")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	p, err := partition.Open(dir, &partition.Options{Sync: writer.SyncAlways})
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close() // also closes the writer

	w := p.Writer()
	offset, err := w.Append([]byte(`{"order":1}`))
	fmt.Println(offset, err)

	// ReadFrom stops at the first invalid line.
	_, err = w.ReadFrom(strings.NewReader("{\"order\":2}\n{\"order\":}\n"))
	if line, ok := errors.AsType[*writer.LineError](err); ok {
		fmt.Printf("line %d is invalid: %s\n", line.Line, line.Data)
	}
	if syntax, ok := errors.AsType[*partition.SyntaxError](err); ok {
		fmt.Println("at byte", syntax.Position)
	}
	fmt.Println(w.Durable(), "records are durable")
	// Output:
	// 0 <nil>
	// line 2 is invalid: {"order":}
	// at byte 9
	// 2 records are durable
}
