package query_test

import (
	"fmt"
	"log"
	"time"

	"example.com/jlq/query"
)

func ExampleCompileFilter() {
	f, err := query.CompileFilter(`level() >= "warn" && number(.calls[].status) >= 500`, time.Now())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(f.Match([]byte(`{"level":50,"calls":[{"status":"200"},{"status":"503"}]}`)))
	fmt.Println(f.Match([]byte(`{"severity":"ERROR","calls":[{"status":"-"}]}`)))
	// Output:
	// true <nil>
	// false <nil>
}
