package partition

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// plainZstd compresses text as the zstd program does, without a seek table.
func plainZstd(t *testing.T, text string) []byte {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<10))
	require.NoError(t, err)
	return encoder.EncodeAll([]byte(text), nil)
}

// resaved returns a oneSealed log whose compressed segment an editor has saved, and the saved text.
func resaved(t *testing.T, edit func(lines []string)) (*vfstest.Mem, string) {
	lines := strings.SplitAfter(fileText(t, oneSealed(t, false), firstPair.Records), "\n")
	edit(lines)
	mem, text := oneSealed(t, true), strings.Join(lines, "")
	require.NoError(t, vfs.ReplaceFile(mem, firstPair.Compressed(), plainZstd(t, text), 0o600))
	return mem, text
}

func editNothing([]string)      {}
func editLonger(lines []string) { lines[3] = " " + lines[3] }

func executeRepair(t *testing.T, fsys vfs.FS) (RepairReport, error) {
	return Repair(t.Context(), "p", &Options{FS: fsys}, RepairOptions{Execute: true})
}

// requireRepairable checks that a repair leaves a sound log whose first segment is text, compressed.
func requireRepairable(t *testing.T, fsys vfs.FS, text string) {
	t.Helper()
	report, err := executeRepair(t, fsys)
	require.NoError(t, err)
	require.Empty(t, report.Left)
	require.Empty(t, verifyState(t, fsys, "p"))
	require.Equal(t, 1, mustConvert(t, fsys, true).Segments)
	require.Equal(t, text, fileText(t, fsys, firstPair.Records))
}

// An edit of a compressed segment has the same outcome as that edit of a plain one.
func TestResavedIsRepairedLikePlain(t *testing.T) {
	for name, edit := range map[string]func([]string){
		"unchanged":    editNothing,
		"longer":       editLonger,
		"equal length": func(l []string) { l[3] = strings.Replace(l[3], "3", "7", 1) },
		"invalid":      func(l []string) { l[3] = "x" + l[3][1:] },
		"emptied line": func(l []string) { l[3] = "\n" },
		"deleted":      func(l []string) { l[3] = "" },
		"inserted":     func(l []string) { l[3] += "1\n" },
		"two edits":    func(l []string) { l[3], l[7] = " "+l[3], "  "+l[7] },
		"no newline":   func(l []string) { l[9] = strings.TrimSpace(l[9]) },
	} {
		t.Run(name, func(t *testing.T) {
			mem, text := resaved(t, edit)
			plain := oneSealed(t, false)
			require.NoError(t, vfs.ReplaceFile(plain, firstPair.Records, []byte(text), 0o600))
			want, err := executeRepair(t, plain)
			require.NoError(t, err)

			before := taken(t, mem)
			planned, err := Repair(t.Context(), "p", &Options{FS: mem}, RepairOptions{})
			require.NoError(t, err)
			require.Equal(t, before, taken(t, mem))
			got, err := executeRepair(t, mem)
			require.NoError(t, err)
			require.Len(t, got.Actions, len(planned.Actions))
			require.Len(t, got.Left, len(want.Left))
			require.Len(t, got.Shifts, len(want.Shifts))
			if len(want.Left)+len(want.Shifts) > 0 {
				require.NotContains(t, fmt.Sprint(got.Left), "seek table")
				require.Equal(t, before, taken(t, mem))
				return
			}
			require.Len(t, got.Actions, 1+len(want.Actions))
			require.Equal(t, ActionCompress, got.Actions[0].Action)
			require.Equal(t, readState(t, plain, "p"), readState(t, mem, "p"))
			require.Equal(t, verifyState(t, plain, "p"), verifyState(t, mem, "p"))
		})
	}
}

func TestResavedKeepsAgeAndReaders(t *testing.T) {
	mem, _ := resaved(t, editNothing)
	before, err := mem.Stat(firstPair.Compressed())
	require.NoError(t, err)
	p, err := OpenReader("p", &Options{FS: mem})
	require.NoError(t, err)
	_, err = p.Get(3)
	require.ErrorContains(t, err, "jlq repair")
	_, err = executeRepair(t, mem)
	require.NoError(t, err)
	require.Len(t, read(t, p, 0), 15)
	require.NoError(t, p.Close())
	after, err := mem.Stat(firstPair.Compressed())
	require.NoError(t, err)
	require.Equal(t, []any{before.Mode, before.ModTime}, []any{after.Mode, after.ModTime})
}

// A file that cannot be decoded to its end may hold records that a repair would drop.
func TestResavedAndDamaged(t *testing.T) {
	mem, text := resaved(t, editNothing)
	whole := plainZstd(t, text)
	files := [][]byte{[]byte(text), slices.Concat(whole, []byte("1\n")), slices.Concat(whole[:len(whole)-4], []byte("XXXX"))}
	for size := range whole {
		files = append(files, whole[:size])
	}
	for _, data := range files {
		require.NoError(t, vfs.ReplaceFile(mem, firstPair.Compressed(), data, 0o600))
		before := taken(t, mem)
		report, err := executeRepair(t, mem)
		require.NoError(t, err)
		require.Len(t, report.Left, 1, "%q", data)
		require.Equal(t, before, taken(t, mem))
	}
}

// eachResavedStep runs test for every file operation in the repair of a resaved log. repair calls
// its hook before that operation.
func eachResavedStep(t *testing.T, edit func([]string), test func(op vfstest.Op, mem *vfstest.Mem, text string, repair func(hook func() error) error)) {
	start, text := resaved(t, edit)
	counted := vfstest.NewFault(copyOf(start), nil)
	report, err := executeRepair(t, counted)
	require.NoError(t, err)
	require.NotEmpty(t, report.Actions)
	for _, step := range counted.Ops() {
		mem := copyOf(start)
		test(step, mem, text, func(hook func() error) error {
			_, err := executeRepair(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.N == step.N {
					return hook()
				}
				return nil
			}))
			return err
		})
	}
}

func TestResavedCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, edit := range []func([]string){editNothing, editLonger} {
		seen := map[string]bool{}
		eachResavedStep(t, edit, func(op vfstest.Op, mem *vfstest.Mem, text string, repair func(func() error) error) {
			if !op.Kind.Changes() {
				return // the same states as before the next step
			}
			var killed *vfstest.Mem
			require.ErrorIs(t, repair(func() error { killed = mem.Kill(); return nil }), vfstest.ErrCrashed)
			requireRepairable(t, killed, text)
			for seed := range uint64(36) {
				after := mem.Crash(vfstest.CrashConfig{Data: dataLosses[int(seed)%len(dataLosses)], Names: vfstest.NamesSubset, Seed: seed})
				if state := fmt.Sprint(taken(t, after)); !seen[state] {
					seen[state] = true
					requireRepairable(t, after, text)
				}
			}
		})
	}
}

func TestResavedRepairIsDurable(t *testing.T) {
	mem, _ := resaved(t, editNothing)
	_, err := executeRepair(t, mem)
	require.NoError(t, err)
	for seed := range uint64(16) {
		after := mem.Crash(vfstest.CrashConfig{Data: dataLosses[int(seed)%len(dataLosses)], Names: vfstest.NamesSubset, Seed: seed})
		require.Empty(t, verifyState(t, after, "p"))
	}
}

func TestResavedIOError(t *testing.T) {
	testplan.From(t, testplan.CI)
	eachResavedStep(t, editLonger, func(op vfstest.Op, mem *vfstest.Mem, text string, repair func(func() error) error) {
		if err := repair(func() error { return syscall.EIO }); err != nil {
			require.ErrorIs(t, err, syscall.EIO, "%v", op)
		} else {
			require.Empty(t, verifyState(t, mem, "p"), "%v", op)
		}
		require.NotContains(t, strings.Fields(firstCopies(t, mem)), "tmp", "%v", op)
		requireRepairable(t, mem, text)
	})
}

// The editor's file is replaced only by an equal one, and no conversion can interfere.
func TestResavedChangedDuringRepair(t *testing.T) {
	for want, change := range map[string]func(mem *vfstest.Mem, temp, text string) (saved string){
		segment.ErrEdited.Error(): func(mem *vfstest.Mem, _, text string) string {
			require.NoError(t, vfs.ReplaceFile(mem, firstPair.Compressed(), plainZstd(t, " "+text), 0o600))
			return " " + text
		},
		"does not read back": func(mem *vfstest.Mem, temp, text string) string {
			require.NoError(t, vfs.ReplaceFile(mem, temp, []byte("junk"), 0o600))
			return text
		},
	} {
		mem, text := resaved(t, editNothing)
		_, err := executeRepair(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && strings.HasSuffix(op.Path, "0.tmp") {
				_, err := mem.Lock(op.Path)
				require.ErrorIs(t, err, vfs.ErrLocked)
				text = change(mem, op.Path, text)
			}
			return nil
		}))
		require.ErrorContains(t, err, want)
		requireRepairable(t, mem, text)
	}
}
