package archive_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

func at(n int) time.Time { return time.Unix(1_767_225_600+int64(n), 0).UTC() }

// lines returns the records [from, to). Each has about 200 bytes, and its own time and ID.
func lines(from, to int) (text []byte) {
	for n := from; n < to; n++ {
		text = fmt.Appendf(text, `{"ts":%q,"id":"r%d","n":%d,"hash":"%x","pad":%q}`+"\n", at(n).Format(time.RFC3339), n, n, uint64(n)*0x9e3779b97f4a7c15, strings.Repeat("x", 120))
	}
	return text
}

// fill stores a log that starts at bounds[0], with an object between each two bounds.
func fill(t *testing.T, url string, bounds ...int) {
	w, err := archive.OpenWriter(t.Context(), store.Resolve(nil, url), archive.NewLog{Start: uint64(bounds[0])})
	require.NoError(t, err)
	for i, from := range bounds[:len(bounds)-1] {
		n, err := w.Append(t.Context(), uint64(from), lines(from, bounds[i+1]), nil)
		require.NoError(t, err)
		require.Equal(t, bounds[i+1]-from, n)
	}
}

func steps(from, to, step int) (bounds []int) {
	for ; from <= to; from += step {
		bounds = append(bounds, from)
	}
	return bounds
}

func open(t *testing.T, url string, opts *reader.Options) *reader.Log {
	log, err := reader.Open(url, opts)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, log.Close()) })
	return log
}

func run(t *testing.T, url string, q *query.Query) ([]byte, error) {
	s, err := query.Open(url, nil)
	if err != nil {
		return nil, err
	}
	defer func() { require.NoError(t, s.Close()) }()
	var out bytes.Buffer
	_, err = s.Copy(t.Context(), q, &out)
	return out.Bytes(), err
}

func filter(t *testing.T, text string) *query.Query {
	f, err := query.CompileFilter(text, at(0))
	require.NoError(t, err)
	return &query.Query{Filter: f}
}

// verify returns the findings, and the lines that are intact.
func verify(t *testing.T, url string) (found []*store.Damage, intact []byte, err error) {
	log, err := store.Resolve(nil, url).OpenLog(t.Context())
	if err != nil {
		return nil, nil, err
	}
	err = log.(store.Archive).Verify(t.Context(), func(_ uint64, lines []byte) error {
		intact = append(intact, lines...)
		return nil
	}, func(d *store.Damage) { found = append(found, d) })
	return found, intact, err
}

// transferred sums the requests for the keys that end with suffix.
func transferred(requests []archivetest.Request, suffix string) (count, size int) {
	for _, r := range requests {
		if strings.HasSuffix(r.Key, suffix) {
			count, size = count+1, size+r.Bytes
		}
	}
	return count, size
}

func TestReadsInBothDirections(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const start, next = 1000, 30_000
	_, url := archivetest.New(t)
	fill(t, url+"/log", append(steps(start, 1700, 10), 9000, 9001, next)...)
	log, random := open(t, url+"/log", nil), testplan.Rand(t)
	for range 40 {
		from := start + random.IntN(next-start)
		to := min(next, from+1<<random.IntN(14))
		var forward, backward [][]byte
		for rec, err := range log.Range(uint64(from), uint64(to)) {
			require.NoError(t, err)
			forward = append(forward, append(slices.Clone(rec.Data), '\n'))
		}
		require.True(t, bytes.Equal(lines(from, to), slices.Concat(forward...)), "%d to %d", from, to)
		for rec, err := range log.Backward(uint64(to)) {
			require.NoError(t, err)
			if backward = append(backward, append(slices.Clone(rec.Data), '\n')); rec.Offset == uint64(from) {
				break
			}
		}
		slices.Reverse(backward)
		require.True(t, slices.EqualFunc(forward, backward, bytes.Equal), "%d to %d", from, to)
	}
	for _, offset := range []uint64{0, start - 1, next, next + 1} {
		_, err := log.Get(offset)
		require.ErrorAs(t, err, new(*partition.RangeError), offset)
	}
	found, intact, err := verify(t, url+"/log")
	require.NoError(t, err)
	require.Empty(t, found)
	require.True(t, bytes.Equal(lines(start, next), intact))
}

func TestLongLines(t *testing.T) {
	testplan.From(t, testplan.CI)
	_, url := archivetest.New(t)
	long := `"` + strings.Repeat("x", 33<<20) + `"` // it spans two frames
	_, err := openWriter(t, url+"/log").Append(t.Context(), 0, []byte("1\n"+long+"\n\n3\n"), nil)
	require.NoError(t, err)
	got, err := open(t, url+"/log", nil).Get(1)
	require.NoError(t, err)
	require.True(t, long == string(got))

	var skipped, read []uint64
	log := open(t, url+"/log", &reader.Options{MaxRecordBytes: 100, Skip: func(d reader.Damage) error {
		skipped = append(skipped, d.Offset)
		return nil
	}})
	for rec, err := range log.Records(0) {
		require.NoError(t, err)
		read = append(read, rec.Offset)
	}
	for rec, err := range log.Backward(4) {
		require.NoError(t, err)
		read = append(read, rec.Offset)
	}
	require.Equal(t, []uint64{0, 2, 3, 3, 2, 0}, read)
	require.Equal(t, []uint64{1, 1}, skipped)
}

func TestTransfers(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	b, url := archivetest.New(t)
	const small, next = 1100, 40_000 // two levels of pages, and then two large objects
	fill(t, url+"/log", append(steps(0, small, 1), 20_000, next)...)
	cost := func(q *query.Query, want []byte) []archivetest.Request {
		t.Helper()
		b.Requests()
		got, err := run(t, b.Mount(t)+"/log", q)
		require.NoError(t, err)
		require.Equal(t, string(want), string(got))
		return b.Requests()
	}
	offset := func(n uint64) query.Bound { return query.Bound{Kind: query.AtOffset, N: n} }
	for _, n := range []int{0, 777, 30_000, next - 1} {
		count, size := transferred(cost(&query.Query{Range: query.Range{From: offset(uint64(n)), To: offset(uint64(n + 1))}}, lines(n, n+1)), "")
		require.LessOrEqual(t, count, 4, n)
		require.Less(t, size, 100_000, n)
	}

	_, all := transferred(cost(&query.Query{}, lines(0, next)), filename.CompressedExt)
	q := filter(t, `.id == "r30000"`)
	q.Range.From = offset(small)
	_, size := transferred(cost(q, lines(30_000, 30_001)), filename.CompressedExt)
	require.Less(t, size, all/4, "a search reads only the blocks that the index selects")

	for _, q := range []*query.Query{
		{Times: reader.TimeRange{Since: at(500), Until: at(503)}},
		{Range: query.Range{From: query.Bound{Kind: query.AtTime, Time: at(500)}, To: query.Bound{Kind: query.AtTime, Time: at(503)}}},
	} {
		count, _ := transferred(cost(q, lines(500, 503)), "")
		require.Less(t, count, 20, "a time range reads only the objects at its bounds")
	}
	s, err := query.Open(b.Mount(t)+"/log", nil)
	require.NoError(t, err)
	defer s.Close()
	b.Requests()
	rec, err := s.Get(t.Context(), &query.Query{Range: query.Range{From: query.Bound{Kind: query.AtTime, Time: at(500)}}}, nil)
	require.NoError(t, err)
	require.EqualValues(t, 500, rec.ID.Offset)
	require.Less(t, len(b.Requests()), 10)
}

// The catalog and the search index store a time without a zone as UTC, and a query converts it.
func TestTimesWithoutZone(t *testing.T) {
	b, url := archivetest.New(t)
	w, err := archive.OpenWriter(t.Context(), store.Resolve(nil, url+"/log"), archive.NewLog{})
	require.NoError(t, err)
	// A block that ends on the hour is read, because that time could be a date without a time of day.
	line := func(hour int) []byte {
		return fmt.Appendf(nil, `{"ts":%q}`+"\n", at(3600*hour+1).Format(time.DateTime))
	}
	for hour := 0; hour < 20; hour += 2 {
		_, err = w.Append(t.Context(), uint64(hour), append(line(hour), line(hour+1)...), nil)
		require.NoError(t, err)
	}
	for _, ahead := range []int{-8, 0, 5} {
		b.Requests()
		field := jsonl.WithZone(jsonl.TimeField{}, time.FixedZone("", 3600*ahead))
		got, err := run(t, b.Mount(t)+"/log", &query.Query{Times: reader.TimeRange{Since: at(3600 * 9), Until: at(3600 * 10), Format: field.Format}})
		require.NoError(t, err)
		require.Equal(t, string(line(9+ahead)), string(got))
		objects, _ := transferred(b.Requests(), ".zst")
		require.LessOrEqual(t, objects, 3)
	}
}

func TestDamagedObjects(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const next = 6400
	changes := map[string]func([]byte) []byte{
		"missing": func([]byte) []byte { return nil },
		"empty":   func([]byte) []byte { return []byte{} },
		"short":   func(data []byte) []byte { return data[:len(data)/2] },
		"changed": func(data []byte) []byte { data[len(data)/2] ^= 1; return data },
	}
	for _, versioned := range []bool{false, true} {
		b, url := archivetest.New(t)
		b.Versioned = versioned
		fill(t, url+"/log", append(steps(0, 400, 10), 3400, next)...)
		records := b.Keys(filename.CompressedExt)
		page := b.Keys("")[slices.IndexFunc(b.Keys(""), func(key string) bool { return strings.Contains(key, filename.PageInfix) })]
		search := b.Keys(filename.SearchExt)[0]
		for _, key := range []string{records[0], records[len(records)-1], page, search, "log/" + filename.Catalog} {
			for how, change := range changes {
				name, original := fmt.Sprint(key, " ", how, " ", versioned), b.Data(key)
				b.Set(key, change(slices.Clone(original)))
				for _, q := range []*query.Query{{}, {Reverse: true}, filter(t, `.id == "r3"`)} {
					got, err := run(t, b.Mount(t)+"/log", q)
					switch {
					case q.Filter != nil && err == nil:
						require.Equal(t, string(lines(3, 4)), string(got), name)
					case versioned || key == search:
						require.NoError(t, err, name)
						require.Len(t, got, len(lines(0, next)), name)
					default:
						corrupt := new(*partition.CorruptError)
						require.ErrorAs(t, err, corrupt, name)
						require.True(t, strings.HasSuffix((*corrupt).Path, key), name)
						require.NotErrorIs(t, err, fs.ErrNotExist, name)
					}
				}
				found, _, err := verify(t, b.Mount(t)+"/log")
				if err != nil {
					require.ErrorAs(t, err, new(*store.Damage), name)
				} else {
					require.Len(t, found, 1, name)
					require.True(t, strings.HasSuffix(found[0].Path, key) && !found[0].Note, name)
				}
				b.Set(key, original)
			}
		}
	}
}

func TestSkipsDamage(t *testing.T) {
	t.Parallel()
	b, url := archivetest.New(t)
	fill(t, url+"/log", 0, 10, 20, 30)
	b.Set(b.Keys(filename.CompressedExt)[1], nil)
	var skipped [][2]uint64
	log := open(t, url+"/log", &reader.Options{Skip: func(d reader.Damage) error {
		skipped = append(skipped, [2]uint64{d.Offset, d.Records})
		return nil
	}})
	read := 0
	for _, err := range log.Range(12, 30) {
		require.NoError(t, err)
		read++
	}
	for _, err := range log.Backward(15) {
		require.NoError(t, err)
		read++
	}
	require.Equal(t, 20, read)
	require.Equal(t, [][2]uint64{{12, 8}, {10, 5}}, skipped)
}

func TestUnlistedObjects(t *testing.T) {
	t.Parallel()
	b, url := archivetest.New(t)
	fill(t, url+"/log", 10, 20, 30)
	data := b.Data(b.Keys(filename.CompressedExt)[0])
	for _, base := range []int{5, 15, 30} {
		b.Set(fmt.Sprintf("log/%020d%s", base, filename.CompressedExt), data)
	}
	b.Set("log/x"+filename.CompressedExt, data)
	found, _, err := verify(t, url+"/log")
	require.NoError(t, err)
	require.Len(t, found, 4)
	require.Equal(t, []bool{false, false, true, true}, []bool{found[0].Note, found[1].Note, found[2].Note, found[3].Note})
}

// Whichever request fails, the result is that failure or the right records.
func TestOutageIsNeitherDamageNorTheEnd(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	b, url := archivetest.New(t)
	fill(t, url+"/log", steps(0, 340, 10)...)
	queries := map[string]*query.Query{
		"all": {}, "reverse": {Reverse: true}, "last": {Take: query.Last(25)}, "search": filter(t, `.id == "r17"`),
		"times": {Times: reader.TimeRange{Since: at(15), Until: at(35)}}, "skipping": {OnBad: query.Skip},
	}
	for _, cause := range []error{store.ErrUnavailable, fs.ErrPermission} {
		for _, key := range slices.DeleteFunc(b.Keys(""), func(key string) bool {
			return key > "log/00000000000000000020" && key < "log/00000000000000000330" || key == "log/"+filename.Probe
		}) {
			for name, q := range queries {
				b.Hook(nil)
				want, err := run(t, url+"/log", q)
				require.NoError(t, err)
				b.Hook(func(r archivetest.Request) error {
					if r.Key == key {
						return cause
					}
					return nil
				})
				if got, err := run(t, b.Mount(t)+"/log", q); err == nil {
					require.Equal(t, string(want), string(got), "%s without %s", name, key)
				} else {
					require.ErrorIs(t, err, cause, "%s without %s", name, key)
					require.NotErrorAs(t, err, new(*partition.CorruptError))
				}
			}
			found, _, err := verify(t, b.Mount(t)+"/log")
			require.ErrorIs(t, err, cause, key)
			require.Empty(t, found)
		}
	}
}

func TestSlowStoreIsNotIdle(t *testing.T) {
	for _, slow := range []string{"00000000000000000010" + filename.CompressedExt, filename.Catalog} {
		synctest.Test(t, func(t *testing.T) {
			b, url := archivetest.New(t)
			fill(t, url+"/log", 0, 10, 20)
			q := &query.Query{Follow: true, IdleTimeout: 3 * time.Second}
			got, err := run(t, url+"/log", q)
			require.NoError(t, err)
			require.Equal(t, string(lines(0, 20)), string(got))

			url, opened := b.Mount(t), time.Now()
			b.Hook(func(r archivetest.Request) error {
				if r.Key != "log/"+slow || slow == filename.Catalog && time.Since(opened) == 0 {
					return nil
				}
				time.Sleep(30 * time.Second)
				return store.ErrUnavailable
			})
			_, err = run(t, url+"/log", q)
			require.ErrorIs(t, err, store.ErrUnavailable, slow)
		})
	}
}

// Each attempt can take the whole timeout.
func TestFailedPageIsRequestedOnce(t *testing.T) {
	t.Parallel()
	b, url := archivetest.New(t)
	fill(t, url+"/log", steps(0, 64, 1)...)
	var attempts atomic.Int32
	b.Hook(func(r archivetest.Request) error {
		if strings.Contains(r.Key, "32"+filename.PageInfix) {
			attempts.Add(1)
			return store.ErrUnavailable
		}
		return nil
	})
	got, err := run(t, url+"/log", &query.Query{})
	require.ErrorIs(t, err, store.ErrUnavailable)
	require.Equal(t, string(lines(0, 32)), string(got))
	require.EqualValues(t, 1, attempts.Load())
}
