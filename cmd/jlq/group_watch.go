package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/cmd/jlq/internal/shell"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
)

const groupWatchLong = `watch checks a group's lag over all partitions at a fixed interval. It prints a line when
the alarm fires, which is when more than --max-lag records are unconsumed or the oldest is
older than --max-age. It prints another line when the alarm clears, which is when both
values have fallen to --below percent of their limits. A group that hovers around a limit
is therefore reported once. A record without a timestamp ages from when watch first saw it.

--exec runs a command on each change (sh -c, or cmd /c on Windows). Its environment has
JLQ_STATE (over or ok), JLQ_LOG, JLQ_GROUP, JLQ_LAG and JLQ_AGE (in seconds). The next
check waits for the command. If the command fails or the log cannot be read, watch reports
the error and continues.

watch runs until it is interrupted (exit code 130). With -n it stops after N checks, and
exits with code 1 if the alarm is firing. Use -n 1 in scripts.`

func (a *app) groupWatchCmd() *cobra.Command {
	var (
		alarm   inspect.Alarm
		watch   = watchFlags{interval: 5 * time.Second}
		maxLag  = countFlag(-1)
		command string
	)
	cmd := &cobra.Command{
		Use:   "watch LOG GROUP",
		Short: "raise an alarm when a group falls behind",
		Long:  groupWatchLong,
		Example: `  jlq group watch --max-lag 10000 --max-age 5m \
    --exec 'mail -s "billing: $JLQ_STATE" ops' orders billing
  jlq group watch -n 1 --max-lag 1000 orders billing || echo behind`,
		Args: wantArgs(2, 2, "a LOG and a GROUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case maxLag < 0 && alarm.MaxAge == 0:
				return badUsage(cmd, "--max-lag or --max-age is required")
			case maxLag == 0:
				return badUsage(cmd, "--max-lag 0: must be at least 1, because every new record is briefly unconsumed")
			case alarm.ClearPercent > 100:
				return badUsage(cmd, "--below %d: must be at most 100", alarm.ClearPercent)
			}
			if err := watch.check(cmd, "every"); err != nil {
				return err
			}
			alarm.MaxLag = uint64(max(maxLag, 0))
			runner, err := a.groupRunner(cmd, command, args[0], args[1])
			if err != nil {
				return err
			}
			if runner != nil {
				defer runner.Close()
			}
			return a.watchGroup(cmd.Context(), args[0], args[1], alarm, watch, runner)
		},
	}
	f := cmd.Flags()
	f.Var(&maxLag, "max-lag", "fire when more than `N` records are unconsumed")
	f.Var((*ageFlag)(&alarm.MaxAge), "max-age", "fire when the oldest unconsumed record is older than `AGE`")
	f.Uint64Var(&alarm.ClearPercent, "below", 80, "clear when lag and age are at most `PERCENT` of their limits")
	f.StringVar(&command, "exec", "", "run `CMD` when the alarm fires or clears")
	f.Var((*ageFlag)(&watch.interval), "every", "interval between checks")
	f.IntVarP(&watch.count, "number", "n", 0, "stop after `N` checks; exit with code 1 if the alarm is firing")
	return cmd
}

func (a *app) watchGroup(ctx context.Context, path, name string, alarm inspect.Alarm, watch watchFlags, runner *shell.Runner) error {
	started, failing := false, false
	var waits inspect.Waits
	loc := store.Resolve(nil, path)
	err := watch.repeat(ctx, a.out, true, func(ctx context.Context) error {
		rows, err := a.lag(ctx, loc, name)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil && !started:
			return err
		case err != nil && !failing:
			a.report("%v", err)
		}
		started, failing = true, err != nil
		if !failing {
			waits = waits.Observe(time.Now(), rows)
		}
		var g inspect.GroupSummary
		if len(rows) > 0 { // all partitions may be deleted
			g = inspect.Summarize(rows)[0]
		}
		if watch.count == 1 && g.Age <= alarm.MaxAge && alarm.MaxAge > 0 && slices.ContainsFunc(rows, func(r inspect.GroupLag) bool { return r.Estimated }) {
			a.report("the oldest record has no usable timestamp and may be older than %s; omit -n 1 to measure its wait", durationText(g.Age))
		}
		if failing || !alarm.Update(g) {
			return nil
		}
		state := "ok"
		if alarm.Firing {
			state = "over"
		}
		line := fmt.Sprintf("%s %s %s: %s: lag %d, oldest %s\n", time.Now().Format(time.RFC3339), path, name, state, g.Lag, durationText(g.Age))
		if err := cmp.Or(a.out.WriteText(line), a.out.Flush()); err != nil || runner == nil {
			return err
		}
		err = runner.Run(context.WithoutCancel(ctx), nil, "JLQ_STATE="+state, "JLQ_LAG="+ui.Int(g.Lag), "JLQ_AGE="+ui.Int(int64(g.Age/time.Second)))
		if err != nil {
			a.report("--exec: %v", err)
		}
		return nil
	})
	if err == nil && alarm.Firing {
		return silent(exitMissing)
	}
	return err
}

// groupRunner returns the runner for the command of --exec, or nil without that flag.
func (a *app) groupRunner(cmd *cobra.Command, command, path, name string) (*shell.Runner, error) {
	if !cmd.Flags().Changed("exec") {
		return nil, nil
	}
	r := &shell.Runner{Command: command, Env: []string{"JLQ_LOG=" + path, "JLQ_GROUP=" + name, "JLQ_PAGER=never"}, Stdout: a.out.Raw, Stderr: a.ui.Stderr}
	if err := r.Check(); err != nil {
		return nil, badUsage(cmd, "--exec: %w", err)
	}
	return r, nil
}
