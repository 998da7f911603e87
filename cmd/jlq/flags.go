package main

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ui"
)

// sizeFlag is a number of bytes, with or without a unit.
type sizeFlag int

func (f *sizeFlag) Type() string   { return "BYTES" }
func (f *sizeFlag) String() string { return human.Size(int64(*f)) }

func (f *sizeFlag) Set(text string) error {
	n, err := human.ParseSize(text, 1, maxSize)
	*f = sizeFlag(n)
	return err
}

// maxSize limits the sizes of things that are held in memory.
const maxSize = 1 << 30

// choice is an enumerated flag whose first value is the default.
type choice struct {
	value  string
	values []string
}

func newChoice(values ...string) choice { return choice{values[0], values} }

func (c *choice) offered() []string { return c.values }

func (c *choice) String() string { return c.value }
func (c *choice) Type() string   { return strings.Join(c.values, "|") }

func (c *choice) Set(text string) error {
	if !slices.Contains(c.values, text) {
		return fmt.Errorf("want %s%s", strings.Join(c.values, ", "), human.DidYouMean(human.Nearest(text, c.values)))
	}
	c.value = text
	return nil
}

// ageFlag is a positive duration; 0 if the flag is not given.
type ageFlag time.Duration

func (f *ageFlag) Type() string { return "DURATION" }

func (f *ageFlag) String() string {
	if *f == 0 {
		return ""
	}
	return time.Duration(*f).String()
}

func (f *ageFlag) Set(text string) error {
	d, err := human.ParseAge(text)
	if err != nil {
		return err
	}
	if d == 0 {
		return fmt.Errorf("%q: want a positive duration", text)
	}
	*f = ageFlag(d)
	return nil
}

// countFlag is a number of records; negative if the flag is not given.
type countFlag int64

func (c *countFlag) Type() string { return "N" }

func (c *countFlag) String() string {
	if *c < 0 {
		return ""
	}
	return strconv.FormatInt(int64(*c), 10)
}

func (c *countFlag) Set(text string) error {
	if strings.HasPrefix(text, "+") {
		return fmt.Errorf("%q is not a number of records; only 'jlq tail -n +N' starts at the Nth record", text)
	}
	n, err := strconv.ParseInt(text, 10, 63)
	if err != nil || n < 0 {
		return fmt.Errorf("%q is not a number of records", text)
	}
	*c = countFlag(n)
	return nil
}

// parseMode parses --mode. An empty text yields 0, which selects the default.
func parseMode(command, text string) (fs.FileMode, error) {
	if text == "" {
		return 0, nil
	}
	mode, err := strconv.ParseUint(text, 8, 32)
	if err != nil || mode == 0 || mode > 0o777 || mode&0o600 != 0o600 {
		return 0, usagef("%s: --mode %q: want an octal mode that lets the owner read and write, such as 0640", command, text)
	}
	return fs.FileMode(mode), nil
}

// parsedFlag is a flag whose argument is parsed and stored by the function set.
type parsedFlag struct {
	typ    string
	text   string   // the last argument given, or else the default
	offers []string // the values that shell completion suggests
	set    func(string) error
}

func parsed(typ string, set func(string) error) *parsedFlag { return &parsedFlag{typ: typ, set: set} }

func (f *parsedFlag) String() string    { return f.text }
func (f *parsedFlag) Type() string      { return f.typ }
func (f *parsedFlag) offered() []string { return f.offers }

func (f *parsedFlag) Set(text string) error {
	f.text = text
	return f.set(text)
}

// minWatch is the shortest interval between repetitions.
const minWatch = 10 * time.Millisecond

// watchFlags are the flags of commands that repeat at an interval.
type watchFlags struct {
	interval time.Duration // 0 means run once
	count    int           // the number of repetitions; 0 means no limit
}

func (f *watchFlags) add(cmd *cobra.Command, usage string) {
	cmd.Flags().Var((*ageFlag)(&f.interval), "watch", usage+" every `INTERVAL` (such as 1s)")
	cmd.Flags().IntVarP(&f.count, "number", "n", 0, "with --watch, stop after `N` updates")
}

// check validates -n and the flag that sets the interval.
func (f *watchFlags) check(cmd *cobra.Command, flag string) error {
	switch counted := cmd.Flags().Changed("number"); {
	case cmd.Flags().Changed(flag) && f.interval < minWatch:
		return badUsage(cmd, "--%s %v: must be at least %v", flag, f.interval, minWatch)
	case counted && f.interval == 0:
		return badUsage(cmd, "-n requires --%s", flag)
	case counted && f.count < 1:
		return badUsage(cmd, "-n %d: must be at least 1", f.count)
	}
	return nil
}

// repeat calls update once per interval, starting now if immediate is set. It stops
// at the count, on an error, on a signal, or when stdout is closed.
func (f *watchFlags) repeat(ctx context.Context, out *ui.Output, immediate bool, update func(context.Context) error) error {
	if f.interval == 0 {
		return update(ctx)
	}
	ctx, cancel := liveOutput(ctx, out, true)
	defer cancel(nil)
	ticks := time.NewTicker(f.interval)
	defer ticks.Stop()
	for n := 0; f.count == 0 || n < f.count; n++ {
		if n > 0 || !immediate {
			select {
			case <-ticks.C:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		if err := update(ctx); err != nil {
			return err
		}
	}
	return nil
}
