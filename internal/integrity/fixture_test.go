package integrity

import (
	"context"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

const (
	three       = `{"n":0}` + "\n" + `{"n":1}` + "\n" + `{"n":2}` + "\n" // lines of 8 bytes
	repairLimit = 64
)

var firstPair = segment.PairAt("p", 0)

// state is the content of the segment firstPair.
type state struct {
	recs string
	idx  []uint64 // nil for no file
	tail string   // bytes after the complete entries
}

func (s state) put(t require.TestingT, fsys vfs.FS) {
	require.NoError(t, fsys.Mkdir("p", 0o700))
	require.NoError(t, vfs.ReplaceFile(fsys, firstPair.Records, []byte(s.recs), 0o600))
	if s.idx != nil {
		require.NoError(t, vfs.ReplaceFile(fsys, firstPair.Index, append(entriesOf(s.idx...), s.tail...), 0o600))
	}
}

func entriesOf(values ...uint64) (idx []byte) {
	for _, v := range values {
		idx = index.AppendEntry(idx, int64(v))
	}
	return idx
}

func read(t require.TestingT, fsys vfs.FS, name string) string {
	data, err := vfs.ReadFile(fsys, name, 1<<30)
	require.NoError(t, err)
	return string(data)
}

func newLog(fsys vfs.FS, path string, plain bool, limit int) *Log {
	return &Log{Set: segment.LocalLog{Path: path, Plain: plain}.Segments(fsys), MaxLine: limit, Strict: true, Perm: 0o600, Warn: func(string) {}}
}

// setting is the context in which firstPair is repaired.
type setting struct {
	next         uint64
	synced       int64
	frame, plain bool
	acceptEdits  bool
}

// runnablePlan is a plan together with its repairer.
type runnablePlan struct {
	*plan
	r *repairer
}

func (p runnablePlan) apply() error { return p.r.apply(p.plan) }

func (s setting) plan(fsys vfs.FS) (runnablePlan, error) {
	r := &repairer{layout: &layout{Log: newLog(fsys, "p", s.plain, repairLimit)}, ctx: context.Background()}
	r.opts.AcceptEdits = s.acceptEdits
	if !s.plain {
		r.meta = &segment.Meta{Sync: "os", Validate: "strict", Synced: segment.Boundary{Position: s.synced}}
	}
	if s.frame {
		r.meta.Validate = "frame"
	}
	p, err := r.planSegment(firstPair, s.next)
	return runnablePlan{p, r}, err
}
