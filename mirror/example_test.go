package mirror_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"example.com/jlq/mirror"
)

// A second copy adds only what is new, and a check compares every record.
func Example() {
	dir, err := os.MkdirTemp("", "mirror")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	from, to := filepath.Join(dir, "app.jsonl"), filepath.Join(dir, "backup")
	if err := os.WriteFile(from, []byte("{\"n\":0}\n{\"n\":1}\n"), 0o600); err != nil {
		log.Fatal(err)
	}

	for range 2 {
		result, err := mirror.Copy(context.Background(), from, to, nil)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(result.Records, "records copied")
	}
	report, err := mirror.Check(context.Background(), from, to, nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("identical:", report.Verdict == mirror.Identical)
	// Output:
	// 2 records copied
	// 0 records copied
	// identical: true
}
