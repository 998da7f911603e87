package query_test

import (
	"context"
	"log"
	"os"
	"strings"

	"example.com/jlq/query"
)

func ExampleFromReader() {
	source, err := query.FromReader("request", strings.NewReader(`{"n": 1}{"n": 2}`), nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := source.Copy(context.Background(), nil, os.Stdout); err != nil {
		log.Fatal(err)
	}
	// Output:
	// {"n":1}
	// {"n":2}
}

func ExampleUnion() {
	var logs []*query.Source
	for _, name := range []string{"app.log", "app.log.1", "app.log.2.gz"} {
		source, err := query.Open("../testdata/inputs/rotated/"+name, nil)
		if err != nil {
			log.Fatal(err)
		}
		defer source.Close()
		logs = append(logs, source)
	}
	oldest := &query.Query{Order: query.ByTime, Take: query.First(1)}
	if _, err := query.Union(logs...).Copy(context.Background(), oldest, os.Stdout); err != nil {
		log.Fatal(err)
	}
	// Output: {"ts":1772438400}
}
