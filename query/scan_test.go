package query

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

var (
	rareText  = must(CompileGrep([]string{`"rare"`}, nil))
	rareField = must(CompileFilter(`.kind == "rare"`, noon))
)

// scanEarly makes a backward search of a small log pass through all its stages.
func scanEarly(t *testing.T) {
	records, size := trialRecords, serialBytes
	t.Cleanup(func() { trialRecords, serialBytes = records, size })
	trialRecords, serialBytes = 3, 4<<10
}

// haystack returns n records, of which about six are rare. With disorder, a few others lack a time or have a wrong one.
func haystack(rng *rand.Rand, n int, disorder bool) (lines [][]byte) {
	for i := range n {
		ts, kind := fmt.Sprint(at(i).Unix()), "common"
		if disorder && rng.IntN(n/6) == 0 {
			ts = []string{"null", fmt.Sprint(at(rng.IntN(n)).Unix())}[min(1, rng.IntN(4))]
		}
		if rng.IntN(n/5) == 0 || i == n/2 {
			kind = "rare"
		}
		lines = append(lines, fmt.Appendf(nil, `{"ts":%s,"kind":%q,"n":%d,"pad":"%s"}`, ts, kind, i, strings.Repeat("x", rng.IntN(200))))
	}
	return lines
}

// topicOf stores each list of lines in one partition of a new topic, in three segments.
func topicOf(t *testing.T, partitions ...[][]byte) string {
	dir := filepath.Join(t.TempDir(), "log")
	require.NoError(t, topic.Create(dir, len(partitions), &topic.Options{Partition: partition.Options{FS: nosync.FS}}))
	for i, lines := range partitions {
		appendTo(t, topic.PartitionPath(dir, i), uint64(len(lines)/3), lines...)
	}
	return dir
}

// transcript describes the results of q, and the records that it skips, in order.
func transcript(t *testing.T, s *Source, q Query) string {
	var text []byte
	q.Notify = func(e Event) {
		if e.Kind >= Damaged && e.Kind <= Invalid {
			text = fmt.Appendln(text, "skipped", e.ID, e.Err)
		}
	}
	_, err := s.Run(t.Context(), &q, func(rec *Record) error {
		text = describe(text, rec)
		return nil
	})
	return string(text) + damageExtent.ReplaceAllString(fmt.Sprint(err), "")
}

// damageExtent matches where an error says that damage ends. A parallel scan stops at the first piece that fails, and so
// knows only the damage in that piece.
var damageExtent = regexp.MustCompile(` to \d+ \(\d+ records\), [^:]*`)

// Query.Positions makes a query test each record by itself.
func TestBlockSearchAgreesWithSingleRecords(t *testing.T) {
	rng, size := testplan.Rand(t), testplan.Count(3000, 20_000, 60_000)
	scanEarly(t)
	sources := map[string]*Source{}
	for _, n := range []int{3, maxReadAhead + 2} {
		var partitions [][][]byte
		for range n {
			partitions = append(partitions, haystack(rng, size/n, true))
		}
		sources[fmt.Sprint("topic of ", n)] = open(t, topicOf(t, partitions...))
	}
	lines := haystack(rng, size, true)
	dir := topicOf(t, lines, haystack(rng, size, true))
	damaged := topic.PartitionPath(dir, 0)
	require.NoError(t, os.Truncate(must(filepath.Glob(filepath.Join(damaged, "*.jsonl")))[0], 5000))
	sources["damaged"], sources["damaged topic"] = open(t, damaged), open(t, dir)
	lines[size/4], lines[size/5], lines[size/2+1] = []byte("not JSON"), nil, bytes.Repeat([]byte("1"), 5<<20)
	text := bytes.Join(lines, newline)
	sources["file"] = fileSource(t, string(text))

	for name, s := range sources {
		for _, q := range []Query{{}, {Take: First(4)}, {Take: Last(4)}, {Take: Last(999)}, {Reverse: true}} {
			for i := range 4 {
				q.Grep, q.Filter, q.Context = rareText, nil, nil
				if i%2 == 1 {
					q.Grep, q.Filter = nil, rareField
				}
				if i >= 2 {
					q.Context = &Context{Before: 1, After: 3}
				}
				singly := q
				singly.Positions = true
				require.Equal(t, transcript(t, s, singly), transcript(t, s, q), "%s: %+v", name, q)
			}
		}
	}

	q := Query{Reverse: true, Filter: rareField}
	private.Of(&q).SetPage(func(int, int) (reader.Span, *reader.Stretch) {
		return reader.Span{}, &reader.Stretch{From: int64(len(lines[0]) + 1), To: int64(len(text))}
	})
	inBlocks := transcript(t, sources["file"], q)
	q.Positions = true
	require.Equal(t, transcript(t, sources["file"], q), inBlocks, "a range of bytes")
}

func TestSearchWarnsOnlyOfDamageThatItReaches(t *testing.T) {
	scanEarly(t)
	dir := topic.PartitionPath(topicOf(t, haystack(testplan.Rand(t), 3000, false)), 0)
	path := must(filepath.Glob(filepath.Join(dir, "*.jsonl")))[0]
	require.NoError(t, os.WriteFile(path, bytes.Replace(must(os.ReadFile(path)), []byte("xx"), []byte("xy"), 1), 0o600))
	for filter, want := range map[string]int{".n == 1500": 0, ".n == 0": 1} {
		warned := 0
		q := &Query{Take: Last(1), Filter: must(CompileFilter(filter, noon)), Notify: func(e Event) {
			if e.Kind == Warning {
				warned++
			}
		}}
		_, err := open(t, dir).Count(t.Context(), q)
		require.Equal(t, want > 0, err != nil, "%s: %v", filter, err)
		private.Of(q).SetOnMismatch(reader.MismatchWarn)
		require.EqualValues(t, 1, must(open(t, dir).Count(t.Context(), q)))
		require.Equal(t, want, warned, filter)
	}
}

func TestFollowerSearchesItsBacklogOnce(t *testing.T) {
	rng := testplan.Rand(t)
	// The last matches lie where the search hands over to the follower.
	lines := append(haystack(rng, 6000, true), bytes.Fields([]byte(strings.Repeat(`{"kind":"rare"} `, 3)))...)
	text := string(bytes.Join(lines, newline)) + "\n"
	for name, s := range map[string]*Source{
		"file":      fileSource(t, text),
		"partition": open(t, topic.PartitionPath(topicOf(t, lines), 0)),
		"topic":     open(t, topicOf(t, lines[:3000], haystack(rng, 3000, true))),
	} {
		for _, q := range []Query{{Grep: rareText}, {Filter: rareField, Take: Last(99)}, {Grep: rareText, Context: &Context{2, 0}}, {Grep: rareText, Cursor: &Cursor{}}} {
			want := strings.TrimSuffix(transcript(t, s, q), "<nil>")
			var got []byte
			var scanned int64
			q.Follow, q.Notify = true, func(e Event) { scanned += e.Bytes }
			_, err := s.Run(t.Context(), &q, func(rec *Record) error {
				if got = describe(got, rec); len(got) >= len(want) {
					return os.ErrClosed
				}
				return nil
			})
			require.ErrorIs(t, err, os.ErrClosed)
			require.Equal(t, want, string(got), "%s: %+v", name, q)
			require.Less(t, scanned, int64(len(text)*11/10), "%s: %+v", name, q)
		}
	}
}

func TestTopicReplacedDuringBacklog(t *testing.T) {
	testplan.NeedUnix(t, "it renames a directory with open files")
	for _, take := range []Take{{}, Last(3)} {
		lines := haystack(testplan.Rand(t), 1000, false)
		dir, other := topicOf(t, lines, lines), topicOf(t, lines, lines)
		replace := sync.OnceValue(func() error { return errors.Join(os.Rename(dir, dir+".old"), os.Rename(other, dir)) })
		q := &Query{Follow: true, Take: take, Grep: rareText, Notify: func(Event) {}}
		_, err := open(t, dir).Run(t.Context(), q, func(*Record) error { return replace() })
		require.ErrorIs(t, err, reader.ErrDiverged)
	}
}

// Eight hosts write ten records a second to four partitions, and the clock of one host is wrong.
func TestLongTailOfTopic(t *testing.T) {
	for name, skew := range map[string]time.Duration{"slow clock": -5 * time.Minute, "fast clock": 5 * time.Minute} {
		rng := testplan.Rand(t)
		partitions := make([][][]byte, 4)
		for i := range 12000 {
			host, stamp := rng.IntN(8), noon.Add(time.Duration(i)*time.Second/10)
			if host == 1 {
				stamp = stamp.Add(skew)
			}
			partitions[host%4] = append(partitions[host%4], fmt.Appendf(nil, `{"ts":%d,"n":%d}`, stamp.UnixMilli(), i))
		}
		s := open(t, topicOf(t, partitions...))
		all := strings.Fields(must(copyText(t, s, &Query{})))
		for n := 1000; n <= 5000; n += 500 {
			got := strings.Fields(must(copyText(t, s, &Query{Take: Last(uint64(n))})))
			require.True(t, slices.Equal(all[len(all)-n:], got), "%s: the last %d records differ from those of a full read", name, n)
		}
	}
}
