package jsonl

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// checkSequence compares the methods of the sequence of rec with the plain functions.
func checkSequence(t *testing.T, c *Sequences, rec []byte) *Sequence {
	var s Structure
	require.NoError(t, s.Check(rec))
	q := c.Find(rec, &s)

	level, rival, raw, other := ReadLevel(rec, nil)
	if r := q.Roles(rec, &s); r != nil {
		require.True(t, r.HasRaw == (raw != nil) && r.HasOther == (other != nil), "%s", rec)
	}
	at, raw, other := findTime(rec, TimeField{})
	want := []any{Detect(rec), level, rival, at, raw, other != nil}
	level, rival = q.Level(rec, &s)
	at, raw, rivaled := q.FindTime(rec, &s, TimeField{})
	if got := []any{q.Detect(rec, &s), level, rival, at, raw, rivaled}; !reflect.DeepEqual(want, got) {
		require.Equal(t, want, got, "%s", rec)
	}

	if q != nil {
		keys := ""
		for i := range s.Len() {
			keys += string(s.Key(rec, i)) + "\n"
		}
		if q.Data == nil {
			q.Data = keys
		}
		require.Equal(t, keys, q.Data)
	}
	return q
}

func TestSequenceProperty(t *testing.T) {
	random := testplan.Rand(t)
	pick := func(from []string) string { return from[random.IntN(len(from))] }
	var known []string
	for _, f := range slices.Concat(entryFields().children[:], timeFields().children[:]) {
		for ; f != nil; f = f.next {
			known = append(known, f.key)
		}
	}
	keySets := [][]string{known, signatureKeys, strings.Fields(`level \u006cevel leve levels log MESSAGE timestampSeconds timestampNanos date end_time a\"b`)}
	values := strings.Fields(`"info" "ERROR" "warning" "warnings" "notice" "SEVERITY_NUMBER_WARN" "" "x" 0 0.5 3 30 40 "50" null [104,105] [true] {}
		"{\"level\":\"warn\"}" {"level":"fatal","message":"m","created":1772438400,"time":{"timestamp":1772438401}} 20260302 1772438400 1672438400123
		"2026-03-02T08:00:00Z" "2025-03-02T08:00:00.5+01:00" "0001-01-01T00:00:00Z" "99/99/2026T08:00:00"`)
	var c Sequences
	for round := range 3000 {
		if round%100 == 0 {
			c = Sequences{}
		}
		var keys []string
		switch round % 4 {
		case 0:
			keys = []string{"ts", "caller", "msg", pick([]string{"v", "err"})}
		case 1:
			for _, m := range signatures[random.IntN(len(signatures))].keys {
				keys = append(keys, signatureKeys[m])
			}
		}
		for range 1 + random.IntN(4) {
			keys = slices.Insert(keys, random.IntN(len(keys)+1), pick(keySets[random.IntN(len(keySets))]))
		}
		// Neighbors differ in one value, which exposes a value that the cache overlooks.
		members := make([]string, len(keys))
		for n := range len(keys) + 20 {
			i := n % len(keys)
			members[i] = `"` + keys[i] + pick([]string{`":`, `":`, `" : `}) + pick(values)
			if n >= len(keys) {
				checkSequence(t, &c, []byte("{"+strings.Join(members, ",")+"}"))
			}
		}
	}
}

func TestSequenceLimits(t *testing.T) {
	if !hasVector {
		t.Skip("only the vector scanner lists members")
	}
	record := func(width, n int) []byte { return fmt.Appendf(nil, `{"level":"warn","%0*d":1}`, width, n) }
	var c Sequences
	require.Nil(t, checkSequence(t, &c, record(8*maxKeyWords, 0)))
	first := checkSequence(t, &c, record(64, 0))
	require.Len(t, first.roles.outcomes, 1)
	for n := range maxSequences {
		require.NotNil(t, checkSequence(t, &c, record(64, n)))
	}
	require.Same(t, first, checkSequence(t, &c, record(64, 0)))
	for range maxMisses - c.misses {
		require.Nil(t, checkSequence(t, &c, record(64, -1)))
	}
	require.NotNil(t, checkSequence(t, &c, record(64, -1)), "a full cache is emptied in the end")
}
