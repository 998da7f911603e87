package main

import "github.com/spf13/cobra"

// defaultRecords is the default of -n for head, tail and sample.
const defaultRecords = 10

func (a *app) headCmd() *cobra.Command {
	f := &printFlags{limit: defaultRecords}
	cmd := &cobra.Command{
		Use:   "head LOG…",
		Short: "print the first records",
		Long: `head prints the first 10 records of a log or of a range. With --where it prints the first
10 matches. For a topic it prints the oldest records (see --order).

` + logsHelp,
		Example: `  jlq head orders
  jlq head -n 3 -o @2026-01-02 app.jsonl`,
		Args: a.wantLogs,
		RunE: func(cmd *cobra.Command, args []string) error { return a.printLogs(cmd, args, f, nil) },
	}
	f.add(cmd, "the range to read", "print N records")
	f.addMatch(cmd)
	f.addStep(cmd)
	f.addSort(cmd)
	f.addValueFlags(cmd)
	f.context.add(cmd, "match")
	return cmd
}
