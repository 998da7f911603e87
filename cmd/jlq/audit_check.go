package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/topic"
)

const auditCheckLong = `check reads records from stdin, and validates line N against proof N of the file PROOF, which
comes from 'jlq audit prove'. Each record must have exactly the bytes that 'jlq get' prints.
Only LF ends a line, and the last line needs none. The pairs may be in any order.

check prints the origin of each log, the offsets of its records and the time of the signature.
The origin is the first line of the log's checkpoints. If one key signs several logs, make sure
that it is the origin that you expect. Proofs show that records are authentic, but not that
none was left out.

A record fails if its checkpoint lists it as adopted and not accepted; see 'jlq help audit'.
If a checkpoint lacks that list, check passes, and names the records that may have been adopted.

With OLD, check reads no record. It validates a PROOF from 'jlq audit consistency' against the
largest checkpoint of each partition in the file OLD, and prints the old and the new size.
If the key was rotated in between, pass both public keys.

The exit code is 4 if a record, OLD, a proof or the key does not match. It is also 4 if PROOF is
empty, if the numbers of lines and proofs differ, or if two proofs are for the same record.
So it is for a fork: two checkpoints of one log that have the same size but different roots.
Checkpoints of different sizes cannot be compared, and check says so.`

func (a *app) auditCheckCmd() *cobra.Command {
	var keyFiles []string
	cmd := &cobra.Command{
		Use:   "check PROOF [OLD]",
		Short: "check proofs of records or of consistency, without the log",
		Long:  auditCheckLong,
		Example: `  jlq get ledger 42 | jlq audit check 42.tlog-proof --public-key shop.key.pub
  jlq audit check sample.proofs --public-key shop.key.pub < sample.jsonl
  jlq audit check ledger.consistency saved.checkpoint --public-key shop.key.pub`,
		Args: wantArgs(1, 2, "one PROOF, with the records on stdin or with an OLD checkpoint"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(keyFiles) == 0 {
				return badUsage(cmd, "--public-key is required")
			}
			if f, ok := a.stdin.(*os.File); ok && ui.IsTerminal(f) && len(args) == 1 || args[0] == stdinArg {
				return badUsage(cmd, "pass the proofs as a file, and pipe or redirect the records to stdin")
			}
			keys, err := loadPublicKeys(keyFiles)
			if err != nil {
				return err
			}
			if len(args) == 2 {
				return a.checkConsistency(args[0], args[1], keys)
			}
			return a.checkRecords(cmd, args[0], keys)
		},
	}
	cmd.Flags().StringArrayVar(&keyFiles, "public-key", nil, "trust the public key in `FILE`; can be repeated")
	a.shutdown.addDrain(cmd)
	return cmd
}

// checkRecords validates the records on stdin against the proofs in the file name.
func (a *app) checkRecords(cmd *cobra.Command, name string, keys []*audit.PublicKey) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close() // It was only read.
	text := bufio.NewReader(charset.NewReader(file))
	// The check itself reports a failed read or a short file.
	if start, _ := text.Peek(len(jsonl.BOM + "old ")); bytes.HasPrefix(jsonl.SkipBOM(start), []byte("old ")) {
		return badUsage(cmd, "%s is a consistency proof; pass the file with the saved checkpoint after it", name)
	}

	stdin := a.drainedStdin()
	var proved []*proofs.Proved
	done := make(chan error, 1)
	go func() { // A read cannot be interrupted.
		var err error
		proved, err = proofs.CheckAll(text, stdin, keys)
		done <- err
	}()
	select {
	case err = <-done:
	case <-cmd.Context().Done():
		err = context.Cause(cmd.Context())
	}
	err = errors.Join(err, stdin.Close())
	if failed, ok := errors.AsType[*proofs.CheckError](err); ok {
		for _, problem := range failed.Problems {
			a.report("%s: %v", name, problem)
		}
		if failed.Omitted > 0 {
			a.report("%s: %s not shown", name, ui.Count(failed.Omitted, "more problem"))
		}
		return silent(exitInvalid)
	} else if err != nil {
		return err
	}
	return a.out.WriteText(provedText(proved))
}

// provedText summarizes a check that has passed.
func provedText(proved []*proofs.Proved) string {
	const adopted = "may have been adopted: found unsigned after a crash or an edit, and signed later; 'jlq verify --public-key' lists adopted records\n"
	if p := proved[0]; len(proved) == 1 && len(p.Offsets) == 1 {
		name := ui.Int(p.Offsets[0])
		if p.Topic != "" {
			name = topic.ID{Topic: p.Topic, Partition: p.Partition, Offset: p.Offsets[0]}.String()
		}
		return fmt.Sprintf("ok: record %s of %s, signed at %s\n", name, p.Origin, p.Latest.Format(time.RFC3339)) +
			textIf(len(p.MaybeAdopted) > 0, "the record "+adopted)
	}
	var text strings.Builder
	total := 0
	for _, p := range proved {
		total += len(p.Offsets)
		member := textIf(p.Topic != "", fmt.Sprintf(" (partition %s-%d)", p.Topic, p.Partition))
		signed := "at " + p.Latest.Format(time.RFC3339)
		if p.Earliest.Before(p.Latest) {
			signed = "between " + p.Earliest.Format(time.RFC3339) + " and " + p.Latest.Format(time.RFC3339)
		}
		fmt.Fprintf(&text, "ok: %s of %s%s, signed %s: %s\n", ui.Records(len(p.Offsets)), p.Origin, member, signed, offsetList(p.Offsets))
		if len(p.MaybeAdopted) > 0 {
			fmt.Fprintf(&text, "%s of %s %s", offsetList(p.MaybeAdopted), p.Origin, adopted)
		}
		if p.Sizes > 1 {
			fmt.Fprintf(&text, "the proofs of %s have checkpoints of %d sizes, which were not compared with each other; "+
				"to rule out a fork, ask for all proofs from one run of 'jlq audit prove'\n", p.Origin, p.Sizes)
		}
	}
	fmt.Fprintf(&text, "all %d records are authentic; this does not show that the selection is complete\n", total)
	return text.String()
}

// offsetList formats ascending offsets as in "offsets 3, 7 to 9".
func offsetList(offsets []uint64) string {
	var runs []topic.Span
	for i, offset := range offsets {
		if i == 0 || offset != offsets[i-1]+1 {
			runs = append(runs, topic.Span{From: offset})
		}
		runs[len(runs)-1].To = offset + 1
	}
	return human.Offsets(uint64(len(offsets)), runs)
}
