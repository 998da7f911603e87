package reader

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Reader.Records advances the Reader, so reading continues after the record at which a loop stopped.
func TestReaderRecords(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 10)...))
	r := d.open(t, "", Options{}).Reader(2)
	for rec, err := range r.Records() {
		require.NoError(t, err)
		if rec.Offset == 4 {
			break
		}
	}
	require.EqualValues(t, 5, r.Offset())
	require.Len(t, collect(t, r.Records()), 5)
	require.Empty(t, collect(t, r.Records()))
	require.NoError(t, r.Seek(9))
	var b bytes.Buffer
	n, err := r.WriteTo(&b)
	require.NoError(t, err)
	require.EqualValues(t, b.Len(), n)
	require.Equal(t, numbered(9, 1)[0]+"\n", b.String())
}

// WriteTo returns the error of its destination unchanged.
func TestWriteToError(t *testing.T) {
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 10_000)...))
	log := d.open(t, "", Options{})
	out, err := os.OpenFile(os.DevNull, os.O_RDONLY, 0)
	require.NoError(t, err)
	defer out.Close()
	n, err := log.Reader(0).WriteTo(out)
	require.Zero(t, n)
	_, isPath := errors.AsType[*fs.PathError](err)
	require.True(t, isPath, "%v", err)
	_, err = log.Reader(0).WriteTo(shortWriter{})
	require.Equal(t, io.ErrShortWrite, err)
}

type shortWriter struct{}

func (shortWriter) Write(p []byte) (int, error) { return len(p) / 2, nil }

// retained reads a log, and returns each Record.Data without copying it, together with a copy.
func retained(t *testing.T) (slices, copies [][]byte) {
	d := osDisk(t)
	d.pair(t, 0, text(numbered(0, 5000)...))
	for rec, err := range d.open(t, "", Options{}).Records(0) {
		require.NoError(t, err)
		slices = append(slices, rec.Data)
		copies = append(copies, rec.Clone().Data)
	}
	return slices, copies
}

// With -race or -tags invariants, expired record data is overwritten, which exposes a caller that keeps it.
func TestLifetime(t *testing.T) {
	if !invariants {
		t.Skip("needs -race or -tags invariants")
	}
	slices, copies := retained(t)
	for i := range slices {
		want := bytes.Repeat([]byte{0xCC}, len(copies[i]))
		if !bytes.Equal(want, slices[i]) {
			t.Fatalf("record %d is still %q", i, slices[i])
		}
	}
}

// With -race or -tags invariants, the very next read overwrites a record, even within one block.
func TestLifetimeNext(t *testing.T) {
	if !invariants {
		t.Skip("needs -race or -tags invariants")
	}
	d := osDisk(t)
	d.pair(t, 0, text("first", "second"))
	r := d.open(t, "", Options{}).Reader(0)
	first, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, "first", string(first.Data))
	second, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, "\xcc\xcc\xcc\xcc\xcc", string(first.Data))
	require.Equal(t, "second", string(second.Data))
}

// Decode skips a byte order mark, and its result shares no memory with the record.
func TestDecode(t *testing.T) {
	d := osDisk(t)
	d.write(t, "app.jsonl", text("\xef\xbb\xbf{\"name\":\"alice\"}", `{"name":"bob"}`, `{"name":`))
	type person struct{ Name string }
	var people []person
	for rec, err := range d.open(t, "app.jsonl", Options{}).Records(0) {
		require.NoError(t, err)
		var p person
		if rec.Offset == 2 {
			require.Error(t, rec.Decode(&p))
			continue
		}
		require.NoError(t, rec.Decode(&p))
		people = append(people, p)
		for i := range rec.Data {
			rec.Data[i] = '#'
		}
	}
	require.Equal(t, []person{{"alice"}, {"bob"}}, people)
	require.Error(t, Record{}.Decode(new(person)))
}
