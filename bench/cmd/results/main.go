// Results measures jlq against its peers and writes bench/RESULTS.md and its chart.
//
//	go run ./bench/cmd/results
//	go run ./bench/cmd/results -rounds 1 -records 20000 -o /tmp/trial
//
// It runs the benchmarks of bench and bench/peers in rounds and takes ratios within
// each round, so a temporary slowdown of the machine affects both sides. It keeps the
// page's text from the heading "Separate runs" on.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "results:", err)
		os.Exit(1)
	}
}

// config holds the flags.
type config struct {
	rounds, records int
	out, dir        string
	peers           bool
	command         string
}

func parseFlags(args []string) (config, error) {
	c := config{command: strings.Join(append([]string{"go run ./bench/cmd/results"}, args...), " ")}
	flags := flag.NewFlagSet("results", flag.ExitOnError)
	flags.IntVar(&c.rounds, "rounds", 5, "`number` of rounds")
	flags.IntVar(&c.records, "records", 1_000_000, "`number` of standard records that commands read; lower it only for a trial")
	flags.StringVar(&c.out, "o", "", "`directory` for the page and the chart (default bench)")
	flags.StringVar(&c.dir, "dir", os.TempDir(), "`directory` on the file system to measure; needs 12 GB")
	flags.BoolVar(&c.peers, "peers", true, "also run the Go libraries in bench/peers, which need a download")
	err := flags.Parse(args)
	if err != nil {
		return c, err
	}
	if c.rounds < 1 || c.records < 1000 || flags.NArg() > 0 {
		return c, errors.New("need at least 1 round, at least 1000 records, and no arguments; see -h")
	}
	c.dir, err = filepath.Abs(c.dir)
	return c, err
}

func run(ctx context.Context, args []string) error {
	c, err := parseFlags(args)
	if err != nil {
		return err
	}
	root, err := moduleRoot(ctx)
	if err != nil {
		return err
	}
	out := cmp.Or(c.out, filepath.Join(root, "bench"))
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	p := page{config: c, machine: describe(ctx, root, c.dir), start: time.Now()}
	p.machine.peers = peerVersions(ctx, root)
	p.separate, err = separateRuns(root)
	if err != nil {
		return err
	}
	p.samples, err = measure(ctx, root, c)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(out, pageFile), []byte(p.markdown()), 0o644),
		os.WriteFile(filepath.Join(out, chartFile), []byte(chart(p.samples)), 0o644),
	)
}
