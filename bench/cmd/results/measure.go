package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// runner runs programs in a work directory, which holds their binaries, fixtures and outputs.
type runner struct {
	work  string
	start time.Time
}

// execute returns the output of a program. The time limit keeps one that hangs from stopping the whole run.
func (r runner) execute(ctx context.Context, name, dir string, args ...string) (string, error) {
	fmt.Fprintf(os.Stderr, "%4.0f s  %s\n", time.Since(r.start).Seconds(), name)
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append(os.Environ(), "TMPDIR="+r.work, "TMP="+r.work), 5*time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, errors.Join(err, ctx.Err()), out)
	}
	return string(out), nil
}

// once is like execute, but saves the output of a success. A later call with the same name returns that output.
func (r runner) once(ctx context.Context, name, dir string, args ...string) (string, error) {
	path := filepath.Join(r.work, fmt.Sprintf("%x.out", sha256.Sum256([]byte(name))))
	if saved, err := os.ReadFile(path); !errors.Is(err, fs.ErrNotExist) {
		return string(saved), err
	}
	out, err := r.execute(ctx, name, dir, args...)
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(path+".tmp", []byte(out), 0o600); err != nil {
		return "", err
	}
	return out, os.Rename(path+".tmp", path)
}

// measure builds the benchmark binaries, runs all rounds and fills p. A step that fails is reported and
// counted, and the others still run.
func (r runner) measure(ctx context.Context, root string, p *page) (failed int, err error) {
	c := p.config
	ownDir, ownBinary := filepath.Join(root, "bench"), filepath.Join(r.work, "bench.test")
	peersDir, peersBinary := filepath.Join(ownDir, "peers"), filepath.Join(r.work, "peers.test")
	if _, err := r.execute(ctx, "build bench", ownDir, "go", "test", "-c", "-o", ownBinary); err != nil {
		return 0, err
	}
	if slices.ContainsFunc(c.needed(roundSteps), func(s step) bool { return s.peers }) {
		if _, err := r.execute(ctx, "build bench/peers", peersDir, "go", "test", "-c", "-o", peersBinary); err != nil {
			return 0, fmt.Errorf("%w(-peers=false omits them)", err)
		}
	}
	// The version is saved, because the pages that a run writes would mark the next build as modified.
	version, err := r.once(ctx, "version", root, "go", "run", "-buildvcs=true", "./cmd/jlq", "version")
	if err != nil {
		return 0, err
	}
	version = strings.TrimSpace(version)
	p.machine.build = version[strings.LastIndex(version, "\n")+1:] // Earlier lines are messages of the go command.

	for n := range c.rounds {
		steps := roundSteps
		if n == c.rounds-1 {
			steps = slices.Concat(roundSteps, largeSteps)
		}
		for _, s := range c.needed(steps) {
			dir, args := peersDir, []string{peersBinary}
			if !s.peers {
				dir, args = ownDir, []string{ownBinary, "-big", "-fixtures=" + r.work, fmt.Sprint("-records=", c.records)}
			}
			args = append(args, "-test.run=^$", "-test.bench=^Benchmark"+s.bench, "-test.benchtime="+s.benchtime)
			out, err := r.once(ctx, fmt.Sprintf("round %d, %d records: %s", n+1, c.records, s.bench), dir, args...)
			if ctx.Err() != nil {
				return failed, ctx.Err()
			}
			if err := errors.Join(err, p.samples.parse(n, out)); err != nil {
				fmt.Fprintln(os.Stderr, "results:", err)
				failed++
			}
		}
	}
	p.samples.rankRegexps()
	return failed, nil
}

// moduleRoot finds the module that this command belongs to, from any directory
// within it.
func moduleRoot(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "example.com/jlq").Output()
	if err != nil {
		return "", fmt.Errorf("not inside the module of jlq: %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}
