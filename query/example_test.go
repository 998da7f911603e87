package query_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"example.com/jlq/query"
)

func Example() {
	src, err := query.Open("testdata/app.jsonl", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer src.Close()

	isError, err := query.CompileFilter(`level() == "error"`, time.Now())
	if err != nil {
		log.Fatal(err)
	}
	for rec, err := range src.Records(context.Background(), &query.Query{Filter: isError}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%d %s\n", rec.ID.Offset, rec.Data)
	}
	// Output:
	// 1 {"ts":"2026-01-02T10:05:00Z","level":"error","msg":"database timeout"}
	// 3 {"ts":"2026-01-02T11:00:00Z","level":"error","msg":"disk full"}
}

func ExampleSource_Count() {
	src, err := query.Open("testdata/app.jsonl", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer src.Close()

	hour, err := query.ParseRange("@2026-01-02T10:00Z:2026-01-02T11:00Z", time.Now())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(src.Count(context.Background(), &query.Query{Range: hour}))
	// Output: 3 <nil>
}

func ExampleSource_Copy() {
	src, err := query.Open("testdata/app.jsonl", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer src.Close()

	jq, err := query.CompileJQ("{level, msg}", nil)
	if err != nil {
		log.Fatal(err)
	}
	_, err = src.Copy(context.Background(), &query.Query{Take: query.Last(2), JQ: jq}, os.Stdout)
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// {"level":"info","msg":"retrying"}
	// {"level":"error","msg":"disk full"}
}

func ExampleSource_Run() {
	src, err := query.Open("testdata/app.jsonl", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer src.Close()

	timeout, err := query.CompileGrep([]string{"TIMEOUT"}, &query.GrepOptions{IgnoreCase: true})
	if err != nil {
		log.Fatal(err)
	}
	q := &query.Query{Grep: timeout, Context: &query.Context{After: 1}}
	stats, err := src.Run(context.Background(), q, func(rec *query.Record) error {
		_, err := fmt.Println("offset", rec.ID.Offset, "context", rec.Context)
		return err
	})
	fmt.Println(stats.Matched, err)
	// Output:
	// offset 1 context false
	// offset 2 context true
	// 1 <nil>
}

// longest finds the size of the longest record.
type longest struct{ bytes int }

func (l *longest) Add(record []byte)    { l.bytes = max(l.bytes, len(record)) }
func (l *longest) Merge(other *longest) { l.bytes = max(l.bytes, other.bytes) }
func (l *longest) Reset()               { l.bytes = 0 }

func ExampleAggregate() {
	src, err := query.Open("testdata/app.jsonl", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer src.Close()

	result, _, err := query.Aggregate(context.Background(), src, nil, func() *longest { return new(longest) })
	fmt.Println(result.bytes, err)
	// Output: 70 <nil>
}
