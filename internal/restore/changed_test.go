package restore_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

// A repair gives a block that has lost a record a new checksum, which also covers any changed record of that block.
func TestEvidenceRevealsChangedRecord(t *testing.T) {
	for name, lose := range map[string]func(w world){
		"hole after it":  func(w world) { w.overwrite(150, 7, nuls(30)) },
		"hole before it": func(w world) { w.overwrite(136, 7, nuls(30)) },
		"hole beside it": func(w world) { w.overwrite(141, 7, nuls(30)) },
		"lost end":       func(w world) { w.cut(file(100, "jsonl"), 90_001) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.overwrite(140, 50, "y")
			lose(w)
			require.Empty(t, w.repair(partition.RepairOptions{Execute: true}).Left)
			report := w.repair(restore)
			require.Empty(t, report.Left)
			for _, a := range report.Actions {
				require.NotEqual(t, partition.ActionUnconfirmed, a.Action)
			}
			w.requireLog(records(0, total))
			require.Empty(t, w.repair(restore).Actions)
		})
	}
}

func TestChangedRecordIsRestoredAfterItsGap(t *testing.T) {
	w := newWorld(t)
	w.overwrite(140, 50, "y")
	w.overwrite(150, 7, nuls(30))
	w.repair(partition.RepairOptions{Execute: true})
	evidence := w.read(file(100, "index.recount"))
	w.remove(100, "index.recount") // Without the evidence, a restore only fills the gap.
	require.Empty(t, w.repair(restore).Left)
	require.False(t, bytes.Contains(w.read(file(100, "jsonl")), record(140)))
	w.write(file(100, "index.recount"), evidence)
	require.Empty(t, w.repair(restore).Left)
	w.requireLog(records(0, total))
}

func TestChangedRecordHasLaterDuplicate(t *testing.T) {
	w := newWorld(t)
	all := [][]byte{[]byte(`100`), []byte(`200`), []byte(`100`), []byte(`300`), []byte(`400`)}
	w.fill("/small", 70, all)
	w.fill("/good", 70, all)
	w.write("/good/partition.json.id", w.read("/small/partition.json.id"))
	const name = "/small/00000000000000000000.jsonl"
	original := w.read(name)
	w.write(name, []byte("900\n200\n100\n\x00\x00\x00\n400\n"))
	for _, from := range []string{"", "/good"} {
		report, err := partition.Repair(t.Context(), "/small", options(w.fs), partition.RepairOptions{From: from, Execute: true})
		require.NoError(t, err)
		require.Empty(t, report.Left)
	}
	require.Equal(t, original, w.read(name))
}

func TestAcceptedEditBesideLossStays(t *testing.T) {
	accept := partition.RepairOptions{Execute: true, AcceptEdits: true}
	for name, damage := range map[string]func(w world){
		"with the loss": func(w world) {
			w.overwrite(140, 50, "y")
			w.overwrite(150, 7, nuls(30))
		},
		"after the loss": func(w world) {
			w.overwrite(150, 7, nuls(30))
			w.repair(partition.RepairOptions{Execute: true})
			w.overwrite(140, 50, "y")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			damage(w)
			require.Empty(t, w.repair(accept).Left)
			require.Empty(t, w.repair(restore).Left)
			want := records(0, total)
			want[140][50] = 'y'
			w.requireLog(want)
		})
	}
}
