package bench

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/partition"
)

// BenchmarkRewrite erases one record, and restores one damaged block, in logs of one and of eight segments of
// 32 MB. The peer rewrites that segment once: with dd, or with zstd if it is compressed.
func BenchmarkRewrite(b *testing.B) {
	const segmentRecords = ManyRecords / 8
	jlq := jlqtest.Binary(b)
	for _, segments := range []int{1, 8} {
		for _, form := range []string{"plain", "compressed"} {
			b.Run(fmt.Sprint(form, "-", segments), func(b *testing.B) {
				dir := sealedLog(b, JSON(segments*segmentRecords), &partition.Options{SegmentRecords: segmentRecords})
				backup, scratch := filepath.Join(b.TempDir(), "backup"), filepath.Join(b.TempDir(), "scratch")
				mustRun(b, jlq, "mirror", dir, backup)
				file, rewrite := RecordsPath(dir), `dd if="$0" of="$1" bs=1M conv=fsync`
				if form == "compressed" {
					if _, err := exec.LookPath("zstd"); err != nil {
						b.Skip(err)
					}
					mustRun(b, jlq, "compress", dir)
					file, rewrite = file+".zst", `zstd -dc "$0" | zstd | dd of="$1" bs=1M conv=fsync`
				}

				b.Run("rewrite", func(b *testing.B) { runJLQ(b, "sh", []string{"-c", rewrite, file, scratch}, nil) })
				b.Run("erase", func(b *testing.B) {
					args := []string{"erase", "--execute", dir, ""}
					offset := segmentRecords / 2
					runJLQ(b, jlq, args, func() error {
						offset++
						args[3] = strconv.Itoa(offset)
						return nil
					})
				})
				b.Run("restore", func(b *testing.B) {
					runJLQ(b, jlq, []string{"repair", "--execute", "--from", backup, dir}, func() error { return invertByte(file, 100_000) })
				})
				mustRun(b, jlq, "verify", dir)
			})
		}
	}
}

// BenchmarkEraseWhere erases by filter in a new log of a million records, and with -big also of ten million. The selected
// records are scattered. The peer writes the other lines to a synced file with grep and dd.
func BenchmarkEraseWhere(b *testing.B) {
	jlq, set := jlqtest.Binary(b), JSON(ManyRecords)
	sizes := []int{ManyRecords}
	if *big {
		sizes = append(sizes, 10*ManyRecords)
	}
	selections := []struct{ name, filter, pattern string }{
		{"0.001%", `.amount == 500`, `"amount":500\.00,`},
		{"1%", `.amount < 10`, `"amount":[0-9]\.`},
	}
	for _, n := range sizes {
		dir, scratch := filepath.Join(b.TempDir(), "log"), filepath.Join(b.TempDir(), "scratch")
		recreate := func() error {
			if err := os.RemoveAll(dir); err != nil {
				return err
			}
			p, err := partition.Open(dir, nil)
			if err != nil {
				return err
			}
			for stored := 0; stored < n && err == nil; stored += set.Len() {
				err = appendAll(jlqStore{p}, set, commandBatch)
			}
			return errors.Join(err, p.Close())
		}
		for _, s := range selections {
			name := fmt.Sprintf("n=%d/%s/", n, s.name)
			b.Run(name+"grep", func(b *testing.B) {
				const rewrite = `LC_ALL=C grep -hv "$0" "$1"/*.jsonl | dd of="$2" bs=1M conv=fsync`
				runJLQ(b, "sh", []string{"-c", rewrite, s.pattern, dir, scratch}, recreate)
			})
			b.Run(name+"jlq", func(b *testing.B) {
				runJLQ(b, jlq, []string{"erase", "--execute", "--where", s.filter, dir}, recreate)
			})
		}
	}
}

func invertByte(path string, position int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var b [1]byte
	if _, err = f.ReadAt(b[:], position); err == nil {
		_, err = f.WriteAt([]byte{^b[0]}, position)
	}
	return errors.Join(err, f.Close())
}
