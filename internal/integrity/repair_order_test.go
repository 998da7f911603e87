package integrity

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// steps lists the changes to the segment's files, without repetitions.
func steps(ops []vfstest.Op) (out []string) {
	names := map[string]string{firstPair.Records: "records", firstPair.Index: "index", firstPair.QuarantinePath(24): "copy"}
	for _, op := range ops {
		if name := names[cmp.Or(op.To, op.Path)]; name != "" && op.Kind.Changes() && op.Kind != vfstest.OpOpen {
			out = append(out, fmt.Sprintf("%v %s", op.Kind, name))
		}
	}
	return slices.Compact(out)
}

// TestRepairOrder: damaged bytes are saved when they are overwritten, records
// are on the disk when the index describes them, and what nobody has promised
// is written a second time.
func TestRepairOrder(t *testing.T) {
	mem := vfstest.NewMem()
	state{recs: three + "\x00\x00\x00\x00\x00\x00\x00\n" + three, idx: []uint64{0, 8, 16, 24, 32, 40, 48}}.put(t, mem)
	fault := vfstest.NewFault(mem, nil)
	p, err := setting{synced: 8}.plan(fault)
	require.NoError(t, err)
	require.Empty(t, steps(fault.Ops()))
	require.NoError(t, p.apply())
	require.Equal(t, []string{
		"writeat copy", "truncate copy", "sync copy",
		"writeat records", "sync records",
		"writeat records", "sync records",
		"rename index",
		"sync records", // before their checksums
	}, steps(fault.Ops()))
	var again int64
	for _, op := range fault.Ops() {
		if op.Kind == vfstest.OpWriteAt && op.Path == firstPair.Records && op.Off == 8 {
			again += int64(op.Size)
		}
	}
	require.Equal(t, int64(48), again)
}
