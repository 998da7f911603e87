//go:build unix

package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/macshell"
)

// shellIn returns a command that runs a script in dir, with path as its PATH. In the script,
// "r A B" prints the records A and B.
func shellIn(t *testing.T, dir, path, script string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "sh", "-ec", `r() { printf '{"n":"%s"}\n' "$@"; }; `+script)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "PATH="+path)
	return cmd
}

func TestFollowRecursively(t *testing.T) {
	const cri = "printf '2026-01-01T00:00:00Z stdout F '"
	path := macshell.Path(t)
	var many []string
	for i := range 150 {
		many = append(many, fmt.Sprint(i))
	}
	each := "for i in " + strings.Join(many, " ")
	// Each step is a script and the records that it adds. The first precedes the command.
	for name, steps := range map[string][][2]string{
		"new logs":      {{":", ""}, {"r a b >a.jsonl", "a b"}, {"mkdir -p x/y; r c >x/y/a.jsonl; (echo; r d) >>a.jsonl", "c d"}, {"r e | gzip >e.jsonl.gz", "e"}},
		"moved in":      {{"r a >a.log", "a"}, {"mkdir .x; r b | gzip >.x/b.log.2.gz; r c >.x/b.log.1; r d >.x/b.log; mv .x x", "b c d"}},
		"rotation":      {{"r a >a.log.1; r b >a.log; jlq index a.log", "a b"}, {"r c >>a.log; mv a.log.1 a.log.2; mv a.log a.log.1; r d >a.log", "c d"}, {"gzip a.log.2; r e >>a.log", "e"}},
		"slow rotation": {{"r a >a.log", "a"}, {"r b >>a.log; mv a.log a.log.1", "b"}, {"r c >a.log", "c"}},
		"infix":         {{"r a >a.log", "a"}, {"mv a.log a.1.log; r b >a.log", "b"}},
		"copied":        {{"r a >a.log", "a"}, {"r b >>a.log; cp a.log a.log.1; r c >a.log", "b c"}},
		"empty current": {{`printf '{"n":"a"}' >a.log.1; : >a.log`, "a"}, {"r b >>a.log", "b"}},
		"dated":         {{"r a >a-2026-01-01.log", "a"}, {"r b >a-2026-01-02.log; r c >>a-2026-01-01.log", "b c"}, {"gzip a-2026-01-01.log", ""}},
		"renamed":       {{"r a >a.jsonl", "a"}, {"mv a.jsonl b.jsonl; r b >>b.jsonl; r listed >y.jsonl", "b listed"}, {"r c >a.jsonl; r d >>b.jsonl", "c d"}},
		"olddir":        {{"mkdir old; r a >a.log", "a"}, {"mv a.log old/a.log.1; r b >a.log", "b"}},
		"copied away":   {{"mkdir old; r a >a.log", "a"}, {"cp a.log old/a.log.1; r b >a.log", "b"}},
		"archived":      {{"mkdir old; r a >a.log", "a"}, {"mv a.log old/a-1.log; gzip old/a-1.log; r b >a.log", "b"}},
		"truncated":     {{"r a b >a.log", "a b"}, {"r c >a.log", "c"}},
		"deleted":       {{"mkdir x; r a >x/a.log", "a"}, {"r b >>x/a.log", "b"}, {"rm -r x; r c >c.log", "c"}, {"mkdir x; r d >x/a.log", "d"}},
		"unfinished":    {{`r a >a.log; printf '{"n":' | tee b.log >>a.log`, "a"}, {`echo '"b"}' >>a.log; echo '"c"}' >>b.log`, "b c"}},
		"decoded":       {{"(" + cri + "; r a) >0.log", "a"}, {"(" + cri + "; r b) >>0.log", "b"}},
		"partitions":    {{"r a | jlq append p", "a"}, {"r b | jlq append p; r c | jlq append q", "b c"}, {"mv p .p; rm -r .p; r d | jlq append q", "d"}},
		"topics":        {{"jlq topic create t --partitions 2; r a | jlq append t", "a"}, {"r b c | jlq append t; jlq topic create u --partitions 1; r d | jlq append u", "b c d"}},
		"many":          {{each + "; do r $i >f$i.jsonl; done", strings.Join(many, " ")}, {each + "; do r $i >>f$i.jsonl; done", strings.Join(many, " ")}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			tail := shellIn(t, dir, path, `ulimit -n 64; exec jlq tail -f --recursive -n 1000 --where 'exists(.n)' -F '%{n}\n' .`)
			var stderr bytes.Buffer
			tail.Stderr = &stderr
			stdout, err := tail.StdoutPipe()
			require.NoError(t, err)
			lines := bufio.NewScanner(stdout)
			// The last name is visited last, so a repeated record would precede this one.
			for i, step := range append(steps, [2]string{"r end >z.jsonl", "end"}) {
				out, err := shellIn(t, dir, path, step[0]).CombinedOutput()
				require.NoError(t, err, "%s", out)
				if i == 0 {
					require.NoError(t, tail.Start())
					t.Cleanup(func() { t.Log(tail.Wait(), stderr.String()) }) // the test's context has ended it
				}
				var got []string
				want := strings.Fields(step[1])
				for len(got) < len(want) && lines.Scan() {
					got = append(got, lines.Text())
				}
				require.ElementsMatch(t, want, got, step[0])
			}
		})
	}
}
