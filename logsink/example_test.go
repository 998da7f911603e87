package logsink_test

import (
	"fmt"
	"log"
	"log/slog"
	"os"

	"example.com/jlq/logsink"
)

func Example() {
	dir, err := os.MkdirTemp("", "audit")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	w, err := logsink.Open(dir, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer w.Close()
	slog.New(slog.NewJSONHandler(w, nil)).Info("refund approved", "order", 17)
	fmt.Println("durable:", w.Sync() == nil)
	// Output: durable: true
}

// OnError can send the lines that were not stored to another destination.
func ExampleOptions() {
	dir, err := os.MkdirTemp("", "audit")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	w, err := logsink.Open(dir, &logsink.Options{
		OnError: func(_ error, lines []byte) { fmt.Printf("not stored: %s", lines) },
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Fprint(w, "{\"order\":17}\nplain text\n{\"order\":18}\n")
	fmt.Println("complete:", w.Close() == nil)
	// Output:
	// not stored: plain text
	// complete: false
}
