package faulttest

import (
	"errors"
	"os"
	"strings"
	"testing"

	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// TestAuditFaults fails and kills the commands that change an audit log.
func TestAuditFaults(t *testing.T) {
	crashed := left("p", partition.SyncAlways, func(path string, a *account) error {
		return errors.Join(signed(path, a), tornBehind(path, a))
	})
	runMatrix(t, []job{
		&workload{name: "adopts and rolls", mode: "always", log: "p", prepare: crashed, batches: []int{1, 252, 2},
			flags: strings.Fields("--signing-key old.key --segment-records 260")},
		&workload{name: "shared", mode: "always", log: "p", prepare: leftRolled(signed), batches: []int{1, 2},
			flags: strings.Fields("--signing-key old.key --shared")},
		&command{"init", strings.Fields("audit init --signing-key old.key p"), 0, leftRolled(withKeys),
			func(a *account, _ []segment.Pair) bool { return a.audit.converted }},
		&command{"rotate", strings.Fields("audit rotate --signing-key old.key --new-key next.key p"), 0, leftRolled(signed),
			func(a *account, _ []segment.Pair) bool { return a.audit.rotated }},
	}, 1)
}

// TestCompressFaults fails and kills the commands that convert or drop the compressed
// segments of an audit log.
func TestCompressFaults(t *testing.T) {
	compressed := leftRolled(func(path string, a *account) error {
		_, err := partition.Compress(noContext, path, nil, partition.CompressOptions{})
		return errors.Join(err, signed(path, a))
	})
	plainFiles := func(want int) func(*account, []segment.Pair) bool {
		return func(_ *account, pairs []segment.Pair) bool {
			n := 0
			for _, pair := range pairs {
				if _, err := os.Stat(pair.Records); err == nil {
					n++
				}
			}
			return n == want
		}
	}
	runMatrix(t, []*command{
		{"compress", strings.Fields("compress p"), 0, leftRolled(signed), plainFiles(1)},
		{"undo", strings.Fields("compress --undo p"), 0, compressed, plainFiles(3)},
		{"trim", strings.Fields("trim --before 7 --fail-on-warning=false --execute p"), 3, compressed, droppedTwo},
	}, 1)
}
