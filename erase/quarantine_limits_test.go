package erase

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/partition"
)

func TestTextInQuarantine(t *testing.T) {
	const text = "12345678"
	for _, c := range []struct{ name, data, want string }{
		{"outside a string", `{"pin":12345678,"n":1}`, `{"pin":********,"n":1}`},
		{"torn within it", `{"pin":"1234`, `{"pin":"****`},
		{"around a lost sector", `{"a":"12345` + "\x00\x00" + `45678"}`, `{"a":"*****` + "\x00\x00" + `*****"}`},
		{"too little of it", `678","pin":"123`, `678","pin":"123`},
		{"intact line", `1234`, `1234`},
	} {
		mem := newLog(t)
		put(t, mem, tornAt4, c.data)
		_, err := Run(t.Context(), "log", Selection{Text: text}, &Options{Execute: true, fs: mem})
		require.NoError(t, err, c.name)
		require.Equal(t, c.want, content(t, mem, tornAt4), c.name)
	}
}

func TestLinkedQuarantineIsOnlyNamed(t *testing.T) {
	mem := newLog(t)
	put(t, mem, tornAt4, record(4))
	require.NoError(t, mem.Link(tornAt4, "backup"))
	report, err := Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: mem})
	require.ErrorIs(t, err, ErrIncomplete)
	require.Equal(t, quarantined(tornAt4), report.Unreached)
	require.Equal(t, record(4), content(t, mem, "backup"))
	require.Equal(t, []string{tornAt4}, holders(t, mem, "log", record(4)))
}

// A blank line that a repair has left identifies the saved line for its offset. One that an erasure has left does not.
func TestRecordErasedSinceTheSearch(t *testing.T) {
	const saved = seg3 + ".unsaved-4"
	mem, overtaken := newLog(t), false
	put(t, mem, saved, record(7)+"\n")
	racing := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if overtaken || op.Kind != vfstest.OpOpen || !strings.HasSuffix(op.Path, ".unsaved-4") {
			return nil
		}
		overtaken = true // The first access to the file is the check of its permissions, which follows the search.
		_, err := private.Of(&partition.Options{FS: mem}).Erase(t.Context(), "log", erasure.Entry{Records: []erasure.Range{{From: 4, To: 5}}})
		return err
	})
	report, err := Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: racing})
	require.NoError(t, err)
	require.True(t, overtaken)
	require.Equal(t, record(7)+"\n", content(t, mem, saved))
	require.Equal(t, quarantined(saved), report.Unreached)
}

func TestQuarantinedCopiesOfEveryBatch(t *testing.T) {
	const saved = seg0 + ".unsaved-0"
	mem := vfstest.NewMem()
	p, err := partition.Open("log", &partition.Options{FS: mem, MaxRecordBytes: batchBytes})
	require.NoError(t, err)
	fillsBatch := `"` + strings.Repeat("x", batchBytes/2) + `"`
	_, err = p.AppendBatch([][]byte{[]byte(record(0)), []byte(fillsBatch), []byte(record(2)), []byte(record(3))})
	require.NoError(t, errors.Join(err, p.Close()))
	put(t, mem, saved, record(0)+"\n"+record(2)+"\n"+record(3))
	_, err = Run(t.Context(), "log", at(t, "0:3"), &Options{Execute: true, fs: mem})
	require.NoError(t, err)
	require.Equal(t, spacesFor(record(0))+"\n"+spacesFor(record(2))+"\n"+record(3), content(t, mem, saved))
}
