package audit

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// ledger is an audit log in memory whose files a test can change.
type ledger struct {
	*testing.T
	opts  partition.Options
	saved []byte
}

const ledgerDir = "ledger"

// newLedger returns a log of n records in segments of 300.
func newLedger(t *testing.T, n uint64) *ledger {
	l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SigningKey: memoryKey(t), SegmentRecords: 300}}
	l.append(0, n)
	return l
}

func (l *ledger) with(do func(*partition.Partition) error) {
	p, err := partition.Open(ledgerDir, &l.opts)
	require.NoError(l, err)
	require.NoError(l, do(p))
	require.NoError(l, p.Close())
}

func (l *ledger) append(from, to uint64) {
	var batch [][]byte
	for n := from; n < to; n++ {
		batch = append(batch, numberedRecord(n))
	}
	l.with(func(p *partition.Partition) error { _, err := p.AppendBatch(batch); return err })
}

func (l *ledger) trim(before uint64) {
	l.with(func(p *partition.Partition) error { return p.Trim(before) })
}

func (l *ledger) compress() {
	_, err := partition.Compress(l.Context(), ledgerDir, &partition.Options{FS: l.opts.FS}, partition.CompressOptions{})
	require.NoError(l, err)
}

func ledgerFile(name string) string       { return filepath.Join(ledgerDir, name) }
func ledgerPair(base uint64) segment.Pair { return segment.PairAt(ledgerDir, base) }

func (l *ledger) read(path string) []byte {
	data, err := vfs.ReadFile(l.opts.FS, path, 1<<30)
	require.NoError(l, err)
	return data
}

func (l *ledger) write(path string, parts ...[]byte) {
	require.NoError(l, vfs.ReplaceFile(l.opts.FS, path, slices.Concat(parts...), 0o600))
}

func (l *ledger) extend(path, data string) { l.write(path, l.read(path), []byte(data)) }

func (l *ledger) patch(path string, position int, with []byte) {
	data := l.read(path)
	copy(data[position:], with)
	l.write(path, data)
}

func (l *ledger) replace(path, old, with string) {
	require.Contains(l, string(l.read(path)), old)
	l.write(path, bytes.Replace(l.read(path), []byte(old), []byte(with), 1))
}

func (l *ledger) remove(paths ...string) {
	for _, path := range paths {
		require.NoError(l, l.opts.FS.Remove(path))
	}
}

func (l *ledger) save() { l.saved = append(l.saved, l.read(ledgerFile(filename.Checkpoint))...) }

// edit changes a segment and makes its index agree. It also recomputes the stored
// hashes of the given number of levels, at most 2.
func (l *ledger) edit(base uint64, old, with string, levels int) {
	pair := ledgerPair(base)
	l.replace(pair.Records, old, with)
	entries, leaves, end := make([]byte, 8), []byte(nil), 0
	for line := range bytes.Lines(l.read(pair.Records)) {
		end += len(line)
		hash := tlog.RecordHash(line[:len(line)-1])
		entries, leaves = binary.BigEndian.AppendUint64(entries, uint64(end)), append(leaves, hash[:]...)
	}
	l.write(pair.Index, entries)
	l.write(pair.Checksums())
	if levels > 0 {
		l.write(pair.Hashes(), leaves)
	}
	if levels > 1 {
		if base > 0 {
			leaves = append(l.read(ledgerPair(0).Hashes()), leaves...)
		}
		l.patch(ledgerFile("audit.tiles1"), 0, appendTileRoots(nil, leaves))
	}
}

// snapshot returns a function that rolls the log back to its present state.
func (l *ledger) snapshot() func() {
	fsys := vfstest.NewMem()
	require.NoError(l, fsys.Mkdir(ledgerDir, 0o700))
	names, err := l.opts.FS.List(ledgerDir)
	require.NoError(l, err)
	for _, name := range names {
		require.NoError(l, vfs.ReplaceFile(fsys, ledgerFile(name), l.read(ledgerFile(name)), 0o600))
	}
	return func() { l.opts.FS = fsys }
}

// fork saves a checkpoint of 1,000+n records, and then replaces those n records.
func (l *ledger) fork(n uint64) {
	undo := l.snapshot()
	l.append(1000, 1000+n)
	l.save()
	undo()
	l.append(5000, 5600)
}

// verify checks only for damage, so that a test can trim and crash the log without the key holder's acceptance.
func (l *ledger) verify(fsys vfs.FS) (Report, error) {
	return Verify(l.Context(), ledgerDir, &VerifyOptions{FS: fsys, PublicKeys: []*PublicKey{l.opts.SigningKey.Public()}, Checkpoint: l.saved, NoStrict: true})
}

func (l *ledger) passes() PartitionReport {
	r, err := l.verify(l.opts.FS)
	require.NoError(l, err)
	return r.Partitions[0]
}

func (l *ledger) fails(kind string, affected, verified Range) {
	r, err := l.verify(l.opts.FS)
	require.ErrorIs(l, err, ErrMismatch)
	p := r.Partitions[0]
	first := p.Problems[0]
	require.Equal(l, []any{kind, affected, verified}, []any{first.Kind, Range{first.Offset, first.Offset + first.Records}, p.Verified}, "%+v", p.Problems)
	for _, problem := range p.Problems {
		require.False(l, p.Verified.To < p.Signed.To && strings.Contains(problem.Reason, "jlq repair"), problem.Reason)
	}
}

func TestVerifyNamesTheFirstAffectedRecord(t *testing.T) {
	testplan.From(t, testplan.CI)
	junk := []byte("12345678")
	tiles, meta, middle, last := ledgerFile("audit.tiles1"), ledgerFile(filename.Partition), ledgerPair(300), ledgerPair(900)
	for name, c := range map[string]struct {
		change             func(*ledger)
		kind               string
		affected, verified Range
	}{
		"edit":                       {func(l *ledger) { l.replace(middle.Records, "400", "4000") }, KindChanged, Range{400, 401}, Range{0, 400}},
		"edit and index":             {func(l *ledger) { l.edit(300, "400", "4", 0) }, KindChanged, Range{400, 401}, Range{0, 400}},
		"edit, then compress":        {func(l *ledger) { l.edit(300, "400", "4", 0); l.compress() }, KindChanged, Range{400, 401}, Range{0, 400}},
		"insertion":                  {func(l *ledger) { l.edit(300, "599}\n", "599}\n{}\n", 0) }, KindMissing, Range{600, 601}, Range{0, 600}},
		"insertion in the last tile": {func(l *ledger) { l.edit(900, "950}\n", "950}\n{}\n", 0) }, KindChanged, Range{951, 952}, Range{0, 951}},
		"deletion":                   {func(l *ledger) { l.edit(300, "{\"n\":590}\n", "", 0) }, KindChanged, Range{590, 591}, Range{0, 590}},
		"reordering":                 {func(l *ledger) { l.edit(0, "0}\n{\"n\":1}", "1}\n{\"n\":0}", 0) }, KindChanged, Range{0, 1}, Range{}},
		"truncation":                 {func(l *ledger) { l.edit(900, "{\"n\":999}\n", "", 0) }, KindMissing, Range{999, 1000}, Range{0, 999}},
		"last newline":               {func(l *ledger) { l.replace(last.Records, "999}\n", "999}") }, KindMissing, Range{999, 1000}, Range{0, 999}},
		"truncation and leaves":      {func(l *ledger) { l.edit(900, "{\"n\":999}\n", "", 1) }, KindMissing, Range{999, 1000}, Range{0, 768}},
		"segment removed":            {func(l *ledger) { l.remove(middle.Records, middle.Index, middle.Hashes()) }, KindMissing, Range{300, 600}, Range{0, 256}},
		"overlapping segment":        {func(l *ledger) { l.write(ledgerPair(950).Records, []byte("{}\n")) }, KindMissing, Range{950, 1000}, Range{0, 950}},
		"damaged frame":              {func(l *ledger) { l.compress(); l.patch(middle.Compressed(), 40, junk) }, KindMissing, Range{300, 600}, Range{0, 300}},
		"edit and leaves":            {func(l *ledger) { l.edit(300, "400", "4", 1) }, KindUnverified, Range{256, 512}, Range{0, 256}},
		"edit and last leaves":       {func(l *ledger) { l.edit(900, "950", "1", 1) }, KindUnverified, Range{768, 1000}, Range{0, 768}},
		"edit and tiles":             {func(l *ledger) { l.edit(300, "400", "4", 2) }, KindUnverified, Range{0, 768}, Range{}},
		"narrowed by a saved root":   {func(l *ledger) { l.save(); l.append(1000, 1010); l.edit(900, "1005", "1", 1) }, KindUnverified, Range{1000, 1010}, Range{0, 1000}},
		"edit without tiles":         {func(l *ledger) { l.edit(300, "400", "4", 0); l.remove(tiles) }, KindChanged, Range{400, 401}, Range{0, 400}},
		"edit after a damaged leaf":  {func(l *ledger) { l.edit(600, "700", "7", 0); l.patch(middle.Hashes(), 0, junk) }, KindChanged, Range{700, 701}, Range{0, 700}},
		"edit after a trim":          {func(l *ledger) { l.trim(300); l.edit(300, "300", "3", 0) }, KindChanged, Range{300, 301}, Range{300, 300}},

		"damaged leaf":            {func(l *ledger) { l.patch(middle.Hashes(), 64, junk) }, KindAuditFile, Range{302, 303}, Range{0, 1000}},
		"damaged tile":            {func(l *ledger) { l.patch(tiles, 32, junk) }, KindAuditFile, Range{256, 512}, Range{0, 1000}},
		"no leaves":               {func(l *ledger) { l.remove(last.Hashes()) }, KindAuditFile, Range{}, Range{0, 1000}},
		"no edge":                 {func(l *ledger) { l.trim(300); l.remove(ledgerFile("audit.edge-256")) }, KindAuditFile, Range{}, Range{300, 300}},
		"no history":              {func(l *ledger) { l.remove(ledgerFile(filename.History)) }, KindAuditFile, Range{}, Range{0, 1000}},
		"no checkpoint":           {func(l *ledger) { l.remove(ledgerFile(filename.Checkpoint)) }, KindAuditFile, Range{}, Range{}},
		"edited checkpoint":       {func(l *ledger) { l.replace(ledgerFile(filename.Checkpoint), "\n1000\n", "\n999\n") }, KindSignature, Range{}, Range{}},
		"wrong key":               {func(l *ledger) { l.opts.SigningKey = memoryKey(l) }, KindSignature, Range{}, Range{}},
		"no partition.json":       {func(l *ledger) { l.remove(meta) }, partition.KindMeta, Range{}, Range{0, 1000}},
		"start after the end":     {func(l *ledger) { l.replace(meta, `"start":0`, `"start":1001`) }, KindMissing, Range{1000, 1001}, Range{1001, 1001}},
		"index hides records":     {func(l *ledger) { l.write(last.Index, l.read(last.Index)[:8*91]) }, partition.KindBehind, Range{990, 1000}, Range{0, 1000}},
		"wrong index entry":       {func(l *ledger) { l.patch(last.Index, 8, l.read(last.Index)[16:24]) }, partition.KindEntry, Range{900, 901}, Range{0, 1000}},
		"invalid unsigned record": {func(l *ledger) { l.edit(900, "999}\n", "999}\n{\n", 0) }, partition.KindRecord, Range{1000, 1001}, Range{0, 1000}},

		"other origin":            {func(l *ledger) { l.save(); l.opts.FS = vfstest.NewMem(); l.append(0, 1000) }, KindOrigin, Range{}, Range{0, 1000}},
		"edited saved checkpoint": {func(l *ledger) { l.save(); l.saved = bytes.Replace(l.saved, []byte("\n1000\n"), []byte("\n0\n"), 1) }, KindSignature, Range{}, Range{0, 1000}},
		"rollback":                {func(l *ledger) { defer l.snapshot()(); l.append(1000, 1005); l.save() }, KindRollback, Range{1000, 1005}, Range{0, 1000}},
		"fork":                    {func(l *ledger) { l.fork(5) }, KindFork, Range{768, 1005}, Range{0, 768}},
		"trimmed fork":            {func(l *ledger) { l.fork(50); l.trim(1300) }, KindFork, Range{0, 1024}, Range{1300, 1300}},
		"rotation undone": {func(l *ledger) {
			defer l.snapshot()()
			l.with(func(p *partition.Partition) error { return p.RotateKey(memoryKey(l)) })
			l.save()
		}, KindRollback, Range{}, Range{0, 1000}},
		"adoption concealed": {func(l *ledger) {
			undo := l.snapshot()
			l.extend(last.Records, "{\"n\":1000}\n")
			l.append(0, 0)
			l.save()
			undo()
			l.append(1000, 1001)
			l.extend(last.Records, "{}\n")
			l.append(0, 0)
		}, KindFork, Range{}, Range{0, 1002}},
		"renumbered": {func(l *ledger) {
			private, _, err := merkle.GenerateKey("earlier")
			require.NoError(l, err)
			next, err := merkle.ParseKey(private)
			require.NoError(l, err)
			l.with(func(p *partition.Partition) error { return p.RotateKey(next) })
			l.opts.SigningKey = next
			signer, err := note.NewSigner(private)
			require.NoError(l, err)
			text, _, _ := strings.Cut(string(l.read(ledgerFile(filename.Checkpoint))), "\n\n")
			l.saved, err = note.Sign(&note.Note{Text: text + "\nfirst 7\n"}, signer)
			require.NoError(l, err)
		}, KindFork, Range{}, Range{0, 1000}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLedger(t, 1000)
			c.change(l)
			l.fails(c.kind, c.affected, c.verified)
		})
	}
}

func TestVerifyDoesNotMatchMissingRecords(t *testing.T) {
	l := newLedger(t, 9)
	l.save()
	l.append(9, 10)
	l.save()
	l.edit(0, "{\"n\":9}\n", "", 0)
	r, err := l.verify(l.opts.FS)
	require.ErrorIs(t, err, ErrMismatch)
	require.Len(t, r.Partitions[0].Saved, 1)
	require.Equal(t, Range{0, 9}, r.Partitions[0].Saved[0].Matched)
}

func TestVerifyAtTileBoundaries(t *testing.T) {
	l, size := newLedger(t, 0), uint64(0)
	for i, next := range []uint64{0, 1, 255, 256, 257, 512, 600, 768} {
		l.append(size, next)
		l.save()
		size = next
		r := l.passes()
		require.Equal(t, Range{0, size}, r.Verified)
		require.Len(t, r.Saved, i+1)
	}
	l.trim(600)
	var uncompared []Range
	for _, c := range l.passes().Saved {
		uncompared = append(uncompared, c.Uncompared)
	}
	require.Equal(t, []Range{{}, {0, 1}, {0, 255}, {}, {256, 257}, {}, {}, {}}, uncompared)
	l.with((*partition.Partition).Roll)
	l.trim(768)
	require.Equal(t, Range{768, 768}, l.passes().Verified)
}

func TestVerifyLargeTree(t *testing.T) {
	testplan.Concurrent(t)
	const n = 1<<16 + 1000
	l := newLedger(t, 0)
	l.opts.SegmentRecords = 0
	l.append(0, n)
	require.Less(t, testing.AllocsPerRun(1, func() { require.Equal(t, Range{0, n}, l.passes().Verified) }), float64(n/20))
	undo := l.snapshot()
	l.patch(ledgerFile("audit.tiles2"), 0, []byte("12345678"))
	l.fails(KindAuditFile, Range{0, 1 << 16}, Range{0, n})
	undo()
	l.edit(0, "40000", "4", 2)
	l.fails(KindUnverified, Range{0, 1 << 16}, Range{})
}

func TestVerifyAfterInitAndCrash(t *testing.T) {
	l, last := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SegmentRecords: 300}}, ledgerPair(400)
	l.append(0, 400)
	l.trim(300)
	l.opts.SigningKey = memoryKey(t)
	_, err := l.verify(l.opts.FS)
	require.ErrorIs(t, err, ErrNotAudit)
	require.NoError(t, Init(t.Context(), ledgerDir, &l.opts))
	l.append(400, 700)
	l.extend(last.Records, "{}\n{}\n{\"torn\x00\x00")
	l.extend(last.Hashes(), "surplus")
	for _, zeros := range []int{0, 3, 5, 24} {
		l.extend(last.Index, strings.Repeat("\x00", zeros))
		r := l.passes()
		require.Equal(t, []Range{{0, 300}, {300, 400}, {300, 700}, {700, 702}}, []Range{r.Trimmed, r.PreInit, r.Verified, r.Unsigned})
	}
	l.append(0, 0)
	require.Equal(t, []Range{{700, 702}}, l.passes().Adopted)
	require.Empty(t, l.passes().Problems)

	l.replace(ledgerFile(filename.Partition), `"start":300`, `"start":299`)
	l.write(ledgerPair(299).Records, []byte("{}\n"))
	l.fails(KindChanged, Range{299, 300}, Range{300, 702})
}

func TestVerifyHashesLinesOverTheLimit(t *testing.T) {
	l := newLedger(t, 0)
	l.with(func(p *partition.Partition) error { _, err := p.Append(bytes.Repeat([]byte("1"), 4<<20)); return err })
	l.replace(ledgerFile(filename.Partition), "16777217", "1")
	r, err := Verify(t.Context(), ledgerDir, &VerifyOptions{FS: l.opts.FS, UseLogKey: true, MaxRecordBytes: 1})
	require.ErrorContains(t, err, "was not validated")
	require.Equal(t, Range{0, 1}, r.Partitions[0].Verified)
}

// Each file operation in turn fails, or is preceded by a change to the log.
func TestVerifyRaisesNoFalseAlarm(t *testing.T) {
	testplan.From(t, testplan.CI)
	changes := []func(*ledger){
		(*ledger).compress,
		func(l *ledger) { l.append(320, 620) },
		func(l *ledger) { l.trim(300) },
		func(l *ledger) { l.append(320, 720); l.trim(620) },
	}
	l := newLedger(t, 320)
	l.save()
	counter := vfstest.NewFault(l.opts.FS, nil)
	_, err := l.verify(counter)
	require.NoError(t, err)
	for n := range len(counter.Ops()) {
		_, err := l.verify(vfstest.NewFault(l.opts.FS, func(op vfstest.Op) error {
			if op.N == n+1 {
				return syscall.EIO
			}
			return nil
		}))
		require.True(t, err == nil || errors.Is(err, syscall.EIO), "%v: %v", counter.Ops()[n], err)
		for i, change := range changes {
			if !testplan.Runs(testplan.Full) && i != n%len(changes) {
				continue
			}
			undo := l.snapshot()
			_, err := l.verify(vfstest.NewFault(l.opts.FS, func(op vfstest.Op) error {
				if op.N == n+1 {
					change(l)
				}
				return nil
			}))
			require.NoError(t, err, "change %d before %v", i, counter.Ops()[n])
			undo()
		}
	}
}

func TestVerifyNeverPassesByDefault(t *testing.T) {
	l := newLedger(t, 1)
	_, err := Verify(t.Context(), ledgerDir, nil)
	require.ErrorIs(t, err, fs.ErrInvalid)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err = Verify(ctx, ledgerDir, &VerifyOptions{FS: l.opts.FS, UseLogKey: true, Progress: func(string, int64, int64) { cancel() }})
	require.ErrorIs(t, err, context.Canceled)
	for _, saved := range []string{"", " \n", "{}\n"} {
		l.saved = []byte(saved)
		_, err = l.verify(l.opts.FS)
		require.ErrorIs(t, err, ErrMismatch)
	}
}
