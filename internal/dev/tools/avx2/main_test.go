package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestGeneratedFilesAreCurrent(t *testing.T) {
	for routine, dir := range map[string]string{"structure": "record/jsonl", "vector": "record/rare", "crc": "storage/checksum"} {
		want, err := exec.Command("go", "run", ".", "-pkg", filepath.Base(dir), routine).Output()
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join("..", "..", "..", dir, routine+"_amd64.s")
		got, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		// The first line quotes the command.
		if !bytes.Equal(got[bytes.IndexByte(got, '\n'):], want[bytes.IndexByte(want, '\n'):]) {
			t.Errorf("%s is out of date; run go generate", path)
		}
	}
}
