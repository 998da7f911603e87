package reader_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

const secretLine = `{"n":%d,"password":"hunter2"}` + "\n"

// erasable is a log whose sealed segment has the offsets [0, 10). Its writer is open.
type erasable struct {
	*testing.T
	dir    string
	writer *partition.Partition
	log    *reader.Log
}

func newErasable(t *testing.T) *erasable {
	e := &erasable{T: t, dir: filepath.Join(t.TempDir(), "log")}
	var err error
	e.writer, err = partition.Open(e.dir, &partition.Options{Sync: partition.SyncOS, FS: nosync.BelowCI()})
	require.NoError(t, err)
	t.Cleanup(func() { e.writer.Close() })
	for n := range 10 {
		_, err := e.writer.Append(bytes.TrimSpace(fmt.Appendf(nil, secretLine, n)))
		require.NoError(t, err)
	}
	require.NoError(t, e.writer.Roll())
	e.log = e.open(reader.MismatchFail)
	return e
}

func (e *erasable) open(policy reader.MismatchPolicy) *reader.Log {
	log, err := reader.Open(e.dir, &reader.Options{OnMismatch: policy, Notify: func(n *reader.Notice) { e.Errorf("notice: %v", n) }})
	require.NoError(e, err)
	e.Cleanup(func() { log.Close() })
	return log
}

func (e *erasable) erase(entry erasure.Entry) {
	_, err := private.Of(&partition.Options{Sync: partition.SyncOS, FS: nosync.BelowCI()}).Erase(e.Context(), e.dir, entry)
	require.NoError(e, err)
}

func erasing(offset uint64) erasure.Entry {
	return erasure.Entry{Time: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Reason: "ticket 7", Records: []erasure.Range{{From: offset, To: offset + 1}}}
}

func masking(offset uint64) erasure.Entry {
	return erasure.Entry{Masks: []erasure.Mask{{Offset: offset, Start: 19, End: 26}}}
}

func TestDecodeErased(t *testing.T) {
	e := newErasable(t)
	e.erase(erasing(3))
	for rec, err := range e.log.Records(0) {
		require.NoError(t, err)
		err = rec.Decode(new(any))
		if rec.Offset == 3 {
			require.ErrorIs(t, err, reader.ErrErased)
			require.ErrorAs(t, err, new(*partition.SyntaxError))
		} else {
			require.NoError(t, err)
		}
	}
	require.NotErrorIs(t, reader.Record{Data: []byte(" x")}.Decode(new(any)), reader.ErrErased)
}

func TestGetErased(t *testing.T) {
	e := newErasable(t)
	for range 100 { // This maps the segment.
		_, err := e.log.Get(3)
		require.NoError(t, err)
	}
	for _, offset := range []uint64{3, 4} { // The second erasure outdates the cached list.
		e.erase(erasing(offset))
		for _, log := range []*reader.Log{e.log, e.writer.Log()} {
			_, err := log.Get(offset)
			require.ErrorIs(t, err, partition.ErrErased)
			require.ErrorContains(t, err, `erased at 2026-01-02T03:04:05Z (reason: "ticket 7")`)
			line, err := private.Of(log).Line(nil, offset)
			require.NoError(t, err)
			require.True(t, erasure.IsBlank(line))
		}
	}

	// A blank line that is not listed is returned.
	require.NoError(t, erasure.NewList(erasing(3)).Save(store.Local(nil, e.dir), 0o600))
	line, err := e.open(reader.MismatchFail).Get(4)
	require.NoError(t, err)
	require.True(t, erasure.IsBlank(line))
}

func TestReadsContinueAfterErasure(t *testing.T) {
	for name, entry := range map[string]erasure.Entry{"erased": erasing(9), "masked": masking(9)} {
		t.Run(name, func(t *testing.T) {
			e := newErasable(t)
			saved, err := private.Of(e.log).PositionAt(t.Context(), 10)
			require.NoError(t, err)
			r := e.log.Reader(0)
			_, err = r.WriteTo(io.Discard)
			require.NoError(t, err)

			e.erase(entry)
			_, err = e.writer.Append([]byte(`{}`))
			require.NoError(t, err)
			rec, err := r.Next()
			require.NoError(t, err)
			require.Equal(t, uint64(10), rec.Offset)

			result, err := private.Of(e.log).Resume(t.Context(), saved)
			require.NoError(t, err)
			require.Equal(t, position.Same, result.Verdict)
			require.NotEqual(t, saved.Check, result.At().Check)

			// The list explains no other record.
			saved.Offset = 9
			require.ErrorIs(t, private.Of(e.log).Confirm(t.Context(), saved), reader.ErrDiverged)
		})
	}
}

func TestReadDuringErasure(t *testing.T) {
	e := newErasable(t)
	path := segment.PairAt(e.dir, 0).Records
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	entries := []erasure.Entry{erasing(2), masking(5), erasing(8)}
	e.erase(entries[0])
	e.erase(entries[1])
	want, err := os.ReadFile(path)
	require.NoError(t, err)

	// The checksum includes two pending entries. The third was listed after a kill, and has changed nothing yet.
	for i := range entries {
		entries[i].Pending = true
	}
	require.NoError(t, erasure.NewList(entries...).Save(store.Local(nil, e.dir), 0o600))
	size := len(old) / 10
	for _, written := range []int{0, 2*size + 9, 5*size + 22} {
		require.NoError(t, os.WriteFile(path, append(want[:written:written], old[written:]...), 0o600))
		log := e.open(reader.MismatchFail)
		var forward bytes.Buffer
		_, err := log.Reader(0).WriteTo(&forward)
		require.NoError(t, err)
		require.Equal(t, string(want), forward.String())
		backward := ""
		for rec, err := range log.Backward(10) {
			require.NoError(t, err)
			backward = string(rec.Data) + "\n" + backward
		}
		require.Equal(t, string(want), backward)
		_, err = log.Get(2)
		require.ErrorIs(t, err, reader.ErrErased)
		record, err := log.Get(5)
		require.NoError(t, err)
		require.Equal(t, `{"n":5,"password":"*******"}`, string(record))
		if written > 0 {
			_, err = e.open(reader.MismatchIgnore).Get(2)
			require.ErrorIs(t, err, reader.ErrErased)
		}
	}

	// An erasure hides no damage in its block.
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(old), `"n":0`, `"n":1`, 1)), 0o600))
	_, err = e.open(reader.MismatchFail).Get(1)
	require.ErrorIs(t, err, partition.ErrChecksum)
}

func TestOpenReadersLeaveErasedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newErasable(t)
		r := e.log.Reader(0)
		_, err := r.Next()
		require.NoError(t, err)
		_, err = partition.Compress(t.Context(), e.dir, nil, partition.CompressOptions{})
		require.NoError(t, err)
		require.NoFileExists(t, segment.PairAt(e.dir, 0).Records)
		compressed := e.open(reader.MismatchFail)
		for range 100 {
			_, err = compressed.Get(3)
			require.NoError(t, err)
		}

		e.erase(erasing(3))
		time.Sleep(time.Second)
		synctest.Wait()
		require.NoError(t, r.Seek(3))
		rec, err := r.Next()
		require.NoError(t, err)
		require.True(t, erasure.IsBlank(rec.Data))
		_, err = compressed.Get(3)
		require.ErrorIs(t, err, reader.ErrErased)
	})
}

func TestTimeRangeOfErasedLog(t *testing.T) {
	e := newErasable(t)
	e.erase(erasure.Entry{Records: []erasure.Range{{From: 0, To: 9}}})
	_, err := e.log.OffsetAt(t.Context(), time.Now(), "")
	require.ErrorIs(t, err, reader.ErrNoTime)
	e.erase(erasing(9))
	for _, scan := range []bool{false, true} {
		r := reader.TimeRange{Since: time.Now(), Scan: scan}
		spans, err := e.log.Between(t.Context(), &r)
		require.NoError(t, err)
		require.Empty(t, spans)
		offset, err := e.log.OffsetSince(t.Context(), r)
		require.NoError(t, err)
		require.EqualValues(t, 10, offset)
	}
}
