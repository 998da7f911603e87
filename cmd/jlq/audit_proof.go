package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
)

const (
	maxProofBytes = 16 << 20  // a consistency proof has about 2 kB for each partition
	maxLineBytes  = 1<<31 + 1 // the largest record that any log accepts, and its newline
)

func (a *app) auditProveCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "prove LOG OFFSET",
		Short: "print a proof that a record is in an audit log",
		Long: `prove prints a proof for one record, in the format of c2sp.org/tlog-proof. It needs no key.
'jlq audit check' validates the proof without the log, even after the record is trimmed or
erased. The proof does not contain the record; use 'jlq get' for that.

OFFSET is N, -N, start or @TIME, as in 'jlq get'. For a topic, use a record ID such as
orders-0@42.

If the record is not signed yet, prove waits up to three seconds for a running writer. The exit
code is 1 if the record is trimmed, erased, unsigned or not written yet. It is 4 if the record
was changed.`,
		Example: `  jlq audit prove ledger 42 > 42.tlog-proof
  jlq audit prove ledger -1 > last.tlog-proof`,
		Args: wantArgs(2, 2, "a LOG and an OFFSET"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := query.ParseRange(args[1], zoneOf(cmd).now())
			if err != nil {
				return badUsage(cmd, "%w", err)
			}
			if !r.Single {
				return badUsage(cmd, "a proof covers one record, but %s is a range", args[1])
			}
			loc := store.Resolve(nil, args[0])
			part, whole, err := within(loc, r.Partition)
			if err != nil {
				return err
			}
			if whole {
				return ambiguousOffset(part, args[1])
			}
			path, offset := part.Given(), r.From.N
			if r.From.Kind != query.AtOffset {
				s, err := a.open(path, nil, readFlags{})
				if err != nil {
					return err
				}
				rec, err := s.Get(cmd.Context(), &query.Query{Range: r}, nil)
				if err := s.finish(err); err != nil {
					return err
				}
				offset = rec.ID.Offset
				a.report("%s: proving record %d", path, offset)
			}
			switch proof, err := audit.Prove(cmd.Context(), path, offset); {
			case err == nil:
				_, err = a.out.Write(proof)
				return err
			case errors.Is(err, audit.ErrUnsigned):
				return &usageError{err, "a writer crashed or the line was added by hand; if the unsigned records are genuine, run 'jlq append " +
					human.ShellPath(args[0]) + " --signing-key FILE </dev/null' to adopt them"}
			case errors.Is(err, partition.ErrIndexMismatch): // an edit that changed a record's length
				return &codeError{exitInvalid, &usageError{err, auditHint(loc, audit.ErrMismatch)}}
			default:
				return auditError(loc, named(path, noLog(part, err)))
			}
		},
	}
}

func (a *app) auditCheckCmd() *cobra.Command {
	var keyFiles []string
	cmd := &cobra.Command{
		Use:   "check PROOF [OLD]",
		Short: "check a proof of a record or of consistency, without the log",
		Long: `check reads one record from stdin and validates it against a PROOF from 'jlq audit prove'.
The record must have exactly the bytes that 'jlq get' prints. The final newline is optional.

check prints the record's offset, the log's origin and the time of the signature. The origin is
the first line of the log's checkpoints. If one key signs several logs, make sure that it is
the origin that you expect. check also reports if the record may have been adopted; see
'jlq help audit'.

With OLD, check reads no record. It validates a PROOF from 'jlq audit consistency' against the
largest checkpoint of each partition in the file OLD, and prints the old and the new size.
If the key was rotated in between, pass both public keys.

The exit code is 4 if the record, OLD, the proof or the key does not match.`,
		Example: `  jlq get ledger 42 | jlq audit check 42.tlog-proof --public-key shop.key.pub
  jlq audit check 42.tlog-proof --public-key shop.key.pub < record.json
  jlq audit check ledger.consistency saved.checkpoint --public-key shop.key.pub`,
		Args: wantArgs(1, 2, "one PROOF, with the record on stdin or with an OLD checkpoint"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(keyFiles) == 0 {
				return badUsage(cmd, "--public-key is required")
			}
			if f, ok := a.stdin.(*os.File); ok && ui.IsTerminal(f) && len(args) == 1 || args[0] == stdinArg {
				return badUsage(cmd, "pass the proof as a file, and pipe or redirect the record to stdin")
			}
			keys, err := loadPublicKeys(keyFiles)
			if err != nil {
				return err
			}
			proof, err := readAtMost(args[0], maxProofBytes)
			if err != nil {
				return err
			}
			if len(args) == 2 {
				return a.checkConsistency(args[0], proof, args[1], keys)
			}
			if bytes.HasPrefix(proof, []byte("old ")) {
				return badUsage(cmd, "%s is a consistency proof; pass the file with the saved checkpoint after it", args[0])
			}
			stdin := a.drainedStdin()
			record, err := readOneRecord(cmd.Context(), stdin)
			if err = errors.Join(err, stdin.Close()); err != nil {
				return err
			}
			in, err := audit.Check(proof, record, keys...)
			if err != nil {
				return &codeError{exitInvalid, fmt.Errorf("%s: %w", args[0], err)}
			}
			name := ui.Int(in.ID.Offset)
			if in.ID.Topic != "" {
				name = in.ID.String()
			}
			text := fmt.Sprintf("ok: record %s of %s, signed at %s\n", name, in.Origin, in.Time.Format(time.RFC3339))
			if in.MaybeAdopted {
				text += "the record may have been adopted: found unsigned after a crash or an edit, and signed later; 'jlq verify' lists adopted records\n"
			}
			return a.out.WriteText(text)
		},
	}
	cmd.Flags().StringArrayVar(&keyFiles, "public-key", nil, "trust the public key in `FILE`; can be repeated")
	a.shutdown.addDrain(cmd)
	return cmd
}

// readOneRecord returns the first line of r and one more byte, if there is one. That
// is enough to reject several lines without holding a whole log in memory.
func readOneRecord(ctx context.Context, r io.Reader) ([]byte, error) {
	var line []byte
	done := make(chan error, 1)
	go func() { // a read cannot be interrupted
		var more []byte
		in := bufio.NewReader(io.LimitReader(r, maxLineBytes+1))
		first, err := in.ReadBytes('\n')
		if err == nil {
			more, err = in.Peek(1)
		}
		line = append(first, more...)
		done <- err
	}()
	select {
	case err := <-done:
		if err == io.EOF {
			err = nil
		}
		return line, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
