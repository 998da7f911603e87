package main

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// watched is a directory with a key, a signed topic "ledger" of two partitions, and a copy "older" that lacks its last
// records. The monitor has saved the checkpoints of both states.
type watched struct {
	*testing.T
	dir string
}

func newWatched(t *testing.T) watched {
	w := watched{t, t.TempDir()}
	w.must("", "audit keygen example.com/shop @key")
	w.must("", "audit keygen example.com/shop @other")
	w.must("", "topic create @ledger --partitions 2")
	w.must("", "audit init @ledger --signing-key @key")
	w.must("{\"n\":0}\n{\"n\":1}\n{\"n\":2}\n{\"n\":3}\n", "append @ledger/0 --signing-key @key --segment-records 3")
	w.must("", "audit monitor @ledger --public-key @key.pub --checkpoint @saved")
	require.NoError(t, os.CopyFS(w.path("older"), os.DirFS(w.path("ledger"))))
	w.must("{\"n\":4}\n", "append @ledger/0 --signing-key @key")
	w.must("", "audit monitor @ledger --public-key @key.pub --checkpoint @saved")
	return w
}

func (w watched) path(name string) string { return filepath.Join(w.dir, name) }

// jlq runs a command line, in which @ marks a name within the directory.
func (w watched) jlq(stdin, line string) (code int, stdout, stderr string) {
	args := strings.Fields(line)
	for i, arg := range args {
		if name, ok := strings.CutPrefix(arg, "@"); ok {
			args[i] = w.path(name)
		}
	}
	var out, messages bytes.Buffer
	code = run(args, strings.NewReader(stdin), &out, &messages)
	return code, out.String(), messages.String()
}

func (w watched) must(stdin, line string) {
	code, _, stderr := w.jlq(stdin, line)
	require.Zero(w, code, "%s: %s", line, stderr)
}

func (w watched) read(name string) string {
	text, err := os.ReadFile(w.path(name))
	require.NoError(w, err)
	return string(text)
}

func (w watched) write(name, text string) {
	require.NoError(w, os.WriteFile(w.path(name), []byte(text), 0o600))
}

func (w watched) edit(name, old, new string) {
	w.write(name, strings.Replace(w.read(name), old, new, 1))
}
func (w watched) remove(name string) { require.NoError(w, os.RemoveAll(w.path(name))) }

func (w watched) rollBack() {
	w.remove("ledger")
	require.NoError(w, os.Rename(w.path("older"), w.path("ledger")))
}

// problems runs a command with --json, and returns its findings other than notes, and their remedies.
func (w watched) problems(line string) (code int, problems []audit.Problem, remedies []string) {
	code, stdout, _ := w.jlq("", line+" --json")
	for text := range strings.Lines(stdout) {
		var found struct {
			audit.Problem
			Remedy string
		}
		require.NoError(w, json.Unmarshal([]byte(text), &found))
		if !found.Note {
			problems, remedies = append(problems, found.Problem), append(remedies, found.Remedy)
		}
	}
	return code, problems, remedies
}

func TestMonitorAgreesWithVerify(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const records = "ledger/0/00000000000000000000.jsonl"
	original := newWatched(t)
	for _, c := range []struct {
		name, kind, flags string // kind is empty for an error that prevents a verification
		tamper            func(watched)
	}{
		{"edit", audit.KindChanged, "", func(w watched) { w.edit(records, "1", "7") }},
		{"insertion", audit.KindChanged, "", func(w watched) { w.edit(records, "\n", "\n{}\n") }},
		{"deletion", audit.KindChanged, "", func(w watched) { w.edit(records, "{\"n\":1}\n", "") }},
		{"reordering", audit.KindChanged, "", func(w watched) { w.write(records, "{\"n\":1}\n{\"n\":0}\n{\"n\":2}\n") }},
		{"unsigned erasure", audit.KindChanged, "", func(w watched) { w.edit(records, `{"n":1}`, "       ") }},
		{"edit with its hashes", audit.KindUnverified, "", func(w watched) {
			w.edit(records, "1", "7")
			w.remove("ledger/0/00000000000000000000.hashes")
		}},
		{"truncation", audit.KindMissing, "", func(w watched) { w.edit("ledger/0/00000000000000000003.jsonl", "{\"n\":4}\n", "") }},
		{"lost segment", audit.KindMissing, "", func(w watched) { w.remove(records) }},
		{"adopted line", audit.KindAfterClose, "", func(w watched) {
			w.write("ledger/1/00000000000000000000.jsonl", "{}\n")
			w.must("", "append @ledger/1 --signing-key @key")
		}},
		{"unsigned trim", audit.KindTrimmed, "", func(w watched) { w.must("", "trim @ledger/0 --keep-records 1 --fail-on-warning=false --execute") }},
		{"signed trim of a copy", audit.KindMissing, "--retained-from 0", func(w watched) {
			w.must("", "trim @ledger/0 --keep-records 1 --execute --signing-key @key")
		}},
		{"lost checkpoint", audit.KindAuditFile, "", func(w watched) { w.remove("ledger/0/audit.checkpoint") }},
		{"edited history", audit.KindAuditFile, "", func(w watched) { w.edit("ledger/0/audit.history", "example", "exampel") }},
		{"unsigned log", audit.KindAuditFile, "", func(w watched) {
			w.remove("ledger")
			w.must("{}\n", "append @ledger")
		}},
		{"edited checkpoint", audit.KindSignature, "", func(w watched) { w.edit("ledger/0/audit.checkpoint", "\n5\n", "\n4\n") }},
		{"another key", audit.KindSignature, "", func(w watched) {
			w.must("", "audit rotate @ledger --signing-key @key --new-key @other")
			w.must("{}\n", "append @ledger/0 --signing-key @other") // Both keys have signed the handover itself.
		}},
		{"edited old saved checkpoint", audit.KindSignature, "", func(w watched) { w.edit("saved", "\n4\n", "\n3\n") }},
		{"another log", audit.KindOrigin, "", func(w watched) {
			w.remove("ledger")
			w.must("{}\n", "append @ledger --signing-key @key")
		}},
		{"rollback", audit.KindRollback, "", watched.rollBack},
		{"fork", audit.KindFork, "", func(w watched) {
			w.rollBack()
			w.must("{\"n\":9}\n", "append @ledger/0 --signing-key @key")
		}},
		{"lost partition", audit.KindMember, "", func(w watched) { w.remove("ledger/1") }},
		{"hidden partition", audit.KindHidden, "", func(w watched) { w.must("", "topic hide @ledger 1 --from consumers") }},
		{"deleted partition", audit.KindDeleted, "", func(w watched) { w.must("", "topic delete @ledger 1 --force --execute") }},
		{"lost log", "", "", func(w watched) { w.remove("ledger") }},
		{"torn saved checkpoint", "", "", func(w watched) { w.write("saved", w.read("saved")+"example.com/shop/x\n5\n") }},
		{"emptied saved file", "", "", func(w watched) { w.write("saved", "") }},
		{"lost saved file", "", "", func(w watched) { w.remove("saved") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := watched{t, t.TempDir()}
			require.NoError(t, os.CopyFS(w.dir, os.DirFS(original.dir)))
			c.tamper(w)
			files := func() string {
				saved, err := os.ReadFile(w.path("saved"))
				if err != nil {
					return err.Error()
				}
				return string(saved) + w.read("saved.seen")
			}
			before := files()
			args := " @ledger --public-key @key.pub --checkpoint @saved " + c.flags
			wantCode, want, _ := w.problems("verify" + args)
			require.NotZero(t, wantCode)
			require.Equal(t, c.kind != "", slices.ContainsFunc(want, func(p audit.Problem) bool { return p.Kind == c.kind }), want)

			code, got, remedies := w.problems("audit monitor" + args)
			require.Equal(t, wantCode, code)
			require.Equal(t, want, got)
			require.NotContains(t, remedies, "")

			code, text, _ := w.jlq("", "audit monitor"+args)
			require.Equal(t, wantCode, code)
			for i, p := range want {
				require.Contains(t, text, p.Reason)
				require.Equal(t, 1, strings.Count(text, "remedy: "+remedies[i]+"\n"))
			}
			require.Equal(t, before, files())
		})
	}
}

// monitorInBubble runs the monitor on a log with the clock of synctest, by which it also measures the wait.
func (w watched) monitorInBubble(log string) (code int, stdout string, waited time.Duration) {
	var out bytes.Buffer
	synctest.Test(w.T, func(t *testing.T) {
		m := monitorCommand{verifyCommand{app: newApp(nil, &out, io.Discard), publicKeys: []string{w.path("key.pub")}, checkpoints: []string{w.path("saved")}}}
		began := time.Now()
		if err := m.check(t.Context(), store.Resolve(nil, w.path(log))); err != nil {
			code = exitCode(err)
		}
		waited = time.Since(began)
	})
	return code, out.String(), waited
}

func TestMonitorAdvisesFinishingAnErasure(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const erase = "erase @ledger/0 1 --signing-key @key --execute"
	for _, c := range []struct{ line, finish string }{ // line is what a crash has left of the record.
		{`{"n":1}`, "repair --execute @ledger/0"},
		{`   ":1}`, erase},
	} {
		w := newWatched(t)
		w.must("", erase)
		w.edit("ledger/0/00000000000000000000.jsonl", "       ", c.line)
		pending := erasure.NewList(erasure.Entry{Time: time.Now(), Records: []erasure.Range{{From: 1, To: 2}}, Pending: true})
		require.NoError(t, pending.Save(store.Resolve(nil, w.path("ledger/0")), 0))

		code, out, _ := w.monitorInBubble("ledger")
		require.Equal(t, exitInvalid, code)
		require.Contains(t, out, "is unfinished")
		require.Equal(t, 1, strings.Count(out, "remedy: "), out)
		require.Contains(t, out, "remedy: finish the erasure")
		w.must("", c.finish)
		w.must("", "audit monitor @ledger --public-key @key.pub --checkpoint @saved")
	}
}

func TestMonitorAdvisesFinishingAnErasureThatHasNotBegun(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const erase = "erase @ledger/0 1 --signing-key @key --execute"
	w := newWatched(t)
	w.must("", erase)
	w.edit("ledger/0/00000000000000000000.jsonl", "       ", `{"n":1}`)
	w.write("ledger/0/00000000000000000000.crc", w.read("older/0/00000000000000000000.crc"))
	w.remove("ledger/0/partition.json.erasures")

	code, out, _ := w.monitorInBubble("ledger")
	require.Zero(t, code, out)
	require.Regexp(t, "still holds 1 record .*; to finish the erasure, repeat the 'jlq erase' command", out)
	w.must("", erase)
	require.NotContains(t, w.read("ledger/0/00000000000000000000.jsonl"), `{"n":1}`)
}

// The monitor waits for a checkpoint only where a mirror may be about to store it, and the wait changes no verdict.
func TestMonitorWaitsForAMirror(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	original := newWatched(t)
	original.must("", "topic add-partition @ledger --signing-key @key")
	original.must("{}\n", "append @ledger/2 --signing-key @key")
	earlier := original.read("ledger/0/audit.checkpoint")
	original.must("{}\n", "append @ledger/0 --signing-key @key")
	original.must("", "mirror @ledger @copy")
	unpublished := func(w watched, log string) {
		w.write(log+"/0/audit.checkpoint", earlier)
	}
	unsign := func(w watched, dir string) {
		w.remove(dir + "/audit.checkpoint")
		w.edit(dir+"/partition.json", `,"audit":true`, "")
	}
	for _, c := range []struct {
		name, want string
		waits      bool
		change     func(w watched, log string)
	}{
		{"unpublished record", "added after a clean close, and not signed", true, unpublished},
		{"new partition", "has no checkpoint", true, func(w watched, log string) { unsign(w, log+"/2") }},
		{"lost checkpoint", "has no checkpoint", false, func(w watched, log string) { unsign(w, log+"/1") }},
		{"edit beside an unpublished record", "record 1 is the first that differs", false, func(w watched, log string) {
			unpublished(w, log)
			w.edit(log+"/0/00000000000000000000.jsonl", "1", "7")
		}},
	} {
		for _, log := range []string{"copy", "ledger"} {
			t.Run(c.name+" in "+log, func(t *testing.T) {
				w := watched{t, t.TempDir()}
				require.NoError(t, os.CopyFS(w.dir, os.DirFS(original.dir)))
				c.change(w, log)
				code, out, waited := w.monitorInBubble(log)
				require.Equal(t, exitInvalid, code)
				require.Contains(t, out, c.want)
				require.NotContains(t, out, "erasure")
				require.Equal(t, c.waits && log == "copy", waited >= 10*time.Second, waited)
				require.Equal(t, original.read("saved"), w.read("saved"))
			})
		}
	}
}
