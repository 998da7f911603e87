package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestGeneratedFilesAreCurrent(t *testing.T) {
	for routine, pkg := range map[string]string{"structure": "jsonl", "pair": "rare"} {
		want, err := exec.Command("go", "run", ".", "-pkg", pkg, routine).Output()
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join("..", "..", "..", "record", pkg, routine+"_amd64.s")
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
