package main

import (
	"errors"
	"math/rand/v2"
	"strconv"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/sample"
	"example.com/jlq/query"
)

const sampleLong = `sample prints 10 random records of a log or of a range. With -n every set of N records is
equally likely. With -p each record is chosen independently. Records are printed in log
order unless --shuffle is given, which uses 16 bytes of memory per chosen record.

With an index, sample reads only the chosen records. A file without an index is read once
to count its lines; run 'jlq index FILE' to avoid that.

The same --seed chooses the same offsets from the same range. With -p the choice depends
only on the seed and the offset, so it is stable as the log grows. With -n it is not.
Records that --on-bad skip omits are not replaced.

With --where, -n chooses among the matches. This reads the whole range and holds N records
in memory. -p chooses first and then filters.

A topic is sampled as a whole and merged by timestamp (see --order). For a stream, -n holds
N records in memory.

` + logsHelp

func (a *app) sampleCmd() *cobra.Command {
	f := &printFlags{limit: -1}
	share, seed, shuffle := 0.0, rand.Uint64(), false
	cmd := &cobra.Command{
		Use:        "sample LOG…",
		SuggestFor: []string{"shuf", "random"},
		Short:      "print random records",
		Long:       sampleLong,
		Example: `  jlq sample orders
  jlq sample -n 1000 --seed 7 --shuffle train.jsonl > subset.jsonl
  jlq sample -p 1% --where 'level() == "error"' -o @-24h: orders`,
		Args: a.wantLogs,
		RunE: func(cmd *cobra.Command, args []string) error {
			take := query.Sample(defaultRecords, seed)
			switch {
			case share > 0 && f.limit >= 0:
				return &usageError{errors.New("sample: -n and -p cannot be combined"), seeHelp(cmd)}
			case share > 0:
				take = query.Fraction(share, seed)
			case f.limit >= 0:
				take = query.Sample(uint64(f.limit), seed)
			}
			return a.printLogs(cmd, args, f, func(q *query.Query) { q.Take, q.Shuffle = take, shuffle })
		},
	}
	f.add(cmd, "the range to sample", "choose N records (default 10)")
	f.addMatch(cmd)
	cmd.Flags().VarP(parsed("SHARE", func(text string) (err error) {
		share, err = sample.ParseProbability(text)
		return err
	}), "share", "p", "choose each record with this probability, such as 0.01 or 1%")
	cmd.Flags().Var(parsed("SEED", func(text string) (err error) {
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			return errors.New("expected an unsigned 64-bit integer")
		}
		return nil
	}), "seed", "a number that makes the choice repeatable (default random)")
	cmd.Flags().BoolVar(&shuffle, "shuffle", false, "print the records in random order")
	return cmd
}
