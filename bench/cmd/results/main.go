// Results measures jlq against its peers. It writes bench/RESULTS.md, its chart, and the table in README.md.
//
//	go run ./bench/cmd/results
//	go run ./bench/cmd/results -rounds 1 -records 20000 -o /tmp/trial
//	go run ./bench/cmd/results -section Viewer
//
// It runs the benchmarks of bench and bench/peers in rounds and takes ratios within
// each round, so a temporary slowdown of the machine affects both sides.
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
	"slices"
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
	out, dir, keep  string
	peers           bool
	section         *section // the only section to measure; nil for all
}

// needed returns the steps that measure the selected sections.
func (c config) needed(steps []step) []step {
	return slices.DeleteFunc(slices.Clone(steps), func(s step) bool {
		return s.peers && !c.peers || c.section != nil && !slices.ContainsFunc(c.section.benchmarks(), s.runs)
	})
}

func parseFlags(args []string) (config, error) {
	var c config
	flags := flag.NewFlagSet("results", flag.ExitOnError)
	flags.IntVar(&c.rounds, "rounds", 3, "`number` of rounds")
	flags.IntVar(&c.records, "records", 1_000_000, "`number` of standard records that commands read; lower it only for a trial")
	flags.StringVar(&c.out, "o", "", "`directory` in which to write README.md and bench/ (default: the root of the module)")
	flags.StringVar(&c.dir, "dir", os.TempDir(), "`directory` on the file system to measure; needs 12 GB")
	flags.StringVar(&c.keep, "keep", "", "work in this `directory` instead of -dir and keep it, so that a second run skips the finished steps; empty it when the code changes")
	flags.BoolVar(&c.peers, "peers", true, "also run the Go libraries in bench/peers, which need a download")
	flags.Func("section", "measure only the section with this `title`, which must not be in the chart, and keep the other results", func(title string) error {
		i := slices.IndexFunc(sections, func(s section) bool { return s.title == title && !s.charted })
		if i < 0 {
			return errors.New("want a heading of " + pageFile + " whose rows are not in the chart")
		}
		c.section = &sections[i]
		return nil
	})
	err := flags.Parse(args)
	if err != nil {
		return c, err
	}
	if c.rounds < 1 || c.records < 1000 || flags.NArg() > 0 {
		return c, errors.New("need at least 1 round, at least 1000 records, and no arguments; see -h")
	}
	c.dir, err = filepath.Abs(cmp.Or(c.keep, c.dir))
	return c, err
}

func run(ctx context.Context, args []string) (err error) {
	c, err := parseFlags(args)
	if err != nil {
		return err
	}
	root, err := moduleRoot(ctx)
	if err != nil {
		return err
	}
	out, r := cmp.Or(c.out, root), runner{work: c.dir, start: time.Now()}
	if err := errors.Join(os.MkdirAll(filepath.Join(out, "bench"), 0o755), os.MkdirAll(c.dir, 0o755)); err != nil {
		return err
	}
	if c.keep == "" {
		r.work, err = os.MkdirTemp(c.dir, "jlq-results-")
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(r.work)) }()
	}
	p := page{config: c, machine: describe(ctx, root, c.dir), start: r.start, samples: newSamples(c.rounds)}
	failed, err := r.measure(ctx, root, &p)
	if err != nil {
		return err
	}

	write := func(name, text string) error { return os.WriteFile(filepath.Join(out, name), []byte(text), 0o644) }
	if c.section == nil {
		err = errors.Join(write("bench/"+pageFile, p.markdown()), write("bench/"+chartFile, chart(p.samples)))
	} else {
		var results []byte
		results, err = os.ReadFile(filepath.Join(root, "bench", pageFile))
		if err == nil {
			err = write("bench/"+pageFile, p.replaceSection(string(results)))
		}
	}
	if err != nil {
		return err
	}
	old, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		return err
	}
	readme, err := p.readme(string(old))
	if err != nil {
		return err
	}
	if err := write("README.md", readme); err != nil {
		return err
	}
	if failed > 0 {
		return fmt.Errorf("the pages in %s are incomplete, because %d of the steps failed; their errors are above", out, failed)
	}
	return nil
}
