package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/service/ui"
)

// rootExample is meant to be run in order.
const rootExample = `  echo '{"hello":"world"}' | jlq append demo
  jlq get demo 0
  jlq tail -f demo
  jlq index app.jsonl && jlq get app.jsonl -1
  jlq filter app.jsonl 'level() >= "error"'`

// firstSteps is printed when jlq is run without arguments.
const firstSteps = `jlq stores logs as JSON lines that any tool can read. Try these to append to a
log, print record 0, follow the log, and index and filter a file of your own:

` + rootExample + `

Run 'jlq help' to list the commands, or 'jlq COMMAND -h' for a summary of one.
`

const rootLong = `jlq appends to, queries, follows and verifies logs. A log is stored as plain JSON lines, with
an index of their byte positions.

LOG is a partition directory, a topic directory (see 'jlq help topic'), a record ID such as
orders-0@42, any JSON-lines file, or nats://HOST:PORT/NAME (see 'jlq help cluster'). Read
commands also accept s3://BUCKET/PREFIX (see 'jlq help object-storage'), compressed files,
and - or no LOG for stdin (see 'jlq help input').
Records are numbered from 0. An OFFSET or RANGE is start, end, N, -N (the last N), A:B, @TIME
or @T1:T2 (see 'jlq help offsets').

Sizes in flags are in bytes, or have the suffix K, M, G or T (powers of 1,024). Sizes in output
use kB, MB and GB (powers of 1,000). Data goes to stdout and messages go to stderr. Most flags
can also be set in the environment, as with JLQ_CAT_COLOR (see 'jlq help environment').

Exit codes: 0 success, 1 not found, 2 usage or I/O error, 3 invalid expression, 4 invalid or
corrupt records, 5 index mismatch, 6 locked or timed out (see 'jlq help exit-codes').`

// root builds the whole command tree.
func (a *app) root() *cobra.Command {
	return a.rootWith(a.appendCmd(), a.getCmd(), a.catCmd(), a.filterCmd(), a.grepCmd(), a.headCmd(), a.tailCmd(), a.sampleCmd(), a.countCmd(),
		a.browseCmd(), a.viewCmd(), a.seekCmd(), a.statCmd(), a.indexCmd(), a.configCmd(), a.rollCmd(), a.trimCmd(), a.eraseCmd(), a.deleteCmd(), a.compressCmd(), a.verifyCmd(), a.repairCmd(),
		a.importCmd(), a.mirrorCmd(), a.benchCmd(), a.topicCmd(), a.auditCmd(),
		a.consumeCmd(), a.groupCmd(), a.deadCmd(), a.serveCmd(), a.completionCmd(), a.manCmd(), a.versionCmd())
}

// rootFor builds enough of the tree to run args. The whole tree takes about a
// millisecond, which is noticeable in the commands that scripts call in loops.
func (a *app) rootFor(args []string) *cobra.Command {
	// None of these commands looks at another.
	quick := map[string]func() *cobra.Command{
		"append": a.appendCmd, "get": a.getCmd, "cat": a.catCmd, "filter": a.filterCmd, "grep": a.grepCmd, "head": a.headCmd,
		"tail": a.tailCmd, "count": a.countCmd, "seek": a.seekCmd, "stat": a.statCmd, "version": a.versionCmd, "browse": a.browseCmd,
	}
	if len(args) > 0 && quick[args[0]] != nil {
		return a.rootWith(quick[args[0]]())
	}
	return a.root()
}

// rootWith builds a tree of the given commands and help.
func (a *app) rootWith(commands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:           "jlq",
		Short:         "store, query and follow JSON-lines logs",
		Long:          rootLong,
		Example:       rootExample,
		Args:          unknownCommand,
		SilenceErrors: true,
		SilenceUsage:  true,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			unguard(args)
			if err := cmp.Or(a.settleZone(cmd), settleLayout(cmd), a.checkEmpty(cmd, args), a.warnOfRepeats(cmd, a.args)); err != nil {
				return err
			}
			line := commandLine{a, cmd, args}
			a.ui.Terms.CanAdd = line.canAdd
			line.settleExclusion()
			if err := line.refuseMisleading(); err != nil {
				return err
			}
			line.remarkOnOrder()
			if err := line.checkLimits(); err != nil {
				return err
			}
			line.remarkOnHabits()
			if err := a.connect(cmd, args); err != nil {
				return err
			}
			return line.checkTimes()
		},
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		RunE: func(*cobra.Command, []string) error {
			_, err := a.out.Write([]byte(firstSteps))
			if a.piped() && a.out.Terminal {
				a.hint("to read a pipe, use 'jlq cat'")
			}
			return err
		},
	}
	a.cluster.add(root)
	a.buckets.add(root)
	root.SetOut(a.out)
	root.SetErr(a.ui.Stderr)
	root.SetIn(a.stdin)
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(a.helpCmd())
	root.Version = versionText()
	root.SetVersionTemplate("{{.Version}}\n")
	root.AddCommand(commands...)
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		_ = a.page(helpText(cmd, args, a.helpWidth())) // closing stdout returns the error
	})
	for _, cmd := range help.Commands(root) {
		if cmd.Flags().Lookup("input") != nil && cmd.Name() != "browse" { // the command passes on what it reads from a pipe
			a.shutdown.addDrain(cmd)
		}
		// The variables must apply before the arguments are validated.
		check := cmd.Args
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := a.fromEnvironment(cmd, args, os.Getenv); err != nil || check == nil {
				return err
			}
			return check(cmd, args)
		}
	}
	return root
}

// withCommands adds subcommands to cmd. Running cmd without one is a usage error.
func (a *app) withCommands(cmd *cobra.Command, subs ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subs...)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args)
		}
		names := make([]string, len(subs))
		for i, sub := range subs {
			names[i] = sub.Name()
		}
		return &usageError{err: fmt.Errorf("%s: want a command: %s", cmd.Name(), strings.Join(names, ", ")), hint: seeHelp(cmd)}
	}
	// Without RunE, cobra would skip Args, print the help and succeed.
	cmd.RunE = cmd.Args
	return cmd
}

// wantArgs accepts least to most arguments, described by what. A negative most means no limit.
func wantArgs(least, most int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) >= least && (most < 0 || len(args) <= most) {
			return nil
		}
		return &usageError{
			err:  fmt.Errorf("%s: want %s, got %s", cmd.Name(), what, ui.Count(len(args), "argument")),
			hint: seeHelp(cmd),
		}
	}
}
