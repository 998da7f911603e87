package faulttest

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestAppendOnlyAttribute runs the command on an audit log and a plain file whose records have the kernel's attribute.
func TestAppendOnlyAttribute(t *testing.T) {
	testplan.From(t, testplan.CI)
	needsRoot(t)
	chattr := testplan.Program(t, "chattr")
	dir := t.TempDir()
	t.Cleanup(func() {
		if !t.Skipped() {
			require.NoError(t, exec.Command(chattr, "-R", "-a", dir).Run())
		}
	})
	protect := func(name string) {
		if out, err := exec.Command(chattr, "+a", name).CombinedOutput(); err != nil {
			testplan.Missing(t, "the append-only attribute cannot be set: %s", out)
		}
	}
	const record = `{"n":0}` + "\n"
	works := func(args ...string) string {
		stdout, stderr, code := runJLQ(t, record, args...)
		require.Zero(t, code, "%v: %s", args, stderr)
		return stdout
	}
	stops := func(file string, args ...string) {
		_, stderr, code := runJLQ(t, record, args...)
		require.NotZero(t, code, args)
		require.Contains(t, stderr, "chattr -a "+file, args)
	}

	plain := filepath.Join(dir, "plain.jsonl")
	require.NoError(t, os.WriteFile(plain, []byte(record), 0o600))
	protect(plain)
	works("append", plain)
	require.Equal(t, record+record, works("cat", plain))

	log, key := filepath.Join(dir, "log"), filepath.Join(dir, "key")
	first, second := filepath.Join(log, "00000000000000000000.jsonl"), filepath.Join(log, "00000000000000000003.jsonl")
	works("audit", "keygen", "example.com/shop", key)
	works("append", "--signing-key", key, log)
	protect(first)

	// The kill leaves a whole record after the durable watermark.
	writer := exec.Command(jlq(t), "append", "--ack", "--signing-key", key, log)
	stdin, err := writer.StdinPipe()
	require.NoError(t, err)
	stdout, err := writer.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, writer.Start())
	_, err = stdin.Write([]byte(record))
	require.NoError(t, err)
	require.True(t, bufio.NewScanner(stdout).Scan())
	require.NoError(t, writer.Process.Kill())
	require.Error(t, writer.Wait())

	works("append", "--signing-key", key, log)
	works("roll", log)
	protect(second)
	works("append", "--signing-key", key, log)
	stops(first, "compress", log)
	stops(first, "trim", "--signing-key", key, "--before", "3", "--execute", log)
	stops(first, "erase", "--signing-key", key, "--execute", log, "1")
	works("verify", "--strict=false", "--public-key", key+".pub", log)
	require.Equal(t, "4\n", works("count", log))

	f, err := os.OpenFile(second, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = f.WriteString(`{"torn`)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	stops(second, "append", "--signing-key", key, log)
	stops(second, "repair", "--execute", log)
	require.NoError(t, exec.Command(chattr, "-a", second).Run())
	works("append", "--signing-key", key, log)

	// No other file may have the attribute, and the error says which one does.
	for _, name := range []string{"00000000000000000003.index", "partition.json"} {
		path := filepath.Join(log, name)
		works("append", "--signing-key", key, log)
		protect(path)
		require.NoError(t, appendTo(second, []byte(record)))
		stops(path, "append", "--signing-key", key, log)
		require.NoError(t, exec.Command(chattr, "-a", path).Run())
	}
}

// TestImmutableAttribute checks that a command which would remove or change an immutable segment stops before any change.
func TestImmutableAttribute(t *testing.T) {
	testplan.From(t, testplan.CI)
	needsRoot(t)
	chattr := testplan.Program(t, "chattr")
	log := filepath.Join(t.TempDir(), "log")
	_, stderr, code := runJLQ(t, accidentRecords(0, 30), "append", "--segment-records", "10", log)
	require.Zero(t, code, stderr)
	second := filepath.Join(log, "00000000000000000010.jsonl")
	if out, err := exec.Command(chattr, "+i", second).CombinedOutput(); err != nil {
		testplan.Missing(t, "the immutable attribute cannot be set: %s", out)
	}
	t.Cleanup(func() { require.NoError(t, exec.Command(chattr, "-i", second).Run()) })
	for _, args := range [][]string{
		{"delete", "--execute", log}, {"trim", "--keep-segments", "1", "--execute", log}, {"compress", log}, {"erase", "--execute", log, "12"},
	} {
		_, stderr, code := runJLQ(t, "", args...)
		require.NotZero(t, code, args)
		require.Contains(t, stderr, "'chattr -i "+second+"'", args)
		require.Equal(t, accidentRecords(0, 30), accident{T: t}.works("cat", log), args)
	}
}
