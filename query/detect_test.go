package query_test

import (
	"fmt"
	"log"

	"example.com/jlq/query"
)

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
