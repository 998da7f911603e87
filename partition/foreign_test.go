package partition

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

const utf16Line = "\xff\xfe{\x00}\x00\n\x00"

func memWith(t *testing.T, files map[string]string) *vfstest.Mem {
	mem := vfstest.NewMem()
	for name, content := range files {
		require.NoError(t, vfs.ReplaceFile(mem, name, []byte(content), 0o600))
	}
	return mem
}

func requireOnly(t *testing.T, mem *vfstest.Mem, files map[string]string) {
	t.Helper()
	names, err := mem.List(".")
	require.NoError(t, err)
	require.Len(t, names, len(files))
	for name, content := range files {
		got, err := vfs.ReadFile(mem, name, 1<<24)
		require.NoError(t, err)
		require.Equal(t, content, string(got))
	}
}

func TestForeignFilesStayUnchanged(t *testing.T) {
	indexOfOne := strings.Repeat("\x00", 15) + "\x07"
	for _, c := range []struct{ format, content, index string }{
		{"gzip", "\x1f\x8b\x08\x00\x00", ""},
		{"xz", "\xfd7zXZ\x00\x00", indexOfOne[:8]},
		{"UTF-16", utf16Line, ""},
		{"UTF-16", utf16Line, indexOfOne},
		{"SQLite", "SQLite format 3\x00", ""},
		{"binary", "\x00\x00\x00\x18ftyp\n{\x02\x00", ""},
		{"CR", "{\"a\":1}\r{\"a\":2}\r", ""},
		{"values", `{"a":1}{"a":2}`, ""},
		{"values", "\x1e{}\n\x1e{}\n", ""},
		{"values", "{\n  \"a\": 1\n}\n", indexOfOne},
		{"values", `{"a":"` + strings.Repeat("x", 1<<20) + `"}{}`, ""},
		{"array", "[\n  {}\n]\n", ""},
		{"array", "[{},{}]\n", ""},
		{"array", "[]", ""},
		{"prefix", "web-1  | {}\n", ""},
		{"prefix", "Mar  2 08:00:00 host app: {}\n", ""},
		{"CRI", "2026-03-02T08:00:00Z stdout F {}\n", ""},
	} {
		t.Run(c.format, func(t *testing.T) {
			files := map[string]string{"f.json": c.content}
			if c.index != "" {
				files["f.json.index"] = c.index
			}
			mem := memWith(t, files)
			_, open := Open("f.json", &Options{FS: mem})
			require.Error(t, open) // or else the shared writer would wait for the lock
			_, shared := Open("f.json", &Options{FS: mem, Shared: true})
			_, repair := Repair(t.Context(), "f.json", &Options{FS: mem}, RepairOptions{Execute: true, Renumber: true})
			_, build := index.BuildFile(t.Context(), "f.json", "f.json.index", &index.Options{FS: mem})
			for _, err := range []error{open, shared, repair, build} {
				require.ErrorIs(t, err, ErrForeignFormat)
				require.ErrorContains(t, err, c.format)
			}
			requireOnly(t, mem, files)
		})
	}
}

// Earlier versions indexed any file, and appended to it.
func TestForeignFilesWithIndex(t *testing.T) {
	for _, content := range []string{"{\n \"a\": 1\n}\n", "{}{}{}", "{}\r{}\r{}\r", "[{},\n{}]", "\x1e{}\n", "{\"a\":[\n{},\n{}\n]}"} {
		entries := binary.BigEndian.AppendUint64(make([]byte, 8), uint64(strings.IndexByte(content, '\n')+1))
		files := map[string]string{"f": content, "f.index": string(entries)}
		mem := memWith(t, files)
		_, err := Open("f", &Options{FS: mem})
		require.ErrorIs(t, err, ErrForeignFormat, "%q", content)
		_, err = Repair(t.Context(), "f", &Options{FS: mem}, RepairOptions{Execute: true, Renumber: true})
		require.ErrorIs(t, err, ErrForeignFormat, "%q", content)
		requireOnly(t, mem, files)

		for _, appended := range []string{"\n{}\n", "\n{}\n{\"a", "\n\x00\x00"} {
			files["f"] = content + appended
			p, err := Open("f", &Options{FS: memWith(t, files)})
			require.NoError(t, err, "%q", files["f"])
			require.NoError(t, p.Close())
		}
	}
}

func TestRepairKeepsClosedValue(t *testing.T) {
	for _, last := range []string{`{"a":"` + strings.Repeat("x", 2<<20) + `"}`, `{"a":NaN}`, `{"a":1} text`, `"text"`, `null`} {
		files := map[string]string{"f.jsonl": "{}\n" + last}
		mem := memWith(t, files)
		_, err := Repair(t.Context(), "f.jsonl", &Options{FS: mem, MaxRecordBytes: 100}, RepairOptions{Execute: true})
		require.NoError(t, err)
		requireOnly(t, mem, files)
	}
}

// A crash can leave any prefix of the records, followed by NUL bytes or not, and an
// index that is empty, zero-filled or ahead.
func TestOwnFilesAreNotForeign(t *testing.T) {
	for _, records := range []string{"[{},{}]\n", "{}{}\n{}{}\n", "{\n \"a\":1\n}\n", "w | {}\n", "a,b\n", "\x1e{}\n", "{}\r{}\n"} {
		zero := strings.Repeat("\x00", 8)
		first := zero[:7] + string(rune(strings.IndexByte(records, '\n')+1))
		for cut := range len(records) + 1 {
			for _, content := range []string{records[:cut], records[:cut] + strings.Repeat("\x00", len(records)-cut)} {
				for _, entries := range []string{zero, zero + zero, zero + first} {
					mem := memWith(t, map[string]string{"f": content, "f.index": entries})
					opts := &Options{FS: mem}
					if records[0] == '{' || records[0] == '\x1e' {
						opts.Validate = Frame // the only mode that stores these lines
					}
					p, err := Open("f", opts)
					require.NoError(t, err, "%q, index %q", content, entries)
					require.NoError(t, p.Close())
				}
			}
		}
	}
}
