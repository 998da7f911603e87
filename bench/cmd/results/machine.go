package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"golang.org/x/sys/cpu"
)

// machine describes the computer and the software on which the benchmarks ran. Unknown fields are empty.
type machine struct {
	cpu, kernel, fileSystem, build string
	avx2                           bool
	cores                          int
	peers                          []string // the name and version of each program that jlq is compared with
}

func describe(ctx context.Context, root, dir string) machine {
	return machine{
		cpu: cpuName(), cores: runtime.NumCPU(), kernel: kernel(), fileSystem: fileSystemOf(dir),
		avx2: cpu.X86.HasAVX2, peers: peerVersions(ctx, root),
	}
}

func cpuName() string {
	info, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return ""
	}
	return cpuNameIn(string(info))
}

// cpuNameIn includes the model number and the clock, because a virtual machine often has only a brand as its name.
func cpuNameIn(cpuinfo string) string {
	fields := map[string]string{}
	for line := range strings.Lines(cpuinfo) {
		name, value, _ := strings.Cut(line, ":")
		fields[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	clock, _, _ := strings.Cut(fields["cpu MHz"], ".")
	if clock == "" {
		return fields["model name"]
	}
	return fmt.Sprintf("%s (family %s, model %s, %s MHz)", fields["model name"], fields["cpu family"], fields["model"], clock)
}

func kernel() string {
	release, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return runtime.GOOS
	}
	return runtime.GOOS + " " + strings.TrimSpace(string(release))
}

// peerVersions lists the peers of the table. It warns about missing programs, whose rows are then skipped.
func peerVersions(ctx context.Context, root string) (peers []string) {
	number := regexp.MustCompile(`\d+(\.\d+)*`)
	for _, p := range [][]string{
		{"DuckDB CLI", "duckdb", "--version"},
		{"ripgrep", "rg", "--version"},
		{"Valkey", "valkey-server", "--version"},
		{"simdjson", "pkg-config", "--modversion", "simdjson"},
		{"jq", "jq", "--version"},
		{"NATS", "nats-server", "--version"},
		{"lnav", "lnav", "-V"},
		{"less", "less", "-V"},
	} {
		out, err := exec.CommandContext(ctx, p[1], p[2:]...).Output()
		if err != nil {
			fmt.Fprintf(os.Stderr, "results: omitting %s: %v\n", p[0], err)
			continue
		}
		peers = append(peers, p[0]+" "+string(number.Find(out)))
	}
	mod, err := os.ReadFile(filepath.Join(root, "bench", "peers", "go.mod"))
	if err != nil {
		return peers
	}
	for _, m := range regexp.MustCompile(`/(tidwall/wal|prometheus/prometheus|raft-wal|bbolt) v(\S+)`).FindAllSubmatch(mod, -1) {
		peers = append(peers, fmt.Sprintf("%s %s", m[1], m[2]))
	}
	return peers
}

// fileSystemOf returns the type of the file system that dir is on.
func fileSystemOf(dir string) string {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return ""
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return ""
	}
	return fileSystemIn(string(mounts), dir)
}

// fileSystemIn looks dir up in a mount table: the longest mount point above it
// counts, and of two equal ones the later.
func fileSystemIn(mounts, dir string) string {
	best, kind := "", ""
	for line := range strings.Lines(mounts) {
		f := strings.Fields(line)
		if len(f) < 3 {
			continue
		}
		point := strings.TrimSuffix(f[1], "/")
		if (dir == point || strings.HasPrefix(dir, point+"/")) && len(point) >= len(best) {
			best, kind = point, f[2]
		}
	}
	return kind
}
