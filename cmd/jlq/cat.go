package main

import "github.com/spf13/cobra"

func (a *app) catCmd() *cobra.Command {
	f := &printFlags{limit: -1}
	cmd := &cobra.Command{
		Use:   "cat LOG…",
		Short: "print records",
		Long: `cat prints the records of a log or of a range. It stops at the end that the log had when
the command started, and never waits for a writer. A range that starts before the first
retained record starts at that record. Unless the range starts at 0, cat then reports the lost
offsets and exits with code 4, as it does if retention overtakes it. It warns of a start beyond
the end.

At a damaged record, cat reports the damage and exits with code 4 or 5. With --on-bad skip
it skips damaged records and blank lines, reports the total and exits with code 0. To skip
lines that are not JSON too, add --where true.

An erased record is a blank line. cat omits it silently with --since, --until, --on-bad skip
or any option that parses records.

The partitions of a topic are merged by timestamp (see --order). A record without a
timestamp follows the previous record of its partition. For a topic, -o takes times, or
record IDs that select one partition: orders-0@42 or orders-0@42:50.

--sort orders records by the values of fields, as filters order them. Quoted numbers such as
"900" and RFC 3339 times are ordered by value, and "" and "-" are less than any other value.
Other strings are ordered as text. If they are times, durations or sizes in different forms,
such as "900ms" and "1s", cat names the key to use and exits with code 4.
Missing and null values come last in both directions. Ties keep their order.
-r inverts the keys and the ties.
Sorting precedes -n, --step and --jq. Besides a field, a key can be:

  level()          the detected level, by severity
  time()           the detected time
  time(.field)     timestamps in any zone and precision
  number(.field)   only numbers, with or without quotes
  duration(.field) strings such as "1.5s", "20ms" and "9:30:00"
  size(.field), version(.field) or level(.field), as in 'jlq help filter'

With -n N, cat holds about 2N records, unless both --step and --jq are given.
It fails if the records need more than 1 GiB.

--related FIELD prints each record whose FIELD has the same value as in a match of --where,
--level or --grep, in any of the LOGs. Values compare as in 'count --by', except that 123 equals
"123". Likewise, true equals "true". Timestamps must have the same spelling.
A missing field, null and "" relate to nothing, and a warning counts such matches.
-o, --since and --until limit both the matches and the related records. -n limits the output.
cat fails if the values need more than 256 MiB.

--latest FIELD keeps only the last record for each value of FIELD, at its place in the log.
Values compare as for --related. Records in which FIELD is missing, null or "" are all kept.
-o, --since and --until apply first, so --until gives the state at a time. Filters and all
other flags apply afterwards. In a topic, the last record is that of the merge by timestamp.
Several LOGs count in the order in which they are read. If a record is older than the one that
it replaces in another log, the exit code is 4. If it only may be, cat warns.
Each value takes about 100 bytes more than its length. cat fails above 1 GiB, which holds
7 million UUIDs.

Both flags read the logs twice, and first copy a pipe or compressed file to $TMPDIR.

` + cursorHelp + "\n\n" + logsHelp,
		Example: `  jlq cat orders
  jlq cat -o 100:200 orders
  jlq cat -r -n 5 -F pretty app.jsonl
  jlq cat -o @-3h:now orders | jq .level
  jlq cat --sort latency_ms:desc -n 10 app.jsonl
  jlq cat --level error --related trace_id app.jsonl
  jlq cat --latest user.id app.jsonl
  jlq cat --cursor-file export.cursor orders >>export.jsonl
  jlq cat -o orders-0@42: orders
  jlq cat --since -1d app.jsonl*
  kubectl logs -f pod | jlq cat -F log
  jlq cat -F csv --fields ts,level,user.id app.jsonl
  jlq cat -F '%i %{customer} %{total}\n' orders`,
		Args: a.wantLogs,
		RunE: func(cmd *cobra.Command, args []string) error { return a.printLogs(cmd, args, f, nil) },
	}
	f.addCat(cmd)
	f.addMatch(cmd)
	return cmd
}

// addCat registers the flags that cat and filter share.
func (f *printFlags) addCat(cmd *cobra.Command) {
	f.add(cmd, "the range to print", "print at most N records (default all)")
	f.addStep(cmd)
	f.addSort(cmd)
	f.addValueFlags(cmd)
	f.addCursor(cmd)
	f.context.add(cmd, "match")
	cmd.Flags().BoolVarP(&f.reverse, "reverse", "r", false, reverseUsage)
}
