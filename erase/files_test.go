package erase

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

func TestStrayFileAmongDeadLetters(t *testing.T) {
	const stray = "log/dead/Saved letters"
	mem := newLog(t)
	letter := putLetter(t, mem, group.Letter{Offset: 4, Record: []byte(record(4))})
	put(t, mem, stray, letter)
	report, err := Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: mem})
	require.ErrorIs(t, err, ErrIncomplete)
	require.Equal(t, []Unreached{{KindUnknownFile, filepath.FromSlash(stray)}}, report.Unreached)
	require.Equal(t, []string{stray}, holders(t, mem, "log", record(4)))
}

func TestTopicDirectory(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, topic.Create("log", 1, &topic.Options{Partition: partition.Options{FS: mem}}))
	p, err := partition.Open("log/0", &partition.Options{FS: mem})
	require.NoError(t, err)
	_, err = p.Append([]byte(record(1)))
	require.NoError(t, errors.Join(err, p.Close()))
	put(t, mem, "log/export.txt", record(1))

	_, err = Run(t.Context(), "log", at(t, "0"), &Options{Execute: true, fs: mem})
	require.ErrorIs(t, err, query.ErrNoPartition)
	require.Len(t, holders(t, mem, "log", secret), 2)

	report, err := Run(t.Context(), "log", at(t, "log-0@0"), &Options{Execute: true, fs: mem})
	require.ErrorIs(t, err, ErrIncomplete)
	require.Equal(t, []Unreached{{KindUnknownFile, filepath.FromSlash("log/export.txt")}}, report.Unreached)
	require.Equal(t, []string{"log/export.txt"}, holders(t, mem, "log", secret))
}

func TestRunningConversionKeepsItsOutput(t *testing.T) {
	mem := newLog(t)
	put(t, mem, seg3+".tmp", record(3))
	conversion, err := mem.Lock(seg3 + ".jsonl")
	require.NoError(t, err)
	report, err := Run(t.Context(), "log", at(t, "1"), &Options{Execute: true, fs: mem})
	require.NoError(t, errors.Join(err, conversion.Close()))
	require.Empty(t, report.Partitions[0].Removed)
	require.Equal(t, record(3), content(t, mem, seg3+".tmp"))
	require.Empty(t, holders(t, mem, "log", record(1)))
}

func TestRunningWriterKeepsItsTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := newLog(t)
		w, err := partition.Open("log", &partition.Options{FS: mem})
		require.NoError(t, err)
		defer w.Close()
		appendBytes(t, mem, seg6+".jsonl", `{"half":`)
		before := content(t, mem, seg6+".jsonl")
		_, err = Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: mem})
		require.NoError(t, err)
		require.Equal(t, before, content(t, mem, seg6+".jsonl"))
		require.Empty(t, holders(t, mem, "log", record(4)))
	})
}

func TestReasonMustFitTheList(t *testing.T) {
	mem, longest := newLog(t), strings.Repeat("x", maxReason)
	for _, reason := range []string{"\xff", longest + "x"} {
		_, err := Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, Reason: reason, fs: mem})
		require.ErrorContains(t, err, "the reason must be")
		require.NotEmpty(t, holders(t, mem, "log", record(4)))
	}
	_, err := Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, Reason: longest, fs: mem})
	require.NoError(t, err)
	require.Empty(t, holders(t, mem, "log", record(4)))
}
