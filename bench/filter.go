package bench

import (
	"context"
	"encoding/json"

	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// countMatches counts the records that match a filter, as a Go program would.
func countMatches(log *reader.Log, f *query.Filter) (int, error) {
	n, err := query.FromLog(log).Count(context.Background(), &query.Query{Filter: f, OnBad: query.Fail})
	return int(n), err
}

// wanted is what a program that knows its records makes of one.
type wanted struct {
	Level  string  `json:"level"`
	Amount float64 `json:"amount"`
}

// NaiveFilter counts the records of the log in dir that keep is true of: lines
// by bufio, decoded by encoding/json, which is what one writes first.
func NaiveFilter(dir string, keep func(*wanted) bool) (matched int, err error) {
	var wrong error
	err = ScanLines(dir, func(line []byte) {
		var w wanted
		if err := json.Unmarshal(line, &w); err != nil && wrong == nil {
			wrong = err
		}
		if keep(&w) {
			matched++
		}
	})
	if err == nil {
		err = wrong
	}
	return matched, err
}
