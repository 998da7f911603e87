package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

func TestTrimOnCluster(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	runSteps(t, natstest.Start(t, 1).Address(), `
		2 trim --keep-records 1 --execute $C/log => no such log
		2 config --compress $C/log => compress: supported only for local files
		0 config --keep-records 60 $C/log => created an empty partition
		1 trim $C/log => there are no records
		0 append $C/log => retention dropped 40 records
		0 consume -g billing -n 5 $C/log => 54
		0 trim --keep-records 10 $C/log => would drop 5 records
		0 trim --keep-records 10 --execute --json $C/log => "new_start":45
		1 trim --keep-records 10 --execute $C/log => group billing still needs offset 45
		1 trim --before 101 --execute $C/log => $C/log: offset 101 does not exist yet
		2 trim --keep-segments 1 $C/log => keep-segments: supported only for local files
		0 trim --keep-bytes 30B --force --execute $C/log => group billing lost 45 records
		0 append --keep-records 1 --max-held-bytes 30B $C/log => dropped 100 records that a group had not consumed
		2 roll $C/log => only on local files
		0 topic create -p 2 $C/shop => created
		0 append $C/shop => 100 records stored
		0 config --keep-records 10 $C/shop => the next writer can drop 80 records
		0 trim --before shop-1@45 --execute $C/shop => shop/1: dropped 45 records
		0 trim --execute $C/shop => shop/0: dropped 40 records
		0 count $C/shop => 15
		0 audit keygen example.com/shop $D/key => created the secret key
		0 config --keep-records 60 --signing-key $D/key $D/ledger => signed policy
		0 append --signing-key $D/key $D/ledger => 100 records stored
		0 mirror $D/ledger $C/ledger => 100 records copied
		0 config --keep-records 10 $C/ledger => the next writer can drop 40 records
		0 trim --execute $C/ledger => the log now starts at offset 40
		0 mirror $C/ledger $D/restored => 60 records copied
		0 verify --strict --public-key $D/key.pub $D/restored => trimmed: records 0 to 39
		4 trim --keep-records 10 --execute $C/ledger => nothing was changed
		0 trim --keep-records 10 --fail-on-warning=false --execute $C/ledger => fails 'jlq verify'
		0 append --signing-key $D/key $D/unsigned => 100 records stored
		0 mirror $D/unsigned $C/unsigned => 100 records copied
		0 config --keep-records 10 $C/unsigned => the next writer can drop 90 records
		0 trim --execute $C/unsigned => the log now starts at offset 90
		0 config --keep-records 500 $D/source => created an empty partition
		0 append $D/source => 100 records stored
		0 mirror --groups $D/source $C/backup => 100 records copied
		0 config $C/backup => (not applied by mirror)
		0 config --keep-records 10 $C/backup => run 'jlq trim
	`)
}

// runSteps runs jlq for each line of steps. A line has the exit code, the arguments and, after =>, a part of the output.
// $C stands for root, and $D for a new directory. Each append stores 100 records of three bytes.
func runSteps(t *testing.T, root, steps string) {
	dir := t.TempDir()
	for line := range strings.Lines(strings.TrimSpace(steps)) {
		command, want, _ := strings.Cut(strings.ReplaceAll(strings.TrimSpace(line), "$C", root), " => ")
		words := strings.Fields(command)
		for i := range words {
			words[i] = strings.Replace(words[i], "$D", dir, 1)
		}
		cmd := exec.Command("jlq", words[1:]...)
		var input strings.Builder
		for n := range 100 {
			fmt.Fprintf(&input, "%d\n", 10+n%90)
		}
		cmd.Stdin = strings.NewReader(input.String())
		output, err := cmd.CombinedOutput()
		require.NotNil(t, cmd.ProcessState, err)
		require.Equal(t, words[0], fmt.Sprint(cmd.ProcessState.ExitCode()), "%s: %s", command, output)
		require.Contains(t, string(output), want, command)
	}
}

// The command that deletes the dead letters of trimmed records must spare the pending ones of other records.
func TestTrimOnClusterNamesDeadLetters(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.NeedUnix(t, "--exec needs a POSIX shell")
	t.Parallel()
	runSteps(t, natstest.Start(t, 1).Address(), `
		0 append $C/log
		4 consume -g a -n 3 --max-attempts 1 --exec false $C/log
		0 dead redrive -g a $C/log 0
		4 consume -g a -n 2 --max-attempts 1 --exec false $C/log
		0 trim --before 1 --execute $C/log => to delete those, stop the group's consumers and run: jlq trim --before 1 --execute $C/log/dead/a/0
		1 trim --before 1 --execute $C/log => that command leaves the copies that follow the pending dead letter 0@1/1; redrive or skip it
		0 trim --before 1 --execute $C/log/dead/a/0
		0 dead skip -g a $C/log 0@1/1
		1 trim --before 1 --execute $C/log => the pending dead letter 0@2/2
		0 dead skip -g a $C/log 2
		1 trim --before 1 --execute $C/log => those and 2 other dead letters, stop the group's consumers and run: jlq trim --before 4 --execute $C/log/dead/a/0
		0 trim --before 4 --execute $C/log/dead/a/0
		0 dead list --json $C/log => "offset":3,
		0 topic create -p 2 $C/topic
		0 append $C/topic
		4 consume -g a -n 3 --max-attempts 1 --exec false $C/topic/0
		0 dead redrive -g a $C/topic topic-0@0
		4 consume -g a -n 2 --max-attempts 1 --exec false $C/topic/0
		0 trim --before topic-0@1 --execute $C/topic => the pending dead letter topic-0@1/1
		0 dead skip -g a $C/topic topic-0@1 topic-0@2
		4 consume -g a -n 3 --max-attempts 1 --exec false $C/topic/1
		1 trim --before topic-0@1 --execute $C/topic => those and 2 other dead letters`)
}
