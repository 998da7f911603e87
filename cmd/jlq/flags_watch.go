package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/service/ui"
)

// minWatch is the shortest interval between repetitions.
const minWatch = 10 * time.Millisecond

// watchFlags are the flags of commands that repeat at an interval.
type watchFlags struct {
	interval time.Duration // 0 means run once
	count    int           // 0 means no limit
}

func (f *watchFlags) add(cmd *cobra.Command, usage string) {
	cmd.Flags().DurationVar(&f.interval, "watch", 0, usage+" every `INTERVAL` (such as 1s)")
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
