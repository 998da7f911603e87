package ingest

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func appenderAt(t *testing.T, dir string, isTopic bool) *Appender {
	fsys := nosync.BelowCI()
	d := NewDestination(store.Resolve(fsys, dir), Options{Log: partition.Options{MaxRecordBytes: 100, FS: fsys}, Topic: isTopic})
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return &Appender{To: d}
}

func toPartition(t *testing.T) *Appender { return appenderAt(t, t.TempDir(), false) }

func toTopic(t *testing.T) *Appender {
	dir := filepath.Join(t.TempDir(), "orders")
	require.NoError(t, topic.Create(dir, 2, &topic.Options{Partition: partition.Options{FS: nosync.FS}}))
	return appenderAt(t, dir, true)
}

func appendText(t *testing.T, a *Appender, text string) error {
	return a.Append(t.Context(), "in", strings.NewReader(text), nil)
}

// readBack collects the records at the IDs that a acknowledges, and "-" for NotStored.
func readBack(a *Appender) *[]string {
	var records []string
	a.Ack = func(ids []topic.ID) (err error) {
		for _, id := range ids {
			if id == NotStored {
				records = append(records, "-")
				continue
			}
			logs, err := a.To.Partitions()
			if err != nil {
				return err
			}
			data, err := logs[id.Partition].Get(id.Offset)
			if err != nil {
				return err
			}
			records = append(records, string(data))
		}
		return nil
	}
	return &records
}

func TestInvalidRecords(t *testing.T) {
	huge := strings.Repeat("1", 3*batchBytes)
	input := "1\n2\nx\n3\n" + huge + "\n4\n{"
	for name, open := range map[string]func(*testing.T) *Appender{"partition": toPartition, "topic": toTopic} {
		t.Run(name+"/fail", func(t *testing.T) {
			a := open(t)
			got := readBack(a)
			invalid, ok := errors.AsType[*InvalidError](appendText(t, a, input))
			require.True(t, ok)
			require.ErrorContains(t, invalid, "in:3: ")
			require.Equal(t, "x\n", string(invalid.Raw))
			require.Equal(t, []string{"1", "2"}, *got)
		})
		t.Run(name+"/skip", func(t *testing.T) {
			a := open(t)
			got := readBack(a)
			var lines []int
			var rejects strings.Builder
			a.Skip, a.Rejects = func(e *InvalidError) { lines = append(lines, e.Line) }, &rejects
			require.NoError(t, appendText(t, a, input))
			require.Equal(t, []string{"1", "2", "-", "3", "-", "4", "-"}, *got)
			require.Equal(t, []int{3, 5, 7}, lines)
			require.True(t, rejects.String() == "x\n"+huge+"\n{\n")
			require.EqualValues(t, 4, a.Result.Stored)
			require.EqualValues(t, 3, a.Result.Skipped)
		})
	}
}

func TestExpectAppliesToFirstRecord(t *testing.T) {
	a := toPartition(t)
	other := *a
	a.Expect = new(uint64(1))
	require.ErrorAs(t, appendText(t, a, "1"), new(*partition.ConflictError))
	for range 2 {
		require.NoError(t, appendText(t, &other, "0"))
		require.NoError(t, appendText(t, a, "1"))
	}
	require.Equal(t, Result{Stored: 2, First: 1, Next: 4}, a.Result)
}

func TestKey(t *testing.T) {
	a := toTopic(t)
	a.Key, a.Compact = "k", true
	require.NoError(t, appendText(t, a, `{"k":""} {"k":""}`))
	require.Equal(t, map[int]uint64{topic.PartitionOf(nil, 2): 2}, a.Result.PerPartition)
	require.NoError(t, appendText(t, a, `{"k":null} {}`))
	require.EqualValues(t, 2, a.Result.Keyless)
	a.Expect = new(uint64)
	require.ErrorIs(t, appendText(t, a, "1"), fs.ErrInvalid)
}

// Cancellation ends an Append whose input is blocked, and leaks no goroutine.
func TestCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := toPartition(t)
		blocked, _ := io.Pipe()
		defer blocked.Close()
		ctx, cancel := context.WithCancel(t.Context())
		err := a.Append(ctx, "in", io.MultiReader(strings.NewReader("1\n2"), blocked), func(_, _ int64) { cancel() })
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, Result{Stored: 1, Next: 1}, a.Result)
	})
}

// A resumed import compares several batches and copies the rest byte for byte.
func TestImportResumes(t *testing.T) {
	from, to := filepath.Join(t.TempDir(), "q.records"), filepath.Join(t.TempDir(), "log.jsonl")
	half := strings.Repeat(strings.Repeat("x", 1000)+"\r\n", 1500)
	run := func(text string, opts ImportOptions) (*Imported, error) {
		require.NoError(t, os.WriteFile(from, []byte(text), 0o600))
		return ImportRecords(t.Context(), from, store.Resolve(nil, to), opts)
	}
	_, err := run(jsonl.BOM+"1\n", ImportOptions{})
	require.ErrorAs(t, err, new(*partition.SyntaxError))
	_, err = run("\xff\n", ImportOptions{Wrap: true})
	require.ErrorIs(t, err, ErrNotUTF8)
	_, err = run("1\n\n2\n", ImportOptions{})
	require.ErrorIs(t, err, ErrBlankLine)
	require.NoFileExists(t, to)

	frame := ImportOptions{Log: partition.Options{Validate: partition.Frame}}
	_, err = run(half, frame)
	require.NoError(t, err)
	got, err := run(half+half+"\ntorn", frame) // A blank line at the end moves no record.
	require.NoError(t, err)
	require.Equal(t, &Imported{Existing: 1500, Stored: 1500}, got)
	data, err := os.ReadFile(to)
	require.NoError(t, err)
	require.True(t, string(data) == half+half)
	_, err = run(half, frame)
	require.ErrorContains(t, err, "has only 1500")
}

func TestFailedTopicBatchIsNamed(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "orders")
	require.NoError(t, topic.Create(dir, 2, nil))
	a := Appender{To: NewDestination(store.Resolve(nil, dir), Options{Topic: true})}
	defer a.To.Close()
	logs, err := a.To.Partitions()
	require.NoError(t, err)
	require.NoError(t, logs[1].Close())

	got := readBack(&a)
	require.ErrorIs(t, a.Append(t.Context(), "input", strings.NewReader("1\n2\n3\n4\n"), nil), fs.ErrClosed)
	require.EqualValues(t, 2, a.Result.Stored)
	require.Equal(t, "input:1 to 4", a.Result.Uncertain)
	require.Contains(t, [][]string{{"1", "-", "3", "-"}, {"-", "2", "-", "4"}}, *got)
}
