package doctest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestFormatNamesEveryJSONKey(t *testing.T) {
	page := read(t, "docs/reference/format.md")
	for _, stored := range []any{
		segment.Meta{}, segment.Boundary{}, segment.Span{}, topic.Meta{}, topic.Hidden{},
		offsets.File{}, offsets.Entry{}, offsets.Progress{}, group.Letter{}, group.MemberInfo{}, merkle.Event{},
	} {
		for field := range reflect.TypeOf(stored).Fields() {
			key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			require.True(t, strings.Contains(page, "`"+key+"`"), "describe the key %q of %T in docs/reference/format.md", key, stored)
		}
	}
}

func TestPythonReader(t *testing.T) {
	testplan.From(t, testplan.CI)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	all := blocks(read(t, "docs/reference/format.md"))
	i := slices.IndexFunc(all, func(b block) bool { return b.language == "python" })
	require.NotEqual(t, -1, i)
	script := all[i].text

	for _, golden := range []string{"testdata/v1/partition", "testdata/v1/weak", "testdata/checksums-v1"} {
		t.Run(golden, func(t *testing.T) {
			lines := slices.Collect(strings.Lines(read(t, golden+"/00000000000000000000.jsonl")))
			require.Equal(t, numbered(lines, 0), run(t, root, "python3", "-c", script, golden))
		})
	}

	// The log has segments at 10, 20, 30 and 40. The one at 0 is trimmed.
	lines := slices.Collect(strings.Lines(read(t, "testdata/sample/shop.jsonl")))[:45]
	log := t.TempDir()
	p, err := partition.Open(log, &partition.Options{Sync: partition.SyncOS, SegmentRecords: 10})
	require.NoError(t, err)
	for _, line := range lines {
		_, err := p.Append([]byte(strings.TrimSuffix(line, "\n")))
		require.NoError(t, err)
	}
	require.NoError(t, p.Trim(10))
	require.NoError(t, p.Close())

	for _, tt := range []struct {
		name    string
		base    int
		ext     string
		edit    func(string) string // nil removes the file
		wantErr string
	}{
		{"intact", 40, ".jsonl", func(s string) string { return s }, ""},
		{"unpublished lines", 40, ".jsonl", func(s string) string { return s + "{}\n{" }, ""},
		{"zeros after the index", 40, ".index", func(s string) string { return s + strings.Repeat("\x00", 19) }, ""},
		{"partial entry", 40, ".index", func(s string) string { return s + "\x01" }, ""},
		{"first segment missing", 10, ".jsonl", nil, "offset 10 is missing"},
		{"middle segment missing", 20, ".jsonl", nil, "offset 20 is missing"},
		{"last segment missing", 40, ".jsonl", nil, "offset 40 is missing"},
		{"truncated index", 40, ".index", func(s string) string { return s[:24] }, "offset 42 is missing"},
		{"edited", 30, ".jsonl", func(s string) string { return s[1:] }, "index mismatch at offset 30"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(log)))
			file := filepath.Join(dir, fmt.Sprintf("%020d%s", tt.base, tt.ext))
			data, err := os.ReadFile(file)
			require.NoError(t, err)
			require.NoError(t, os.Remove(file))
			if tt.edit != nil {
				require.NoError(t, os.WriteFile(file, []byte(tt.edit(string(data))), 0o600))
			}
			out, err := exec.Command("python3", "-c", script, dir).CombinedOutput()
			if tt.wantErr != "" {
				require.Error(t, err)
				require.Contains(t, string(out), tt.wantErr)
				return
			}
			require.NoError(t, err, "%s", out)
			require.Equal(t, numbered(lines, 10), string(out))
		})
	}

	t.Run("compressed", func(t *testing.T) {
		if _, err := exec.LookPath("zstd"); err != nil {
			t.Skip(err)
		}
		_, err := partition.Compress(t.Context(), log, nil, partition.CompressOptions{})
		require.NoError(t, err)
		require.Equal(t, numbered(lines, 10), run(t, root, "python3", "-c", script, log))

		plain := filepath.Join(log, "00000000000000000020.jsonl")
		require.NoError(t, os.Truncate(plain+".zst", 100))
		require.Error(t, exec.Command("python3", "-c", script, log).Run())

		// The plain file takes precedence.
		require.NoError(t, os.WriteFile(plain, []byte(strings.Join(lines[20:30], "")), 0o600))
		require.Equal(t, numbered(lines, 10), run(t, root, "python3", "-c", script, log))
	})
}

// numbered returns the lines from start on, as the Python reader prints them.
func numbered(lines []string, start int) (out string) {
	for i := start; i < len(lines); i++ {
		out += fmt.Sprintf("%d\t%s", i, lines[i])
	}
	return out
}
