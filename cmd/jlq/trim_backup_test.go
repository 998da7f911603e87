package main

import (
	"testing"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

func TestRetentionOfCopies(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	cluster := natstest.Start(t, 1).Address()
	for name, steps := range map[string]string{
		"copied limits": `
			0 append --segment-records 10 $D/s
			0 config --segment-records 10 --keep-records 10 $D/s
			0 mirror $D/s $C/a
			2 trim --execute $C/a => keep-records may come from its source
			0 config --max-age 365d $C/a
			1 trim --execute $C/a => nothing to drop
			0 mirror $D/s $C/a
			1 trim --execute $C/a => nothing to drop
			0 mirror $D/s $C/confirmed
			0 config --keep-records 10 $C/confirmed
			0 trim --execute $C/confirmed => starts at offset 90
			0 append --keep-records 0 --max-age 0 $C/a
			0 trim --execute $C/a => starts at offset 190`,
		"copied groups": `
			0 config --segment-records 10 $D/s
			0 append $D/s
			0 group reset --create $D/s w 0
			0 mirror $D/s $C/b
			1 trim --keep-records 90 --execute $C/b => held by w
			0 mirror $D/s $C/b
			0 mirror $C/b $C/b-restored
			0 mirror $C/b $C/b-restored
			0 config --keep-records 10 $C/b-restored
			1 trim --execute $C/b-restored => held by w
			0 trim --keep-records 90 --execute $C/b => starts at offset 10
			0 mirror --groups $D/s $C/b
			1 trim --keep-records 80 --execute $C/b => held by w
			0 mirror $D/s $C/b
			0 trim --keep-records 80 $C/b => would drop
			0 group reset $C/b w 10
			1 trim --keep-records 70 --execute $C/b => held by w
			0 mirror $D/s $C/promoted
			0 mirror $D/s $C/promoted
			0 append $C/promoted
			1 trim --keep-records 10 --execute $C/promoted => held by w`,
		"own limits": `
			0 config --segment-records 10 --max-age 30d $D/s
			0 append $D/s
			0 mirror $D/s $C/c
			0 config --keep-records 100 $C/c
			0 mirror $C/c $D/r => --keep-records 100 is not copied
			0 mirror --check $C/c $D/r
			0 config $D/r => 30d
			0 append $D/r
			0 count $D/r => 200
			0 mirror $D/r $C/c
			0 config --json $C/c => "keep_records":100
			0 mirror --groups $C/c $D/all => --keep-records 100
			0 append $C/c
			0 mirror $C/c $D/later
			0 config --json $D/later => "keep_records":100`,
	} {
		t.Run(name+"/local", func(t *testing.T) { runSteps(t, t.TempDir(), steps) })
		t.Run(name+"/cluster", func(t *testing.T) { runSteps(t, cluster, steps) })
	}
}
