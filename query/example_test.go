package query_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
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

func ExampleCompileFilter() {
	f, err := query.CompileFilter(`level() >= "warn" && .calls[].status >= 500`, time.Now())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(f.Match([]byte(`{"level":50,"calls":[{"status":"200"},{"status":"503"}]}`)))
	fmt.Println(f.Match([]byte(`{"severity":"ERROR","calls":[{"status":"-"}]}`)))
	// Output:
	// true <nil>
	// false <nil>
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

func ExampleSource_CountBy() {
	src, err := query.Open("testdata/app.jsonl", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer src.Close()

	counts, err := src.CountBy(context.Background(), nil, &query.Grouping{By: []string{"level"}, Every: time.Hour, Zone: time.UTC})
	if err != nil {
		log.Fatal(err)
	}
	for _, g := range counts.Groups {
		fmt.Println(g.Time.Format("15:04"), g.Values[0], g.Count)
	}
	fmt.Printf("%s\n", counts.AppendJSON(nil, 0))
	// Output:
	// 10:00 "info" 2
	// 10:00 "error" 1
	// 11:00 "error" 1
	// {"time":"2026-01-02T10:00:00Z","level":"info","count":2}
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

func ExampleDetect() {
	threshold, err := query.ParseLevel("warning")
	if err != nil {
		log.Fatal(err)
	}
	for _, record := range []string{
		`{"@t":"2026-03-02T08:00:00Z","@mt":"order placed"}`,
		`{"level":50,"time":1772442000000,"msg":"payment refused"}`,
	} {
		e := query.Detect([]byte(record), "")
		fmt.Println(e.Time.Format("15:04"), e.Level, e.Message, e.Level >= threshold)
	}
	// Output:
	// 08:00 info order placed false
	// 09:00 error payment refused true
}
