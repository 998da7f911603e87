package partition

import (
	"errors"
	"fmt"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// RequireUntampered runs audit.Verify. The external test package sets it, because
// package audit imports this one.
var RequireUntampered func(t *testing.T, fsys vfs.FS, path string, saved []byte, keys ...*merkle.PublicKey)

// auditRun is one run of a scenario, with the guarantees that its writers gave.
type auditRun struct {
	t        *testing.T
	scenario auditScenario
	keys     [2]*SigningKey // before and after a rotation
	seen     *seen
	mem      *vfstest.Mem
	what     string // for a failure message

	second   *crashPoint // of the writer that takes over
	survivor *Partition

	sent    int          // records are the numbers below this
	kept    []keptRecord // by offset
	trimmed uint64       // records below this offset may be gone
	saved   []byte       // the last checkpoint that a call guaranteed
	visible []*merkle.Checkpoint
	byHand  bool // lines were added without a writer
}

// keptRecord is a record that must survive. It is zero if the outcome is unknown.
type keptRecord struct {
	data  string
	acked bool // otherwise it must be adopted
}

// fork calls do with a copy of r, on a fake clock.
func (r *auditRun) fork(t *testing.T, what string, do func(*auditRun)) {
	synctest.Test(t, func(t *testing.T) {
		c := *r
		c.t, c.what, c.mem, c.kept, c.second = t, what, r.mem.Kill(), slices.Clone(r.kept), &crashPoint{}
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(c.what)
			}
		})
		if r.scenario.survivor != nil {
			var err error
			c.survivor, err = c.open(c.observe(c.second.hook), r.scenario.opts, r.scenario.survivorKey)
			require.NoError(t, err)
			defer c.survivor.Close()
		}
		do(&c)
	})
}

// observe returns a view of the disk that injects faults and collects every checkpoint
// that another process could have read.
func (r *auditRun) observe(hook func(vfstest.Op) error) *vfstest.Fault {
	var mu sync.Mutex
	return vfstest.NewFault(r.mem, func(op vfstest.Op) error {
		if err := hook(op); err != nil || filepath.Base(op.To) != filename.Checkpoint {
			return err
		}
		note, err := vfs.ReadFile(r.mem, op.Path, 1<<20)
		if err != nil {
			return err
		}
		c, err := merkle.ParseCheckpoint(note)
		mu.Lock()
		defer mu.Unlock()
		r.visible = append(r.visible, c)
		return err
	})
}

func (r *auditRun) open(fsys vfs.FS, opts Options, key bool) (*Partition, error) {
	opts.FS, opts.MaxRecordBytes = fsys, crashRecord
	if key {
		opts.SigningKey = r.keys[0]
	}
	p, err := Open(signedDir, &opts)
	if errors.Is(err, ErrWrongKey) {
		opts.SigningKey = r.keys[1]
		return Open(signedDir, &opts)
	}
	return p, err
}

func (r *auditRun) init(fsys vfs.FS) error {
	return private.Of(&Options{FS: fsys, SigningKey: r.keys[0], MaxRecordBytes: crashRecord}).InitAudit(r.t.Context(), signedDir, merkle.Member{})
}

// perform runs all steps, even after an error, and closes p.
func (r *auditRun) perform(p *Partition, steps []auditStep) (err error) {
	for _, step := range steps {
		err = errors.Join(err, step(r, p))
		synctest.Wait()
	}
	return errors.Join(err, r.signedBy(p, p.Close()))
}

func (r *auditRun) prepare(key bool, steps ...auditStep) {
	p, err := r.open(r.mem, Options{}, key)
	require.NoError(r.t, err)
	require.NoError(r.t, r.perform(p, steps))
}

// work runs the part of the scenario that meets the first fault.
func (r *auditRun) work(fsys vfs.FS) error {
	if r.scenario.work == nil {
		return r.signedBy(nil, r.init(fsys))
	}
	if r.scenario.full {
		fsys = vfstest.NewFault(fsys, fullForEdge())
	}
	p, err := r.open(fsys, r.scenario.opts, r.scenario.key)
	if err != nil {
		return err
	}
	return r.perform(p, r.scenario.work)
}

// takeOver continues in another process.
func (r *auditRun) takeOver() error {
	time.Sleep(time.Second) // an event that is signed again must differ from the first
	if r.survivor != nil {
		return r.perform(r.survivor, r.scenario.survivor)
	}
	fsys := r.observe(r.second.hook)
	if r.scenario.work == nil {
		return r.work(fsys)
	}
	p, err := r.open(fsys, Options{}, true)
	if err != nil {
		return err
	}
	return r.perform(p, nil)
}

// signedBy returns err, the result of a call that signs if p is nil or has a key. After
// a success, the checkpoint must cover all acknowledged records and must never be lost.
func (r *auditRun) signedBy(p *Partition, err error) error {
	if err == nil && (p == nil || p.audit.signing != nil) {
		c, err := merkle.ReadCheckpoint(r.mem, signedDir)
		require.NoError(r.t, err)
		require.GreaterOrEqual(r.t, int(c.Next()), len(r.kept), "the call succeeded without signing")
		r.saved = c.Note
	}
	return err
}

func (r *auditRun) send(n int) (records [][]byte) {
	for range n {
		records = append(records, []byte(strconv.Itoa(r.sent)))
		r.sent++
	}
	return records
}

func (r *auditRun) keep(first uint64, records [][]byte, acked bool) {
	if len(records) > 0 {
		require.GreaterOrEqual(r.t, int(first), len(r.kept), "an offset was used twice")
		r.kept = append(r.kept, make([]keptRecord, int(first)-len(r.kept))...)
	}
	for _, data := range records {
		r.kept = append(r.kept, keptRecord{string(data), acked})
	}
}

// addByHand durably appends n lines to the segment at base.
func (r *auditRun) addByHand(base uint64, n int) {
	f, err := r.mem.Open(segment.PairAt(signedDir, base).Records, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(r.t, err)
	records := r.send(n)
	r.byHand = true
	for _, data := range records {
		_, err = fmt.Fprintf(f, "%s\n", data)
		require.NoError(r.t, err)
	}
	require.NoError(r.t, errors.Join(f.Sync(), f.Close()))
	r.keep(uint64(len(r.kept)), records, false)
}

// requireOnly checks that err, if any, reports the injected fault and not tampering.
func (r *auditRun) requireOnly(injected, err error) {
	if err != nil {
		require.ErrorIs(r.t, err, injected)
		require.NotErrorIs(r.t, err, ErrAuditMismatch)
		require.NotErrorAs(r.t, err, new(*CorruptError))
	}
}

// check verifies, reopens and extends the log that a crash left.
func (r *auditRun) check(how string, after *vfstest.Mem) {
	t, what := r.t, r.what
	left := readDisk(t, after)
	for name := range left {
		if strings.Contains(name, ".tmp") {
			left[name] = "" // never read
		}
	}
	if r.seen.before(promise{atLeast: len(r.kept)}, fmt.Sprint(len(r.visible), string(r.saved)), left) {
		return
	}
	r.what += ", " + how
	keys := []*merkle.PublicKey{r.keys[0].Public(), r.keys[1].Public()}

	found, err := merkle.ReadCheckpoint(after, signedDir)
	if r.saved == nil && errors.Is(err, ErrNotAudit) {
		require.NoError(t, r.init(after))
		found, err = merkle.ReadCheckpoint(after, signedDir)
	}
	require.NoError(t, err)
	RequireUntampered(t, after, signedDir, r.saved, keys...)

	p, err := r.open(after, Options{}, true)
	require.NoError(t, err)
	defer p.Close()
	start, next := p.Bounds()
	require.LessOrEqual(t, start, r.trimmed)
	require.GreaterOrEqual(t, int(next), len(r.kept), "an acknowledged record is lost")
	_, err = p.Append([]byte(strconv.Itoa(r.sent)))
	require.NoError(t, err)
	var records []string
	for _, kept := range r.kept[:start] {
		records = append(records, kept.data)
	}
	records = append(records, read(t, p, start)...)
	require.NoError(t, p.Close())

	after = after.Crash(vfstest.CrashConfig{})
	RequireUntampered(t, after, signedDir, found.Note, keys...)
	final, err := merkle.ReadCheckpoint(after, signedDir)
	require.NoError(t, err)
	require.Equal(t, next+1, final.Next())
	events, err := merkle.ReadHistory(after, signedDir, final)
	require.NoError(t, err)
	for _, e := range events {
		require.False(t, e.Change == merkle.ChangeAfterClose && !r.byHand, "a crash left records after a clean close")
	}
	if r.scenario.authorized {
		a, err := merkle.AuthorityAt(store.Local(after, signedDir), final)
		require.NoError(t, err)
		require.LessOrEqual(t, start, a.MustKeep(final, time.Now()), "a signed trim is unauthorized")
	}
	report, unsigned := p.Recovery(), next-found.Next()
	require.Equal(t, unsigned, report.UnsignedTo-report.UnsignedFrom)
	require.Equal(t, unsigned, final.Adopted.Records-found.Adopted.Records)

	previous := -1
	var leaves []tlog.Hash
	for i, data := range records {
		offset, kept := uint64(i), keptRecord{}
		if i < len(r.kept) {
			kept = r.kept[i]
		}
		n, err := strconv.Atoi(data)
		if err != nil || n <= previous || kept.data != "" && kept.data != data {
			t.Fatalf("record %d is %q after %d; stored: %q", i, data, previous, kept.data)
		}
		listed := slices.ContainsFunc(events, func(e merkle.Event) bool {
			return (e.Kind == merkle.EventInit || e.Kind == merkle.EventAdopt) && e.From <= offset && offset < e.To
		})
		if offset < next && (!kept.acked || offset >= found.Next()) && !listed {
			t.Fatalf("record %d was signed without an adoption: %+v", i, events)
		}
		previous, leaves = n, append(leaves, tlog.RecordHash([]byte(data)))
	}
	for _, c := range r.visible {
		require.LessOrEqual(t, c.Next(), next, "a checkpoint covered records that were not durable")
		if c.Size > 0 {
			require.Equal(t, rootOf(leaves[c.First:c.Next()]), c.Root)
		}
	}
	// The proof of the oldest record needs the hashes of trimmed records.
	tree, err := merkle.OpenTree(after, signedDir, final)
	require.NoError(t, err)
	for _, offset := range []uint64{start, next} {
		leaf := int64(offset - final.First)
		proof, err := tlog.ProveRecord(final.Size, leaf, tree)
		require.NoError(t, err)
		require.NoError(t, tlog.CheckRecord(proof, final.Size, final.Root, leaf, leaves[offset]))
	}
	r.what = what
}

// rootOf computes a tree hash by the definition in RFC 6962.
func rootOf(leaves []tlog.Hash) tlog.Hash {
	if len(leaves) == 1 {
		return leaves[0]
	}
	left := 1 << (bits.Len(uint(len(leaves)-1)) - 1)
	return tlog.NodeHash(rootOf(leaves[:left]), rootOf(leaves[left:]))
}
