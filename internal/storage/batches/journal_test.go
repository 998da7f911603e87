package batches

import (
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// entryAt returns the entry of one record with a key.
func entryAt(offset int, key string) Entry {
	return Entry{Input: Input{Key: NewKey(key)}, First: uint64(offset), Count: 1}
}

func opened(t *testing.T, fsys vfs.FS) *Journal {
	j := NewJournal(fsys, "/", 0)
	require.NoError(t, j.Open())
	return j
}

func begin(j *Journal, entries ...Entry) error {
	return j.Begin(segment.Intent{First: entries[0].First, End: 1}, Last(entries).Next(), entries)
}

// fill commits n entries at the end of the journal, each with the key that name gives its offset.
func fill(t *testing.T, j *Journal, n int, name func(offset int) string) {
	for n > 0 {
		entries := make([]Entry, min(n, MaxPending))
		for i := range entries {
			offset := int(j.header.next) + i
			entries[i] = entryAt(offset, name(offset))
		}
		require.NoError(t, begin(j, entries...))
		require.NoError(t, j.Commit())
		n -= len(entries)
	}
}

func lookUp(t *testing.T, j *Journal, key string) []Entry {
	require.NoError(t, j.Close())
	require.NoError(t, j.Open())
	entries, err := j.Entries(NewKey(key), math.MaxInt)
	require.NoError(t, err)
	return entries
}

func TestWindow(t *testing.T) {
	mem := vfstest.NewMem()
	j, other := opened(t, mem), opened(t, mem)
	fill(t, j, Window, strconv.Itoa)
	require.Len(t, lookUp(t, other, "0"), 1)

	// A long input counts as one key.
	fill(t, j, maxEntries-Window+1, func(int) string { return "long" })
	for _, j := range []*Journal{j, other} {
		require.Empty(t, lookUp(t, j, "0"))
		for _, n := range []int{1, 2, Window / 2, Window - 1} {
			require.Equal(t, []Entry{entryAt(n, strconv.Itoa(n))}, lookUp(t, j, strconv.Itoa(n)))
		}
		long := lookUp(t, j, "long")
		require.Greater(t, len(long), maxEarlier)
		require.Equal(t, entryAt(maxEntries, "long"), Last(long))
	}
	info, err := mem.Stat(j.path)
	require.NoError(t, err)
	require.Less(t, info.Size, position(maxEntries))
}

func TestCrashInCompaction(t *testing.T) {
	for at, done := 1, false; !done; at++ {
		mem := vfstest.NewMem()
		fill(t, opened(t, mem), 20, strconv.Itoa)
		j := NewJournal(vfstest.NewFault(mem, vfstest.CrashAt(at)), "/", 0)
		done = j.Open() == nil && j.compact() == nil && begin(j, entryAt(20, "20")) == nil
		for data := range vfstest.DataSubset + 1 {
			for names := range vfstest.NamesSubset + 1 {
				j := opened(t, mem.Crash(vfstest.CrashConfig{Data: data, Names: names, Seed: testplan.Seed(t)}))
				next := 20
				if done { // only then may the record be written
					next++
				}
				require.NoError(t, j.Settle(uint64(next), func(Entry) (bool, error) { return true, nil }))
				for n := range 21 {
					require.Equal(t, n < next, len(lookUp(t, j, strconv.Itoa(n))) == 1, "key %d after operation %d", n, at)
				}
			}
		}
	}
}

// Another process can truncate the journal, and fill it again to the same length.
func TestTableFollowsTruncation(t *testing.T) {
	mem := vfstest.NewMem()
	j, other := opened(t, mem), opened(t, mem)
	fill(t, j, 3, strconv.Itoa)
	require.Len(t, lookUp(t, other, "2"), 1)
	require.NoError(t, j.Settle(2, nil))
	fill(t, j, 1, func(int) string { return "new" })
	require.Empty(t, lookUp(t, other, "2"))
	require.Equal(t, []Entry{entryAt(2, "new")}, lookUp(t, other, "new"))
}

func TestEveryDamagedByteIsReported(t *testing.T) {
	for at := range position(2) {
		mem := vfstest.NewMem()
		j := opened(t, mem)
		fill(t, j, 2, strconv.Itoa)
		content, err := vfs.ReadFile(mem, j.path, growBytes)
		require.NoError(t, err)
		content[at] ^= 1
		for _, damaged := range [][]byte{content, content[:at]} {
			require.NoError(t, vfs.ReplaceFile(mem, j.path, damaged, 0o600))
			j := NewJournal(mem, "/", 0)
			if err = j.Open(); err == nil {
				_, err = j.Entries(NewKey("other"), 1)
			}
			require.ErrorIs(t, err, ErrDamaged)
		}
	}
}

func TestNewerFormat(t *testing.T) {
	b := header{}.encode()
	b[11]++
	_, err := parseHeader(appendCRC(b[:EntrySize-4]))
	require.ErrorIs(t, err, segment.ErrNewerFormat)
}

func TestEntryRoundTrip(t *testing.T) {
	r := testplan.Rand(t)
	for range 200 {
		in := Input{NewKey(strconv.Itoa(r.Int())), r.Uint64(), r.Uint64(), Digest(r.Uint64()), r.Uint64(), r.IntN(2) == 0}
		want := Entry{in, r.Uint64(), r.Uint32(), r.Uint64(), r.IntN(2) == 0, r.Uint32N(MaxBytes)}
		got, ok := ParseEntry(want.Append(nil))
		require.True(t, ok)
		require.Equal(t, want, got)
	}
}

// FuzzJournal corrects the CRCs of its input, so that the fields are reached.
func FuzzJournal(f *testing.F) {
	pending := header{committed: 1, pending: 1, next: 2, intent: segment.Intent{First: 1, Start: 2, End: 4}}
	f.Add(entryAt(1, "a").Append(entryAt(0, "a").Append(pending.encode())), uint64(1))
	f.Fuzz(func(t *testing.T, input []byte, next uint64) {
		var content []byte
		for ; len(input) >= EntrySize; input = input[EntrySize:] {
			content = appendCRC(append(content, input[:EntrySize-4]...))
		}
		j := NewJournal(vfstest.NewMem(), "/", 0)
		require.NoError(t, vfs.ReplaceFile(j.fsys, j.path, content, 0o600))
		if j.Open() != nil || j.Settle(next, func(Entry) (bool, error) { return false, nil }) != nil {
			return
		}
		require.NoError(t, j.Close())
		require.NoError(t, j.Open())
		require.Zero(t, j.Intent())
		if _, err := j.Entries(NewKey("a"), math.MaxInt); err != nil {
			require.ErrorIs(t, err, ErrDamaged)
		}
	})
}

func TestCompactionForgetsKeyWithItsLostEntry(t *testing.T) {
	j := opened(t, vfstest.NewMem())
	entries := []Entry{entryAt(0, "holed"), entryAt(1, "holed"), entryAt(2, "replaced"), entryAt(3, "replaced")}
	entries[0].Lost, entries[1].From, entries[2].Lost = true, 1, true
	require.NoError(t, begin(j, entries...))
	require.NoError(t, j.Commit())
	fill(t, j, maxEarlier+1, func(int) string { return "long" })
	require.NoError(t, j.compact())
	require.Empty(t, lookUp(t, j, "holed"))
	require.Equal(t, entries[3:], lookUp(t, j, "replaced"))
}
