// Picture draws docs/images/jlq.svg, the terminal session in docs/01-tour.md.
//
//	go run ./internal/dev/tools/picture
//
// It builds jlq, runs the commands on a pseudo-terminal, interprets their output and
// renders it as SVG. The result is deterministic, so a test can check that the
// committed picture is current.
//
// With -capture TITLE, it converts the output of 'tmux capture-pane -e -N -p' from stdin to stdout.
// TestBrowseOutage in cmd/jlq draws docs/images/browse.svg that way.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

func main() {
	title := flag.String("capture", "", "draw the tmux capture on stdin, with this `title`")
	flag.Parse()
	var err error
	if *title != "" {
		err = drawCapture(os.Stdout, os.Stdin, *title)
	} else {
		err = draw(filepath.Join("docs", "images", "jlq.svg"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "picture:", err)
		os.Exit(1)
	}
}

// draw writes the picture to name. It must run in the module's root.
func draw(name string) error {
	picture, err := compose(".")
	if err != nil {
		return err
	}
	return os.WriteFile(name, picture, 0o644)
}

// compose records and renders the session. root is the module's directory.
func compose(root string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "picture")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := prepare(root, dir); err != nil {
		return nil, err
	}
	var shots []shot
	for _, command := range session {
		shown, err := record(dir, command)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", command, err)
		}
		lines, err := read(shown, columns)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", command, err)
		}
		shots = append(shots, shot{command, lines})
	}
	return svg(shots), nil
}

// prepare builds jlq and copies the sample log into dir.
func prepare(root, dir string) error {
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", filepath.Join(dir, "bin", "jlq"), "./cmd/jlq")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	sample, err := os.ReadFile(filepath.Join(root, "testdata", "sample", "shop.jsonl"))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "shop.jsonl"), sample, 0o600)
}
