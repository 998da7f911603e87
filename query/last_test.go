package query

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
)

// linesOf returns the records {"n":from} up to {"n":to-1}.
func linesOf(from, to int) (text string) {
	for n := from; n < to; n++ {
		text += fmt.Sprintf(`{"n":%d}`+"\n", n)
	}
	return text
}

func TestLastReadsOnlyTheLogsThatItNeeds(t *testing.T) {
	texts := []string{linesOf(10, 20), linesOf(20, 30), linesOf(30, 40), linesOf(40, 50)}
	set := Union(fileSource(t, gzipped(t, texts[0])), fileSource(t, texts[1]), fileSource(t, gzipped(t, texts[2])), fileSource(t, texts[3]))
	archiveBytes := int64(len(texts[0]))
	for _, c := range []struct {
		name     string
		q        Query
		want     string
		archives int64 // how many must be decompressed
	}{
		{"current file", Query{Take: Last(10)}, linesOf(40, 50), 0},
		{"one archive", Query{Take: Last(11)}, linesOf(39, 50), 1},
		{"older plain file", Query{Take: Last(25)}, linesOf(25, 50), 1},
		{"everything", Query{Take: Last(99)}, linesOf(10, 50), 2},
		{"filter", Query{Take: Last(3), Filter: must(CompileFilter(".n < 32", noon))}, linesOf(29, 32), 1},
		{"jq", Query{Take: Last(3), JQ: must(CompileJQ("select(.n < 42)", nil))}, linesOf(39, 42), 1},
		{"follow", Query{Take: Last(2), Follow: true, IdleTimeout: time.Millisecond}, linesOf(48, 50), 0},
		{"context", Query{Take: Last(1), Filter: must(CompileFilter(".n == 40", noon)), Context: &Context{Before: 1}}, linesOf(39, 41), 2},
	} {
		var scanned int64 // A plain file reports progress only after many more bytes.
		c.q.Order, c.q.Positions = BySource, true
		c.q.Notify = func(e Event) { scanned += e.Bytes }
		got, err := copyText(t, set, &c.q)
		require.NoError(t, err, c.name)
		require.Equal(t, c.want, got, c.name)
		require.Equal(t, c.archives*archiveBytes, scanned, c.name)
	}
}

func TestLastBesideDamagedArchive(t *testing.T) {
	archive := gzipped(t, linesOf(5, 10))
	set := Union(fileSource(t, linesOf(0, 5)), fileSource(t, archive[:len(archive)-4]), fileSource(t, linesOf(10, 15)))
	got, err := copyText(t, set, &Query{Order: BySource, Take: Last(5)})
	require.NoError(t, err)
	require.Equal(t, linesOf(10, 15), got)

	got, err = copyText(t, set, &Query{Order: BySource, Take: Last(7)})
	require.ErrorIs(t, err, ErrMalformed)
	require.Equal(t, linesOf(3, 10), got, "the results end at the damage")
}

func TestLastBesideArchiveReportsEveryLineOfNeededLog(t *testing.T) {
	set := Union(fileSource(t, gzipped(t, linesOf(0, 5))), fileSource(t, linesOf(5, 7)+`{"n":`+"\n"+linesOf(7, 10)))
	q := Query{Order: BySource, Take: Last(1), Filter: must(CompileFilter(".n > 0", noon)), OnBad: Fail}
	got, err := copyText(t, set, &q)
	require.Error(t, err)
	require.Empty(t, got)

	q.OnBad = Skip
	stats, err := set.Run(t.Context(), &q, func(*Record) error { return nil })
	require.NoError(t, err)
	require.EqualValues(t, 1, stats.Skipped)
	require.EqualValues(t, 1, stats.Results)
}

func TestLastDrainsPipes(t *testing.T) {
	pipe := strings.NewReader(linesOf(0, 5))
	got, err := copyText(t, Union(must(FromReader("pipe", pipe, nil)), fileSource(t, linesOf(5, 10))), &Query{Order: BySource, Take: Last(1)})
	require.NoError(t, err)
	require.Equal(t, linesOf(9, 10), got)
	require.Zero(t, pipe.Len())
}

// A follower of a decoded file must not take its stored records for new ones.
func TestLastFindsTheEndOfFollowedStream(t *testing.T) {
	const prefix = "2026-05-04T12:00:00Z stdout F "
	path := writeFile(t, prefix+linesOf(0, 1)+prefix+linesOf(1, 2))
	expect := expecter(t, Union(open(t, path), fileSource(t, linesOf(2, 3))), &Query{Order: BySource, Take: Last(1), Follow: true})
	expect(`{"n":2}`)
	extendFile(t, path, prefix+linesOf(3, 4))
	expect(`{"n":3}`)
}

func TestLastInTimeRangeEndsInLogWithoutTimes(t *testing.T) {
	set := Union(fileSource(t, gzipped(t, `{"ts":"2026-05-04T12:00:00Z"}`+"\n")), fileSource(t, gzipped(t, linesOf(0, 2))))
	q := Query{Order: BySource, Take: Last(1)}
	q.Times.Until = at(1)
	records, warnings := resultsOf(t, set, q)
	require.Len(t, records, 1)
	require.Contains(t, string(records[0].Data), "2026-05-04T12:00:00Z")
	require.Contains(t, warnings, "skipping this log")
}

// restFeed ends a follower, and keeps the queries with which it would have continued.
type restFeed struct{ rest map[string]Query }

var errFeedEnded = errors.New("the feed has ended")

func (*restFeed) Rotated(string) bool    { return false }
func (*restFeed) Joined(string, *Source) {}

func (f *restFeed) Follow(_ context.Context, rest map[string]Query, _ Query, _ func(string, *Source, *Record) error) error {
	f.rest = rest
	return errFeedEnded
}

// A follower of a directory reads an archive again if it changes, and must then print only what was added.
func TestFollowerContinuesAfterUnreadArchive(t *testing.T) {
	path := writeFile(t, string(gzipped(t, linesOf(0, 5))))
	feed, q := new(restFeed), &Query{Order: BySource, Take: Last(1), Follow: true}
	private.Of(q).SetFeed(feed)
	got, err := copyText(t, Union(open(t, path), fileSource(t, linesOf(5, 10))), q)
	require.ErrorIs(t, err, errFeedEnded)
	require.Equal(t, linesOf(9, 10), got)

	rest := feed.rest[path]
	require.NoError(t, os.Chtimes(path, noon, noon))
	require.Empty(t, must(copyText(t, open(t, path), &rest)))
	extendFile(t, path, string(gzipped(t, linesOf(10, 12))))
	require.Equal(t, linesOf(10, 12), must(copyText(t, open(t, path), &rest)))
}
