package partition_test

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"example.com/jlq/partition"
)

func ExampleOpen_foreignFormat() {
	dir, err := os.MkdirTemp("", "jlq")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "settings.json")
	if err := os.WriteFile(path, []byte("{\n  \"debug\": true\n}\n"), 0o600); err != nil {
		log.Fatal(err)
	}

	_, err = partition.Open(path, nil)
	fmt.Println(errors.Is(err, partition.ErrForeignFormat))
	// Output: true
}
