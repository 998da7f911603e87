package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// utf16Of converts ASCII to UTF-16LE.
func utf16Of(text string) string { return strings.Join(strings.Split(text, ""), "\x00") + "\x00" }

// windowsLines returns the records [from, to) with CRLF line ends.
func windowsLines(from, to int) string {
	var text strings.Builder
	for n := from; n < to; n++ {
		fmt.Fprintf(&text, `{"ts":%d,"level":"info","msg":"backup\r\ndone","n":%d}`+"\r\n", 1767225600+n, n)
	}
	return text.String()
}

func TestJoinedFilesChangeNoResult(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const reads = `cat -F csv IN
cat -F json --reverse IN
cat -F pretty --where .n>2 IN
cat -F log --sort n IN
tail -n 4 --jq .n IN
get -F json IN 3
grep -c backup IN
count IN
append @/log IN`
	const writes = `append --compact @/log -
append --wrap-text @/log -
POST log/records
POST log/records?wrap_text=true
cat @/log`
	streams := []string{"@/packed.jsonl.gz", "-"}
	a, b, c := windowsLines(0, 3), windowsLines(3, 6), windowsLines(6, 9)
	for name, joined := range map[string]struct {
		text   string
		inputs []string
	}{
		"marks":  {"\ufeff" + a + "\ufeff\ufeff" + b + "\ufeff" + c, append(streams, "@/plain.jsonl", "@/indexed.jsonl")},
		"UTF-16": {"\xff\xfe" + utf16Of(a+b) + "\xff\xfe" + utf16Of(c), append(streams, "@/plain.jsonl")},
	} {
		onClean, onJoined := runnerOn(t, a+b+c), runnerOn(t, joined.text)
		var commands string
		for _, input := range joined.inputs {
			commands += strings.ReplaceAll(reads, "IN", input) + "\n"
		}
		for command := range strings.SplitSeq(commands+writes, "\n") {
			want, wantCode := onClean(command)
			require.Contains(t, []int{exitOK, 200}, wantCode, want)
			got, code := onJoined(command)
			require.Equal(t, wantCode, code, "%s: %s", name, command)
			require.Equal(t, want, got, "%s: %s", name, command)
		}
	}
}

func TestMarkOnLaterLineIsNoDamage(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "a.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(windowsLines(0, 1)+"\ufeff"+windowsLines(1, 2)), 0o600))
	jlq(t, 0, "verify", path)
	got, _ := jlq(t, 0, "cat", "-F", "log", path)
	require.Equal(t, 2, strings.Count(got, "INFO  backup n="), got)
}

// The file is large enough for a parallel scan, and for a count to trust its index.
func TestOddLinesAreFoundWithAndWithoutIndex(t *testing.T) {
	t.Parallel()
	half := windowsLines(0, 10_000)
	for odd, want := range map[string]string{
		"\r\n" + strings.Repeat(" ", 99) + "\n": "",
		utf16Of(windowsLines(0, 1)):             "iconv",
	} {
		for _, appended := range []bool{false, true} {
			path := filepath.Join(t.TempDir(), "a.jsonl")
			if appended {
				require.NoError(t, os.WriteFile(path, []byte(half+half), 0o600))
				jlq(t, 0, "index", path)
				require.NoFileExists(t, path+".index.recount")
				require.NoError(t, os.WriteFile(path, []byte(half+half+odd+half), 0o600))
			} else {
				require.NoError(t, os.WriteFile(path, []byte(half+odd+half), 0o600))
			}
			code := exitOK
			if want != "" {
				code = exitInvalid
			}
			count, warning := jlq(t, code, "count", path)
			require.Contains(t, warning, want)
			matches, missed := jlq(t, code, "grep", "-c", "backup", path)
			require.Equal(t, warning, missed)
			if want == "" { // Blank lines do not count.
				require.Equal(t, matches, count)
			}

			jlq(t, 0, "index", path)
			indexedCount, indexedWarning := jlq(t, code, "count", path)
			require.Equal(t, count, indexedCount)
			require.Equal(t, warning, indexedWarning)
			_, indexedMissed := jlq(t, code, "grep", "-c", "backup", path)
			require.Equal(t, missed, indexedMissed)

			jlq(t, 0, "index", "--drop", path)
			require.NoFileExists(t, path+".index.recount")
		}
	}
}

// Every later version must heed the stored file. It matters only beside a large index, so the log grows first.
func TestGoldenRecountFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join("..", "..", "testdata", "recount-v1"))))
	path, more := filepath.Join(dir, "blank.jsonl"), filepath.Join(t.TempDir(), "more.jsonl")
	require.NoError(t, os.WriteFile(more, []byte(windowsLines(0, 20_000)), 0o600))
	jlq(t, 0, "append", path, more)
	count, _ := jlq(t, 0, "count", path)
	require.Equal(t, "20002\n", count)
}

func TestCountAfterRepairOmitsBlankLines(t *testing.T) {
	t.Parallel()
	lines := windowsLines(0, 20_000)
	for _, rebuild := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "a.jsonl")
		require.NoError(t, os.WriteFile(path, []byte(lines), 0o600))
		jlq(t, 0, "index", path)
		changed := lines[:100] + "\x00\x00" + lines[102:] // The repair leaves a blank line, and keeps the index.
		if rebuild {
			changed = windowsLines(0, 1) + "\n" + windowsLines(1, 20_000)
		}
		require.NoError(t, os.WriteFile(path, []byte(changed), 0o600))
		jlq(t, 0, "repair", "--execute", "--renumber", path)
		count, _ := jlq(t, 0, "count", path)
		records, _ := jlq(t, 0, "count", "--where", "true", path)
		require.Equal(t, records, count)
	}
}

func TestRepairNamesTheEncodingOfLines(t *testing.T) {
	t.Parallel()
	first, wide := windowsLines(0, 3), utf16Of(windowsLines(3, 6))
	for _, last := range []string{"", windowsLines(6, 9)} {
		path := filepath.Join(t.TempDir(), "a.jsonl")
		require.NoError(t, os.WriteFile(path, []byte(first+wide+last), 0o600))
		preview, _ := jlq(t, exitInvalid, "repair", path)
		require.Contains(t, preview, "iconv")

		jlq(t, 0, "repair", "--execute", "--renumber", path)
		saved, err := os.ReadFile(fmt.Sprint(path, ".torn-", len(first)))
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(string(saved), wide), "%q", saved)
	}
}

// No command may silently miss the records of a file in an encoding that jlq does not convert.
func TestUnmarkedUTF16IsRefused(t *testing.T) {
	t.Parallel()
	wide := utf16Of(windowsLines(3, 6))
	for _, text := range []string{wide, windowsLines(0, 3) + wide, "\xff\xfe" + wide + windowsLines(6, 7), "\xff\xfe" + wide + "{\"n\":10}\n"} {
		dir := t.TempDir()
		path := filepath.Join(dir, "a.jsonl")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		for _, input := range []string{path, "-"} {
			for _, args := range [][]string{{"cat"}, {"count"}, {"grep", "backup"}, {"count", "--where", ".n>0"}, {"append", filepath.Join(dir, "log")}} {
				var stderr strings.Builder
				code := run(append(args, input), strings.NewReader(text), io.Discard, &stderr)
				want := exitInvalid
				if args[0] == "append" && strings.HasPrefix(text, "\xff\xfe") {
					want = exitUsage // The input is malformed, so --on-bad cannot skip a record of it.
				}
				require.Equal(t, want, code, "%s %s: %s", args, input, &stderr)
				require.Contains(t, stderr.String(), "iconv", "%s %s", args, input)
			}
		}
	}
}

func TestStoredRecordMayStartLikeAMark(t *testing.T) {
	t.Parallel()
	const lines = "\xff\xfe odd\nnext\n"
	path := filepath.Join(t.TempDir(), "a.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(lines), 0o600))
	require.NoError(t, os.WriteFile(path+".index", []byte("\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x0c"), 0o600))
	got, _ := jlq(t, 0, "cat", path)
	require.Equal(t, lines, got)
}

// Windows saves lists with a byte order mark, and PowerShell in UTF-16.
func TestListsInEveryEncoding(t *testing.T) {
	t.Parallel()
	const list = "1\r\n3\r\n"
	log := filepath.Join(t.TempDir(), "a.jsonl")
	require.NoError(t, os.WriteFile(log, []byte("0\n1\n2\n3\n"), 0o600))
	for text, supported := range map[string]bool{
		"\ufeff" + list: true, "\xff\xfe" + utf16Of(list): true, "\xfe\xff\x00" + strings.TrimSuffix(utf16Of(list), "\x00"): true, utf16Of(list): false,
	} {
		for _, args := range [][]string{{"get", log, "-"}, {"grep", "-f", "-", log}} {
			var stdout, stderr strings.Builder
			code := run(args, strings.NewReader(text), &stdout, &stderr)
			if supported {
				require.Equal(t, exitOK, code, stderr.String())
				require.Equal(t, "1\n3\n", stdout.String())
			} else {
				require.NotEqual(t, exitOK, code)
				require.Contains(t, stderr.String(), "iconv")
			}
		}
	}
}

func TestRecountFileIsNoLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "x.records")
	require.NoError(t, os.WriteFile(path, []byte("{}\n\n{}\n"), 0o600))
	jlq(t, 0, "index", path)
	require.FileExists(t, filepath.Join(dir, "x.index.recount"))
	jlq(t, 0, "index", filepath.Join(dir, "*"))
	require.NoFileExists(t, filepath.Join(dir, "x.index.recount.index"))

	// A rotation leaves the index behind, and the next file may not exist yet.
	path = filepath.Join(t.TempDir(), "app.log")
	require.NoError(t, os.WriteFile(path, []byte("{}\n\n{}\n"), 0o600))
	jlq(t, 0, "index", path)
	require.NoError(t, os.Rename(path, path+".1"))
	count, _ := jlq(t, 0, "count", "--where", "true", path+"*")
	require.Equal(t, "2\n", count)
}

func TestNamedLogIsNoDesktopFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	args := []string{"count"}
	for name, text := range map[string]string{"a.jsonl": "{}\n", "._mine.jsonl": "{}\n", "._a.jsonl": "\x00\x05\x16\x07\n"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		args = append(args, filepath.Join(dir, name))
	}
	count, _ := jlq(t, 0, args...)
	require.Equal(t, "2\n", count)
}

// A name has at most 255 bytes. This one leaves room for .index, but not for .index.recount.
func TestLongNameNeedsNoRecountFile(t *testing.T) {
	testplan.NeedUnix(t, "Windows reports a long name as an invalid one")
	t.Parallel()
	path := filepath.Join(t.TempDir(), strings.Repeat("a", 238)+".jsonl")
	large := `{"a":"` + strings.Repeat("x", 1<<20) + `"}` + "\n"
	require.NoError(t, os.WriteFile(path, []byte(large), 0o600))
	jlq(t, 0, "index", path)
	require.NoError(t, os.WriteFile(path, []byte(large+"\n"), 0o600))
	jlq(t, 0, "index", path)
	count, _ := jlq(t, 0, "count", path)
	require.Equal(t, "1\n", count)
	jlq(t, 0, "index", "--drop", path)
}
