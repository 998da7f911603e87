package cluster_test

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
)

// event is one call on a log that starts empty, and what its client was told. A call that
// failed without an effect is not an event.
type event struct {
	client, call string
	begin, end   time.Duration

	write   bool // it stored records at offset at
	unknown bool // it may have stored them, at any offset
	at      int
	records []string // what it wrote or read

	sawEnd bool // it was told that the log ends at offset next
	next   int
	mayLag bool // the log may have been longer
}

func (e event) String() string {
	s := fmt.Sprintf("%.3f-%.3f %s: %s", e.begin.Seconds(), e.end.Seconds(), e.client, e.call)
	if len(e.records) > 0 {
		s += fmt.Sprintf(", %d records from %s at offset %d", len(e.records), e.records[0], e.at)
	}
	if e.sawEnd {
		s += fmt.Sprintf(", the end is %d", e.next)
	}
	if e.unknown {
		s += ", outcome unknown"
	}
	return s
}

// checkHistory returns an error unless history is linearizable. All written records must
// differ, and final must be the result of a scan that followed the history.
//
// A log only grows, so each of its states is a prefix of final, and the model is the length
// of that prefix. final also decides the unknown outcomes, which keeps the search short.
func checkHistory(history []event, final []string) error {
	last := event{client: "final", call: "scan", begin: math.MaxInt64 - 1, end: math.MaxInt64, sawEnd: true, next: len(final)}
	history = slices.SortedFunc(slices.Values(append(slices.Clip(history), last)), func(a, b event) int { return cmp.Compare(a.end, b.end) })
	var operations []porcupine.Operation
	for _, e := range history {
		end := e.end
		if e.unknown {
			// The write may take effect long after its client has given up.
			e.at, end = slices.Index(final, e.records[0]), last.end
			if e.at < 0 {
				continue
			}
		}
		if to := e.at + len(e.records); to > e.at && (to > len(final) || !slices.Equal(e.records, final[e.at:to])) {
			return fmt.Errorf("the log finally has other records than those of\n%v", e)
		}
		steps := []event{e}
		if e.write {
			// The server can report an end inside a committed batch that it is still storing.
			steps = slices.Repeat(steps, len(e.records))
			for i := range steps {
				steps[i].at, steps[i].records = e.at+i, e.records[i:i+1]
			}
		}
		for _, step := range steps {
			operations = append(operations, porcupine.Operation{Input: step, Call: int64(e.begin), Return: int64(end)})
		}
	}
	model := porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, input, _ any) (bool, any) {
			switch length, e := state.(int), input.(event); {
			case e.write:
				return e.at == length, length + 1
			case e.sawEnd:
				return e.next == length || e.mayLag && e.next < length, length
			default:
				return e.at+len(e.records) <= length, length
			}
		},
	}
	result, info := porcupine.CheckOperationsVerbose(model, operations, 0)
	if result == porcupine.Ok {
		return nil
	}

	// Blame the first call to end that the longest valid order lacks.
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	first := -1
	for i, op := range operations {
		if !slices.Contains(longest, i) && (first < 0 || op.Return < operations[first].Return) {
			first = i
		}
	}
	var before strings.Builder
	for _, op := range operations[max(0, first-20):first] {
		fmt.Fprintln(&before, op.Input)
	}
	return fmt.Errorf("no order of the calls explains\n%v\nwhich ended after\n%s", operations[first].Input, &before)
}

func TestCheckHistory(t *testing.T) {
	t.Parallel()
	a, ab, b := []string{"a"}, []string{"a", "b"}, []string{"b"}
	writeA := event{begin: 1, end: 2, write: true, records: a}
	doubtB := event{begin: 3, end: 4, write: true, unknown: true, records: b}
	for name, c := range map[string]struct {
		history []event
		final   []string
		problem string
	}{
		"read during a write": {[]event{writeA, {begin: 1, end: 4, sawEnd: true}}, a, ""},
		"write that is lost":  {[]event{writeA, doubtB}, a, ""},
		"write that is late":  {[]event{writeA, doubtB, {begin: 5, end: 6, sawEnd: true, next: 1}}, ab, ""},
		"read that may lag":   {[]event{writeA, {begin: 3, end: 4, sawEnd: true, mayLag: true}}, a, ""},

		"end that is ahead": {[]event{writeA, {end: 0, sawEnd: true, next: 1, mayLag: true}}, a, "no order"},
		"stale read":        {[]event{writeA, {call: "stale", begin: 3, end: 4, sawEnd: true}}, a, "explains\n0.000-0.000 : stale"},
		"end that recedes":  {[]event{writeA, doubtB, {begin: 5, end: 6, at: 1, records: b}, {begin: 7, end: 8, sawEnd: true, next: 1}}, ab, "no order"},
		"read before write": {[]event{writeA, {end: 0, records: a}}, a, "no order"},
		"uncommitted read":  {[]event{writeA, doubtB, {begin: 5, end: 6, records: ab}}, a, "other records"},
		"lost record":       {[]event{writeA}, nil, "other records"},
		"duplicate":         {[]event{writeA, doubtB}, []string{"a", "b", "b"}, "no order"},
		"refused record":    {[]event{writeA}, ab, "no order"},
		"part of a batch":   {[]event{{write: true, unknown: true, records: ab}}, a, "other records"},
		"reordered writes":  {[]event{{begin: 1, end: 2, write: true, at: 1, records: b}, {begin: 3, end: 4, write: true, records: a}}, ab, "no order"},
	} {
		if err := checkHistory(c.history, c.final); c.problem == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.problem, name)
		}
	}
}
