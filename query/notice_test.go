package query

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// editedTopic returns a topic whose partition 1 has two records in a block that was changed.
func editedTopic(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "orders")
	require.NoError(t, topic.Create(dir, 2, nil))
	p, err := partition.Open(topic.PartitionPath(dir, 1), nil)
	require.NoError(t, err)
	for range 2 {
		_, err = p.Append([]byte(`{"n":100}`))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "1", "00000000000000000000.jsonl"), []byte("{\"n\":900}\n{\"n\":100}\n"), 0o600))
	return dir
}

func TestMismatchIsReportedOnce(t *testing.T) {
	dir := editedTopic(t)
	var logged bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))

	for name, q := range map[string]Query{
		"forward": {},
		"reverse": {Reverse: true},
		"sample":  {Take: Sample(2, 1)},
		"sort":    {Sort: []SortKey{{Field: "n"}}},
		"related": {Filter: validRecords, Related: "n"},
		"follow":  {Follow: true, Take: First(2)},
		"get":     {Range: Range{Partition: &topic.ID{Topic: "orders", Partition: 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			read := func(policy reader.MismatchPolicy) error {
				logged.Reset()
				s, err := Open(dir, &Options{OnMismatch: policy})
				require.NoError(t, err)
				if name == "get" {
					_, err = s.Get(t.Context(), &q, nil)
				} else {
					_, err = s.Copy(t.Context(), &q, io.Discard)
				}
				return errors.Join(err, s.Close())
			}
			require.ErrorIs(t, read(reader.MismatchFail), partition.ErrChecksum)
			require.NoError(t, read(reader.MismatchIgnore))
			require.Empty(t, logged.String())
			require.NoError(t, read(reader.MismatchDefault))
			require.Equal(t, 1, strings.Count(logged.String(), "code=checksum_mismatch"))
			if !q.Follow && name != "get" {
				q.OnBad = Skip
				require.NoError(t, read(reader.MismatchDefault))
				require.Contains(t, logged.String(), "code=records_damaged")
			}
			q.OnBad = Fail
			require.ErrorIs(t, read(reader.MismatchDefault), partition.ErrChecksum)

			var heard []string
			q.OnBad = Report
			q.Notify = func(e Event) {
				if n := e.Notice(); n != nil {
					heard = append(heard, fmt.Sprint(n.Code, " ", e.ID.Partition, n.From, n.To, errors.Is(e.Err, partition.ErrChecksum)))
				}
			}
			require.NoError(t, read(reader.MismatchDefault))
			require.Equal(t, []string{"checksum_mismatch 1 0 2 true"}, heard)
			require.Empty(t, logged.String())
		})
	}
}

func TestGetWithNotifyRemembersItsChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // a remembered check expires
		dir := filepath.Join(t.TempDir(), "log")
		appendTo(t, dir, 0, numbered(1000)...)
		s := open(t, dir)
		for n := range uint64(1000) {
			_, err := s.Get(t.Context(), &Query{Range: Range{From: Bound{Kind: AtOffset, N: n}}, Notify: func(Event) {}}, nil)
			require.NoError(t, err)
		}
		require.Less(t, s.log.Log.Stats().Disk.Bytes, uint64(1<<20), "checking the block for each record reads 10 MB")
	})
}
