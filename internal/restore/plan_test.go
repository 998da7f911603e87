package restore_test

import (
	"bytes"
	"cmp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

// expand returns a line for each word. A digit stands for a record of 8 bytes, and # for 8 NUL bytes without a newline.
func expand(words string) []byte {
	var data []byte
	for word := range strings.FieldsSeq(words) {
		switch {
		case word == "#":
			data = append(data, nuls(8)...)
		case len(word) == 1 && '0' <= word[0] && word[0] <= '9':
			data = append(data, `{"n":`+word+"}\n"...)
		default:
			data = append(data, word+"\n"...)
		}
	}
	return data
}

func split(words string) [][]byte {
	return bytes.Split(bytes.TrimSuffix(expand(words), []byte("\n")), []byte("\n"))
}

const eight = "0 1 2 3 4 5 6 7"

// smallLog describes a log of one segment that held eight records. Its strings are arguments for expand.
type smallLog struct {
	blocks     []int // the record after each checksum block
	unsummed   int   // the number of records before the first block
	file, copy string
	summed     string // the records from which the checksums were computed, if they are not the original ones
	signed     bool
	validate   partition.Validate
}

func (s smallLog) create(t *testing.T) world {
	w := world{t, vfstest.NewMem()}
	opts := options(w.fs)
	opts.Validate = s.validate
	if s.signed {
		text, _, err := merkle.GenerateKey("test")
		require.NoError(t, err)
		opts.SigningKey, err = merkle.ParseKey(text)
		require.NoError(t, err)
	}
	p, err := partition.Open("/log", opts)
	require.NoError(t, err)
	_, err = p.AppendBatch(split(eight))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	w.fill("/copy", 3, split(s.copy))
	w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))

	var sums checksum.Blocks
	summed, first := expand(cmp.Or(s.summed, eight)), s.unsummed
	for _, next := range s.blocks {
		crc := checksum.Update(0, summed[8*first:8*next])
		sums = append(sums, checksum.Block{First: uint64(first), Next: uint64(next), Start: int64(8 * first), End: int64(8 * next), CRC: crc})
		first = next
	}
	w.write(file(0, "crc"), sums.Encode())
	w.write(file(0, "jsonl"), expand(s.file))
	return w
}

// example is the segment in the package comment.
var example = smallLog{blocks: []int{2, 4, 6}, file: `0 1 2 oops 4 5 {"n":6 7`, copy: "0 1 2 3 4 5 6"}

func TestPackageExample(t *testing.T) {
	w := example.create(t)
	report := w.repair(restore)
	require.Len(t, report.Actions, 2)
	confirmed, unconfirmed := report.Actions[0], report.Actions[1]
	require.Equal(t, []any{partition.ActionRestore, int64(24), "oops\n"}, []any{confirmed.Action, confirmed.Position, string(w.read(confirmed.Saved))})
	require.Equal(t, []any{partition.ActionUnconfirmed, int64(45), "{\"n\":6\n"}, []any{unconfirmed.Action, unconfirmed.Position, string(w.read(unconfirmed.Saved))})
	w.requireLog(split(eight))
}

func TestWhichBytesAreReplaced(t *testing.T) {
	for _, c := range []struct {
		name string
		log  smallLog
		want string // the file afterwards, if it changes
		left string
	}{
		{"boundary is lost", smallLog{blocks: []int{4, 8}, file: "0 1 x y 7", copy: "0 1 2 3 4 5"}, "", "records 0 to 3: they cannot be separated"},
		{"boundary is overwritten", smallLog{blocks: []int{4, 8}, file: "0 1 2 xxxxxxx yyyyyyy 5 6 7", copy: "0 1 2 3"}, "0 1 2 3 yyyyyyy 5 6 7", "records 4 to 7: the copy lacks"},
		{"boundary is in a hole", smallLog{blocks: []int{4, 8}, file: "0 1 2 # # 5 7", copy: "0 1 2 3"}, "0 1 2 3 # 5 7", "records 4 to 7: the copy lacks"},
		{"boundary is before a known line", smallLog{blocks: []int{4, 8}, file: "0 x 2 3 4 y 6 7", copy: "0 9 2 3 4 5 6 7"}, "0 x 2 3 4 5 6 7", "records 0 to 3: those in the copy do not match"},
		{"boundary is expected too early", smallLog{blocks: []int{2, 4, 8}, file: "9 9 9 9 1 x y", copy: "0 1 9 9 4 5 6 7"}, "", "records 4 to 7: they cannot be separated"},
		{"file ends before the first block", smallLog{unsummed: 2, blocks: []int{8}, file: "0", copy: eight, signed: true}, eight, ""},
		{"empty file before the first block", smallLog{unsummed: 2, blocks: []int{8}, copy: eight}, eight, ""},
		{"block cannot follow lost records", smallLog{unsummed: 2, blocks: []int{8}, file: "0", copy: "0 9 2 3 4 5 6 7", signed: true}, "", "records 2 to 7: they cannot be separated"},
		{"part of a block cannot follow lost records", smallLog{blocks: []int{4, 8}, file: "0", copy: "0 9 2 3 4 5"}, "", "records 4 to 7: the copy lacks"},
		{"inserted line is a missing record", smallLog{blocks: []int{2, 4, 8}, file: "0 1 7 2 3 4 5 6", copy: "0 1 2 3 4 5 6"}, "", "record 2: bytes before it seem to be inserted"},
		{"missing record is inserted beside damage", smallLog{blocks: []int{2, 4, 8}, file: "x 1 7 2 3 4 5 6", copy: "0 1 2 3 4 5 6"}, "", "records 0 to 1: lines among them seem to be inserted"},
		{"newer line after the last record", smallLog{file: "0 1 2 3 4 5 6 x 8", copy: eight}, eight + " 8", ""},
		{"newer line after a hole", smallLog{file: "0 1 2 3 4 5 # # 8", copy: eight}, eight + " 8", ""},
		{"copy is longer", smallLog{file: eight, copy: eight + " 8"}, "", ""},
		{"copy contradicts the index", smallLog{file: "0 1 x 3 4 5 6 7", copy: "0 1 {} 3 4 5 6 7"}, "", "no checksum confirms"},
		{"copy has another neighbor", smallLog{file: "0 1 x 3 4 5 6 7", copy: "0 9 2 3 4 5 6 7"}, "", "no checksum confirms"},
		{"line need not be JSON", smallLog{file: "0 1 xxxxxxx 3 4 5 6 7", copy: eight, validate: partition.Frame}, "", ""},
		{"forged copy", smallLog{file: "0 1 x 3 4 5 6 7", copy: "0 1 9 3 4 5 6 7", signed: true}, "", "do not match the log's signed hashes"},
		{"forged copy and checksum", smallLog{blocks: []int{8}, file: "0 1 x 3 4 5 6 7", copy: "0 1 9 3 4 5 6 7", summed: "0 1 9 3 4 5 6 7", signed: true}, "", "do not match the log's signed hashes"},
		{"forged line and checksum", smallLog{blocks: []int{8}, file: "0 1 9 3 4 5 6 7", copy: eight, summed: "0 1 9 3 4 5 6 7", signed: true}, eight, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := c.log.create(t)
			left := w.repair(restore).Left
			require.Equal(t, string(expand(cmp.Or(c.want, c.log.file))), string(w.read(file(0, "jsonl"))))
			require.Equal(t, c.left == "", len(left) == 0, left)
			require.Contains(t, strings.Join(left, "\n"), c.left)
		})
	}
}

// A plan that rests on a failed read must not be applied.
func TestReadErrors(t *testing.T) {
	for step, done := 1, false; !done; step++ {
		w := example.create(t)
		reads := 0
		_, err := partition.Repair(t.Context(), "/log", options(vfstest.NewFault(w.fs, func(op vfstest.Op) error {
			if op.Kind != vfstest.OpReadAt {
				return nil
			}
			reads++
			if reads == step {
				return syscall.EIO
			}
			return nil
		})), restore)
		done = reads < step
		if got := w.read(file(0, "jsonl")); err == nil || !bytes.Equal(got, expand(example.file)) {
			require.Equal(t, string(expand(eight)), string(got), "read %d: %v", step, err)
		}
	}
}
