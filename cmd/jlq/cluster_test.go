package main

import (
	"bytes"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

// TestClusterLikeLocal runs each command line on local logs and on a cluster, and requires
// the same stdout and exit code.
func TestClusterLikeLocal(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	testplan.NeedUnix(t, "--exec needs a POSIX shell")
	t.Parallel()
	roots := []string{t.TempDir(), natstest.Start(t, 3).Address()}
	var input strings.Builder
	for n := range 1500 {
		fmt.Fprintf(&input, `{"time":"2026-03-01T00:%02d:%02dZ","level":%q,"customer":%d,"n":%d}`+"\n", n/60, n%60, []string{"info", "warn", "error"}[n%3], n%7, n)
	}
	// These values depend on the time of the run.
	varying := regexp.MustCompile(`"age_seconds":[^,}]+|"time":"[^"]+","group"|"log_id":"[0-9a-f]{16}"`)

	// A line has the exit code, the arguments and, after <, the input. $LOG and $TOPIC are
	// paths or URLs.
	for line := range strings.Lines(`
		2 cat $LOG
		0 append --ack $LOG < RECORDS
		0 append --ack --expect-offset 1500 $LOG < {"time":"2026-03-01T01:00:00Z","n":1500}
		1 append --ack --expect-offset 1500 $LOG < {"n":-1}
		4 append --ack $LOG < {"time":"2026-03-01T01:00:01Z","n":1501}\n{\n{"n":-1}
		0 get $LOG 0 1000 -1
		0 get -C 1 --offsets $LOG 999
		1 get $LOG 1502
		0 cat $LOG
		0 cat --offsets -o 995:1005 $LOG
		0 cat --since 2026-03-01T00:10:00Z --until 2026-03-01T00:10:05Z -F csv $LOG
		0 cat --reverse -n 3 --jq .n $LOG
		0 head -n 3 $LOG
		0 tail -n 3 --offsets $LOG
		0 filter $LOG .level=="error"&&.n>1480
		1 filter $LOG .n<0
		0 grep -C 1 "n":77} $LOG
		0 grep -c warn $LOG
		1 grep absent $LOG
		0 count $LOG
		0 count --by level --json $LOG
		0 seek $LOG @2026-03-01T00:21:59Z
		0 consume -g billing -n 5 --offsets $LOG
		0 consume -g billing -n 5 --offsets $LOG
		0 consume -g billing -n 5 --offsets -f $LOG
		0 group show --json $LOG
		0 group reset --json $LOG billing -3
		0 consume -g billing $LOG
		0 consume -g billing $LOG
		1 group reset $LOG billing 9999
		1 group reset $LOG absent start
		4 consume -g mailer -o -2 --max-attempts 1 --exec false $LOG
		0 dead list --json $LOG
		0 dead redrive -g mailer --all $LOG
		0 consume -g mailer --offsets $LOG
		0 dead list --json $LOG
		0 group delete $LOG mailer
		0 group list --json $LOG

		0 topic create -p 3 $TOPIC
		2 topic create -p 3 $TOPIC
		2 topic create $LOG
		0 append --ack --key customer $TOPIC < RECORDS
		0 cat --ids $TOPIC
		0 tail -n 3 --ids $TOPIC
		0 count $TOPIC
		0 count $TOPIC/1
		2 count $TOPIC/3
		0 get $TOPIC shop-1@5
		2 get $TOPIC 5
		0 filter --ids $TOPIC .n>1495
		0 seek $TOPIC @2026-03-01T00:21:59Z
		0 consume -g billing -n 4 --ids $TOPIC/1
		0 group commit --json $TOPIC billing shop-2@9
		0 group show --json $TOPIC billing
		4 consume -g mailer -o :1 --max-attempts 1 --exec false $TOPIC/1
		4 consume -g mailer -o :1 --max-attempts 1 --exec false $TOPIC/2
		2 dead skip -g mailer $TOPIC 0
		0 dead skip -g mailer $TOPIC shop-2@0/0
		0 topic hide $TOPIC 1
		0 group show --json $TOPIC billing
		0 group commit --json $TOPIC/1 billing end
		0 group commit --json $TOPIC/1 mailer end
	`) {
		command, stdin, _ := strings.Cut(strings.TrimSpace(line), " < ")
		if command == "" {
			continue
		}
		stdin = strings.NewReplacer("RECORDS", input.String(), `\n`, "\n").Replace(stdin)
		words := strings.Fields(command)
		var outputs []string
		for _, root := range roots {
			paths := strings.NewReplacer("$LOG", root+"/orders", "$TOPIC", root+"/shop")
			cmd := exec.Command("jlq", "--cluster-timeout=2m", "--lease=2m")
			for _, word := range words[1:] {
				cmd.Args = append(cmd.Args, paths.Replace(word))
			}
			var stdout, stderr bytes.Buffer
			cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
			err := cmd.Run()
			require.NotNil(t, cmd.ProcessState, err)
			require.Equal(t, words[0], fmt.Sprint(cmd.ProcessState.ExitCode()), "%s: %s", cmd, &stderr)
			outputs = append(outputs, varying.ReplaceAllString(strings.ReplaceAll(stdout.String(), root, "ROOT"), "…"))
		}
		require.Equal(t, outputs[0], outputs[1], command)
	}
}
