// Samplelog writes the sample log of the manual: ninety minutes of a small web
// shop, 3,000 records of five services, with an incident in the middle.
//
//	go run ./internal/dev/tools/samplelog >testdata/sample/shop.jsonl
//
// The output is deterministic. It includes values that tools often mishandle: integers
// above 2^53, trailing zeros, non-ASCII names, nulls, nested objects and out-of-order
// timestamps.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
)

func main() {
	if err := write(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "samplelog:", err)
		os.Exit(1)
	}
}

// write writes the log as JSON lines.
func write(w io.Writer) error {
	out := bufio.NewWriter(w)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false) // paths have an & in them
	for _, r := range newShop().open() {
		if err := encoder.Encode(r); err != nil {
			return err
		}
	}
	return out.Flush()
}
