package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/record/charset"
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

// checkConsistency validates the proof in the file name against the checkpoints in the file old.
//
// It never takes old for a file of records. Otherwise an operator who is asked for a proof of consistency could pass that
// check with proofs of records.
func (a *app) checkConsistency(name, old string, keys []*audit.PublicKey) error {
	proof, err := readAtMost(name, proofs.MaxBytes)
	if err != nil {
		return err
	}
	saved, err := openCheckpoints([]string{old})
	if err == nil {
		defer saved.close()
	}
	if proofs.IsOfRecord(proof) { // The check below refuses it. That is no sign of tampering if old has no checkpoints.
		holds := false
		if err == nil {
			holds, err = proofs.HoldsCheckpoint(saved)
		}
		if err == nil && !holds || errors.Is(err, audit.ErrMismatch) { // That error is for an empty file.
			return &usageError{
				fmt.Errorf("%s is a proof of records, but a second file asks for a check of consistency, and %s holds no checkpoint", name, old),
				"pass the records on stdin: jlq audit check " + human.ShellPath(name) + " --public-key FILE < " + human.ShellPath(old),
			}
		}
	}
	if err != nil {
		return err
	}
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

// readAtMost returns the first n bytes of the text in a file or pipe.
func readAtMost(path string, n int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // it was only read
	return io.ReadAll(io.LimitReader(charset.NewReader(f), n))
}
