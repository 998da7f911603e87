package audit_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// archived is a log of 1,500 records, and its copy in five objects.
type archived struct {
	*testing.T
	*archivetest.Bucket
	path  string
	key   *audit.SigningKey // nil for an ordinary log
	saved []byte
}

func newArchived(t *testing.T, signed bool) *archived {
	b, url := archivetest.New(t)
	a := &archived{T: t, Bucket: b, path: filepath.Join(t.TempDir(), "log")}
	var err error
	if signed {
		a.key, err = audit.GenerateKey("example.com/a", a.path+".key")
		require.NoError(t, err)
	}
	for object := range 5 {
		p, err := partition.Open(a.path, &partition.Options{SigningKey: a.key, FS: nosync.FS})
		require.NoError(t, err)
		var batch [][]byte
		for i := range 300 {
			batch = append(batch, fmt.Appendf(nil, `{"n":%d}`, object*300+i))
		}
		_, err = p.AppendBatch(batch)
		require.NoError(t, errors.Join(err, p.Close()))
		_, err = mirror.Copy(t.Context(), a.path, url+"/years/log", nil)
		require.NoError(t, err)
		if signed && object == 0 {
			a.saved, err = audit.PlainCheckpoint(a.path)
			require.NoError(t, err)
		}
	}
	return a
}

// url returns the copy as a new process sees it.
func (a *archived) url() string { return a.Mount(a) + "/years/log" }

func (a *archived) verify() (audit.Report, error) {
	return audit.Verify(a.Context(), a.url(), &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{a.key.Public()}, Checkpoint: a.saved})
}

// operations read the copy in every way, and return their errors.
func (a *archived) operations() []func() error {
	return []func() error{
		func() error { _, err := a.verify(); return err },
		func() error { _, err := audit.Enabled(a.url()); return err },
		func() error { _, err := audit.WitnessKey(a.url()); return err },
		func() error { _, err := audit.Prove(a.Context(), a.url(), 700); return err },
		func() error {
			_, err := audit.ProveConsistency(a.Context(), a.url(), bytes.NewReader(a.saved), nil)
			return err
		},
	}
}

func TestArchiveEqualsItsSource(t *testing.T) {
	a := newArchived(t, true)
	r, err := a.verify()
	require.NoError(t, err)
	p := r.Partitions[0]
	require.Empty(t, p.Problems)
	require.Equal(t, []audit.Range{{To: 1500}, {To: 300}}, []audit.Range{p.Verified, p.Saved[0].Matched})
	require.EqualValues(t, 1500, p.Totals.Records)
	for _, read := range []func(string) ([]byte, error){
		audit.Checkpoint, audit.PlainCheckpoint, audit.WitnessKey,
		func(path string) ([]byte, error) { return audit.Prove(t.Context(), path, 700) },
		func(path string) ([]byte, error) {
			return audit.ProveConsistency(t.Context(), path, bytes.NewReader(a.saved), nil)
		},
	} {
		want, err := read(a.path)
		require.NoError(t, err)
		got, err := read(a.url())
		require.NoError(t, err)
		require.Equal(t, string(want), string(got))
		_, err = read(a.url() + "2")
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
	require.ErrorIs(t, audit.Init(t.Context(), a.url(), &partition.Options{SigningKey: a.key}), store.ErrReadOnly)
}

func TestArchiveDamageIsAFinding(t *testing.T) {
	testplan.From(t, testplan.CI)
	a := newArchived(t, true)
	for _, key := range a.Keys("") {
		if strings.Contains(key, "audit.edge-") || strings.HasSuffix(key, filename.Probe) {
			continue // nothing reads the probe, or an edge until the log starts in its tile
		}
		data := a.Data(key)
		changed := bytes.Clone(data)
		changed[len(changed)/2] ^= 1
		for _, damaged := range [][]byte{nil, data[:len(data)/2], changed} {
			a.Set(key, damaged)
			r, err := a.verify()
			require.ErrorIs(t, err, audit.ErrMismatch, key)
			require.Equal(t, r.Err(), err, key)
		}
		a.Set(key, data)
	}

	records := a.Keys(".jsonl.zst")
	a.Set(records[1], nil)
	a.Set(records[3], nil)
	r, err := a.verify()
	require.ErrorIs(t, err, audit.ErrMismatch)
	var found []string
	for _, p := range r.Partitions[0].Problems {
		found = append(found, fmt.Sprint(p.Kind, " ", p.Offset, "+", p.Records))
	}
	require.Equal(t, []string{"missing 300+300", "missing 900+300", "object 300+300", "object 900+300"}, found)
}

// Each request in turn starts an outage, or fails alone.
func TestArchiveOutageIsNoFinding(t *testing.T) {
	testplan.From(t, testplan.CI)
	a := newArchived(t, true)
	for i, operation := range a.operations() {
		a.Hook(nil)
		a.Requests()
		require.NoError(t, operation())
		for n := range 2 * int64(len(a.Requests())) {
			var count atomic.Int64
			a.Hook(func(archivetest.Request) error {
				if now := count.Add(1) - 1; now == n/2 || now > n/2 && n%2 == 1 {
					return store.ErrUnavailable
				}
				return nil
			})
			if err := operation(); err != nil {
				require.ErrorIs(t, err, store.ErrUnavailable, "operation %d, request %d", i, n/2)
				require.NotErrorIs(t, err, audit.ErrMismatch)
			}
		}
	}
}

func TestArchiveOfAnOrdinaryLog(t *testing.T) {
	a := newArchived(t, false)
	enabled, err := audit.Enabled(a.url())
	require.NoError(t, err)
	require.False(t, enabled)
	a.Set(a.Keys(".jsonl.zst")[1], nil)
	p, err := partition.OpenReader(a.url(), nil)
	require.NoError(t, err)
	defer p.Close()
	var read partition.Verified
	var found []string
	for problem, err := range p.VerifyCount(t.Context(), &read) {
		require.NoError(t, err)
		found = append(found, fmt.Sprint(problem.Kind, " ", problem.Offset, "+", problem.Records))
	}
	require.Equal(t, []string{"object 300+300"}, found)
	require.EqualValues(t, 1200, read.Records)
}

func TestArchiveOfATrimmedTopic(t *testing.T) {
	a := newArchived(t, true)
	path, opts := filepath.Join(t.TempDir(), "orders"), partition.Options{SigningKey: a.key, SegmentRecords: 300, FS: nosync.FS}
	require.NoError(t, topic.Create(path, 2, &topic.Options{Partition: opts}))
	p, err := partition.Open(topic.PartitionPath(path, 1), &opts)
	require.NoError(t, err)
	_, err = p.AppendBatch(slices.Repeat([][]byte{[]byte("1")}, 700))
	require.NoError(t, errors.Join(err, p.Sync(), p.Trim(300), p.Close()))
	url := a.Mount(t) + "/years/orders"
	_, err = mirror.Copy(t.Context(), path, url, nil)
	require.NoError(t, err)
	saved, err := audit.Checkpoint(url)
	require.NoError(t, err)
	for _, log := range []string{url, url + "/1"} {
		r, err := audit.Verify(t.Context(), log, &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{a.key.Public()}, Checkpoint: saved, NoStrict: true})
		require.NoError(t, err)
		last := r.Partitions[len(r.Partitions)-1]
		require.Equal(t, []audit.Range{{To: 300}, {From: 300, To: 700}, {To: 700}}, []audit.Range{last.Trimmed, last.Verified, last.Saved[0].Matched})
	}
	proof, err := audit.Prove(t.Context(), url+"/1", 300)
	require.NoError(t, err)
	in, err := audit.Check(proof, []byte("1"), a.key.Public())
	require.NoError(t, err)
	require.Equal(t, "orders-1@300", in.ID.String())
	_, err = audit.Prove(t.Context(), url+"/1", 299)
	require.ErrorAs(t, err, new(*partition.RangeError))
}
