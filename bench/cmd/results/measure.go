package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// measure builds the benchmark binaries and runs all rounds. The binaries keep
// their programs and logs in one directory, so only the first step that needs a
// fixture builds it.
func measure(ctx context.Context, root string, c config) (all *samples, err error) {
	tmp, err := os.MkdirTemp(c.dir, "jlq-results-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	start := time.Now()
	execute := func(progress, dir, program string, args ...string) (string, error) {
		fmt.Fprintf(os.Stderr, "%4.0f s  %s\n", time.Since(start).Seconds(), progress)
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "TMPDIR="+tmp, "TMP="+tmp)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
		return string(out), nil
	}

	ownDir, ownBinary := filepath.Join(root, "bench"), filepath.Join(tmp, "bench.test")
	peersDir, peersBinary := filepath.Join(ownDir, "peers"), filepath.Join(tmp, "peers.test")
	if _, err := execute("build bench", ownDir, "go", "test", "-c", "-o", ownBinary); err != nil {
		return nil, err
	}
	if c.peers {
		if _, err := execute("build bench/peers", peersDir, "go", "test", "-c", "-o", peersBinary); err != nil {
			return nil, fmt.Errorf("%w(-peers=false omits them)", err)
		}
	}

	all = newSamples(c.rounds)
	for n := range c.rounds {
		steps := roundSteps
		if n == 0 {
			steps = slices.Concat(largeSteps, roundSteps)
		}
		for _, s := range steps {
			dir, binary, args := peersDir, peersBinary, []string{"-test.run=^$", "-test.bench=^Benchmark" + s.bench, "-test.benchtime=" + s.benchtime}
			if !s.peers {
				dir, binary, args = ownDir, ownBinary, append(args, "-big", "-fixtures="+tmp, fmt.Sprint("-records=", c.records))
			} else if !c.peers {
				continue
			}
			out, err := execute(fmt.Sprintf("round %d of %d: %s", n+1, c.rounds, s.bench), dir, binary, args...)
			if err != nil {
				return nil, err
			}
			if err := all.parse(n, out); err != nil {
				return nil, err
			}
		}
	}
	all.rankRegexps()
	return all, nil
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
