package proofs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// ledger is an open audit log in memory, with 100 records to a segment.
type ledger struct {
	*partition.Partition
	t    testing.TB
	opts partition.Options
	loc  store.Location
	keys []*merkle.PublicKey
	next uint64
}

// newLedger returns a log of n signed records, in the directory name. Its key is named after the header of a proof.
func newLedger(t testing.TB, name string, n int) *ledger {
	secret, _, err := merkle.GenerateKey(header)
	require.NoError(t, err)
	key, err := merkle.ParseKey(secret)
	require.NoError(t, err)
	l := &ledger{t: t, opts: partition.Options{FS: vfstest.NewMem(), SigningKey: key, SegmentRecords: 100}, keys: []*merkle.PublicKey{key.Public()}}
	l.loc = store.Resolve(l.opts.FS, name)
	l.Partition, err = partition.Open(name, &l.opts)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	l.add(n)
	return l
}

// add appends n records, and signs them.
func (l *ledger) add(n int) {
	var records [][]byte
	for range n {
		records = append(records, bytes.TrimSpace([]byte(lineAt(l.next))))
		l.next++
	}
	_, err := l.AppendBatch(records)
	require.NoError(l.t, errors.Join(err, l.Sync()))
}

// lineAt returns the record at offset of every ledger, with its newline.
func lineAt(offset uint64) string { return fmt.Sprintf("{\"n\":%d}\n", offset) }

func (l *ledger) proof(offset uint64) string {
	text, err := One(l.t.Context(), l.loc, offset)
	require.NoError(l.t, err)
	return string(text)
}

func TestHoldsCheckpoint(t *testing.T) {
	_, saved, _ := strings.Cut(newLedger(t, "log", 3).proof(0), "\n\n")
	inUTF16 := func(order binary.ByteOrder, text string) string {
		encoded, err := binary.Append(nil, order, utf16.Encode([]rune("\ufeff"+text)))
		require.NoError(t, err)
		return string(encoded)
	}
	for text, want := range map[string]bool{
		saved:                                   true,
		strings.ReplaceAll(saved, "—", "?"):     true,
		strings.ReplaceAll(saved, "\n", "\n> "): true,
		lineAt(0) + saved:                       true,
		inUTF16(binary.BigEndian, saved):        true,
		inUTF16(binary.LittleEndian, strings.ReplaceAll(saved, "\n", "\r\n")): true,

		"":                                      false,
		lineAt(0) + lineAt(1):                   false,
		inUTF16(binary.LittleEndian, lineAt(0)): false,
		fmt.Sprintf("3\n%q\n", saved):           false,
	} {
		got, err := HoldsCheckpoint(strings.NewReader(text))
		require.NoError(t, err)
		require.Equal(t, want, got, "%q", text)
	}
}
