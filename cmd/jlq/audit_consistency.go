package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
)

func (a *app) auditConsistencyCmd() *cobra.Command {
	var opts audit.ConsistencyOptions
	cmd := &cobra.Command{
		Use:   "consistency LOG OLD",
		Short: "print a proof that an audit log extends a saved checkpoint",
		Long: `consistency prints a proof that the latest checkpoint of LOG extends the checkpoint in the file
OLD. If OLD has several checkpoints of a partition, it uses the largest. It needs no key and
reads no records. 'jlq audit check PROOF OLD' validates the proof without the log.

The proof has the form of an add-checkpoint request of c2sp.org/tlog-witness, and ends with the
latest checkpoint. A witness needs --plain. For a topic, there is one proof per partition.

The exit code is 4 if the log does not extend OLD. It is 1 if a trim has removed the hashes that
the proof needs, which can happen once all records of OLD are trimmed.`,
		Example: `  jlq audit consistency ledger saved.checkpoint > ledger.consistency
  jlq audit consistency ledger saved.checkpoint --plain > witness.request`,
		Args: wantArgs(2, 2, "a LOG and a file with an OLD checkpoint"),
		RunE: func(cmd *cobra.Command, args []string) error {
			saved, err := openCheckpoints(args[1:])
			if err != nil {
				return err
			}
			defer saved.close()
			loc := store.Resolve(nil, args[0])
			proof, err := audit.ProveConsistency(cmd.Context(), args[0], saved, &opts)
			if errors.Is(err, audit.ErrMismatch) { // its hint would omit the saved checkpoint
				return err
			} else if err != nil {
				return auditError(loc, noLog(loc, err))
			}
			_, err = a.out.Write(proof)
			return err
		},
	}
	cmd.Flags().BoolVar(&opts.Plain, "plain", false, "end the proof with a plain checkpoint, which a witness needs")
	return cmd
}

// checkConsistency validates the proof from the file name against the checkpoints in the file old.
func (a *app) checkConsistency(name string, proof []byte, old string, keys []*audit.PublicKey) error {
	saved, err := openCheckpoints([]string{old})
	if err != nil {
		return err
	}
	defer saved.close()
	proved, err := audit.CheckConsistency(proof, saved, keys...)
	if errors.Is(err, audit.ErrWrongKey) || errors.Is(err, audit.ErrMismatch) {
		return &codeError{exitInvalid, fmt.Errorf("%s: %w", name, err)}
	} else if err != nil {
		return err
	}
	var text strings.Builder
	for _, e := range proved {
		fmt.Fprintf(&text, "ok: %s grew from %d to %s", e.Origin, e.OldSize, ui.Records(e.Size))
		if !e.Time.IsZero() {
			text.WriteString(", signed at " + e.Time.Format(time.RFC3339))
		}
		text.WriteString("\n")
	}
	return a.out.WriteText(text.String())
}
