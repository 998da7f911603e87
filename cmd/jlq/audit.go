package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const auditLong = `An audit log is a partition or topic whose records are signed. Anyone with the public key can
verify that no record was changed, inserted, removed or reordered. The records remain plain
JSON lines.

  jlq audit keygen example.com/shop shop.key
  jlq audit init ledger --signing-key shop.key
  app | jlq append ledger --signing-key shop.key
  jlq audit checkpoint ledger >> saved.checkpoint
  jlq verify ledger --public-key shop.key.pub --checkpoint saved.checkpoint

Keep saved checkpoints where the writer cannot change them. Without one, verify cannot detect
that the log was replaced by an older copy, or rewritten by someone who has the secret key.
From cron, 'jlq audit monitor' verifies the log and saves its checkpoint in one step.

append, import and 'topic add-partition' need the secret key. Pass the path of its file with
--signing-key or JLQ_SIGNING_KEY. A log or topic that is created with a key is an audit log.
Reading, consume, roll and compress need no key.

A crash can leave records that are stored but not signed. The next writer cannot distinguish
them from lines that were added by hand. It adopts them: it signs them, reports them, and
records their offsets under the signature.

Adopted records have no proof, and fail 'jlq verify', until the key holder runs
'jlq audit accept'. A trim needs --signing-key, unless it follows a policy that 'jlq config'
has signed.

'jlq erase' needs the secret key too, and signs which records it turns into blank lines. Saved
checkpoints and the proofs of other records stay valid. The log keeps the hash of an erased
record, so anyone who can read the log can confirm a guess of that record.`

func (a *app) auditCmd() *cobra.Command {
	return a.withCommands(&cobra.Command{
		Use:     "audit COMMAND",
		Short:   "sign a log, so that others can detect tampering",
		Long:    auditLong,
		Example: "  jlq audit init orders --signing-key shop.key\n  jlq audit checkpoint ledger >> saved.checkpoint",
	}, a.auditKeygenCmd(), a.auditInitCmd(), a.auditCheckpointCmd(), a.auditProveCmd(), a.auditConsistencyCmd(), a.auditCheckCmd(), a.auditRotateCmd(),
		a.auditAcceptCmd(), a.auditMonitorCmd())
}

func (a *app) auditKeygenCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "keygen NAME FILE",
		Short: "create a signing key and its public key",
		Long: `keygen writes a secret Ed25519 key to FILE, with permissions 0600, and its public key to
FILE.pub. If either file exists, keygen changes nothing and exits with code 2.

NAME identifies the signer in checkpoints. It must not contain spaces or plus signs.

Give FILE.pub to auditors. Keep FILE outside the log and back it up. Without it, you can
neither append to the log nor change its key.`,
		Example: `  jlq audit keygen example.com/billing billing.key
  jlq audit keygen billing-2027 ~/billing-2027.key`,
		Args: wantArgs(2, 2, "a NAME and a FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[1] == "-" {
				return badUsage(cmd, "keys are not written to stdout; specify a file")
			}
			key, err := audit.GenerateKey(args[0], args[1])
			if errors.Is(err, fs.ErrExist) {
				return &usageError{err, "keygen never overwrites a file; choose another name"}
			}
			if err == nil {
				a.report("%s: created the secret key %s; the public key is in %[1]s.pub", args[1], key.Public().ID())
			}
			return err
		},
	}
}

// auditWriteFlags are the flags of the commands that sign without appending.
type auditWriteFlags struct {
	key     signingKeyFlag
	network bool
}

func (f *auditWriteFlags) add(cmd *cobra.Command) {
	f.key.add(cmd)
	cmd.Flags().BoolVar(&f.network, "allow-network", false, networkUsage)
}

func (f *auditWriteFlags) options(a *app, cmd *cobra.Command) (*partition.Options, error) {
	if f.key == "" {
		return nil, badUsage(cmd, "--signing-key or JLQ_SIGNING_KEY is required")
	}
	key, err := f.key.load(a)
	return &partition.Options{SigningKey: key, AllowNetwork: f.network, Logger: a.logger()}, err
}

func (a *app) auditInitCmd() *cobra.Command {
	var (
		flags auditWriteFlags
		mode  string
	)
	cmd := &cobra.Command{
		Use:   "init LOG",
		Short: "make a new or existing log an audit log",
		Long: `init makes a partition or topic an audit log and signs the records that it already has. If LOG
does not exist, init creates a partition. A plain file cannot be an audit log.

This cannot be undone. From then on, every append needs --signing-key and --sync always.
init refuses a damaged log, because a repair would later count as tampering. Repair it first.

Stop the writers of LOG first. If init is interrupted, run it again with the same key. A topic
refuses appends until all of its partitions are converted.`,
		Example: `  jlq audit init orders --signing-key shop.key
  JLQ_SIGNING_KEY=shop.key jlq audit init --mode 640 payments`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := args[0]
			if path == stdinArg {
				return badUsage(cmd, "LOG must be a directory, not stdin (-)")
			}
			opts, err := flags.options(a, cmd)
			if err := cmp.Or(err, checkNewName(path)); err != nil {
				return err
			}
			opts.Mode, err = parseMode("audit init", mode)
			if err != nil {
				return err
			}
			did := "now an audit log"
			if _, err := audit.Checkpoint(path); err == nil {
				did = "already an audit log"
			} else if !exists(path) {
				did = "created as an audit log"
			}
			bar := a.ui.Progress("sign " + path)
			opts.Progress = bar.Set
			err = audit.Init(cmd.Context(), path, opts)
			bar.Finish()
			if err == nil {
				a.report("%s: %s, signed by %s", path, did, opts.SigningKey.Public().ID())
			}
			return auditError(store.Resolve(nil, path), err)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&mode, "mode", "", modeUsage)
	return cmd
}

func (a *app) auditCheckpointCmd() *cobra.Command {
	var plain, witnessKey bool
	cmd := &cobra.Command{
		Use:   "checkpoint LOG",
		Short: "print the latest signed checkpoint",
		Long: `checkpoint prints the signed size and root hash of an audit log, in the format of
c2sp.org/tlog-checkpoint. For a topic, it prints one checkpoint per partition. A running writer
signs new records within one second. checkpoint needs no key and verifies nothing.

Keep the output where the writer cannot change it. 'jlq verify --checkpoint' then detects a log
that was rolled back or rewritten. Add to the saved file with >>. If you replaced it, a
rewritten log would supply its own reference.

--plain prints the form that witnesses accept: only the origin, the size and the root, signed
under a key name that equals the origin. --witness-key prints the public key with that name,
for the configuration of a witness. It changes when the log's key is rotated.`,
		Example: `  jlq audit checkpoint ledger >> saved.checkpoint
  jlq audit checkpoint ledger | mail auditor@example.com
  jlq audit checkpoint ledger --plain`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			read := audit.Checkpoint
			if witnessKey {
				read = audit.WitnessKey
			} else if plain {
				read = audit.PlainCheckpoint
			}
			loc := store.Resolve(nil, args[0])
			text, err := read(args[0])
			if err != nil {
				return auditError(loc, noLog(loc, err))
			}
			_, err = a.out.Write(text)
			return err
		},
	}
	cmd.Flags().BoolVar(&plain, "plain", false, "print the checkpoint in the form that witnesses accept")
	cmd.Flags().BoolVar(&witnessKey, "witness-key", false, "print the public key of plain checkpoints instead")
	return cmd
}

func (a *app) auditRotateCmd() *cobra.Command {
	var (
		flags  auditWriteFlags
		newKey string
	)
	cmd := &cobra.Command{
		Use:   "rotate LOG",
		Short: "replace the signing key of an audit log",
		Long: `rotate replaces the log's current key, --signing-key, with --new-key. It prints the handover
checkpoint, which both keys sign. Save it and give it to auditors with the new public key.
That key also verifies earlier checkpoints. Earlier proofs still need the old public key.

Stop the writers of LOG first, and restart them with the new key. If rotate is interrupted, run
it again with the same keys before you append. A retired key cannot become the key again.`,
		Example: `  jlq audit rotate ledger --signing-key shop.key --new-key next.key \
    >> handover.checkpoint
  JLQ_SIGNING_KEY=shop.key jlq audit rotate ledger --new-key next.key`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			opts, err := flags.options(a, cmd)
			if err != nil {
				return err
			}
			if newKey == "" {
				return badUsage(cmd, "--new-key is required")
			}
			next, err := a.loadSigningKey(newKey)
			if err != nil {
				return fmt.Errorf("--new-key: %w", err)
			}
			loc := store.Resolve(nil, args[0])
			text, err := audit.Rotate(cmd.Context(), args[0], next, opts)
			if errors.Is(err, audit.ErrWrongKey) {
				return &usageError{err, "--signing-key takes the log's current key, and --new-key takes its replacement"}
			} else if err != nil {
				return auditError(loc, noLog(loc, err))
			}
			a.report("%s: the signing key is now %s", args[0], next.Public().ID())
			_, err = a.out.Write(text)
			return err
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&newKey, "new-key", "", "sign from now on with the secret key in `FILE`")
	return cmd
}

// auditError adds a hint to the error of an audit command.
func auditError(loc store.Location, err error) error {
	if errors.Is(err, partition.ErrLocked) {
		return &usageError{err, "stop the writer, then run this command again"}
	}
	if hasType[*partition.CorruptError](err) && !loc.Can(store.Segments) { // repair does not apply
		return &usageError{err, auditHint(loc, audit.ErrMismatch)}
	}
	return damaged(loc, err)
}

// auditHint returns a hint if err concerns the key or the signatures of a log.
func auditHint(loc store.Location, err error) string {
	path := loc.Given()
	switch log := human.ShellPath(path); {
	case errors.Is(err, audit.ErrNoKey) && !loc.Can(store.Signing):
		return "append to the local log that it is a copy of, and run 'jlq mirror' again"
	case errors.Is(err, audit.ErrNoKey):
		return "pass the secret key with --signing-key FILE, or set JLQ_SIGNING_KEY to its path"
	case errors.Is(err, audit.ErrWrongKey):
		return "pass the log's current key; if 'jlq audit rotate' was interrupted, run it again"
	case errors.Is(err, audit.ErrNotAudit) && !loc.Can(store.Signing):
		return "only a mirror of a local audit log is signed; see 'jlq help audit'"
	case errors.Is(err, audit.ErrNotAudit):
		if info, err := os.Stat(path); err != nil {
			return "use a name that does not end in .jsonl, .ndjson or .records"
		} else if !info.IsDir() {
			return "run 'jlq append --signing-key FILE NEW " + log + "' to copy its records to a new audit log"
		}
		if signed, err := audit.Enabled(path); err == nil && signed {
			return "if 'jlq audit init " + log + " --signing-key FILE' was interrupted, run it again; " +
				"otherwise a partition was added or replaced without the key, so do not sign it"
		}
		return "run 'jlq audit init " + log + " --signing-key FILE' to make it an audit log; if it was one before, restore it from a backup instead"
	case errors.Is(err, audit.ErrMismatch):
		return "run 'jlq verify " + log + " --public-key FILE.pub' for details"
	}
	return ""
}

// signingKeyFlag is the path given to --signing-key.
type signingKeyFlag string

func (f *signingKeyFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("string", func(path string) error {
		*f = signingKeyFlag(path)
		if path == "" { // an unset shell variable would create an unsigned log
			return errors.New("the path is empty")
		}
		return nil
	}), "signing-key", "sign the log with the secret key in `FILE` (see 'jlq help audit')")
}

// load returns nil if the flag is not set.
func (f signingKeyFlag) load(a *app) (*audit.SigningKey, error) {
	if f == "" {
		return nil, nil
	}
	key, err := a.loadSigningKey(string(f))
	if err != nil {
		return nil, fmt.Errorf("--signing-key: %w", err)
	}
	return key, nil
}

// loadSigningKey reads a secret key, and warns if other users can read it too.
func (a *app) loadSigningKey(path string) (*audit.SigningKey, error) {
	key, err := audit.LoadSigningKey(path)
	if err != nil || runtime.GOOS == "windows" { // its permission bits do not describe access
		return key, err
	}
	const readByOthers = 0o044
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode()&readByOthers != 0 {
		a.warner().Warn(fmt.Sprintf("%s: other users can read this secret key (mode %03o), and sign with it; run 'chmod 600 %s'",
			path, info.Mode().Perm(), human.ShellPath(path)))
	}
	return key, nil
}

// loadPublicKeys reads the files given to --public-key.
func loadPublicKeys(paths []string) (keys []*audit.PublicKey, err error) {
	for _, path := range paths {
		key, err := audit.LoadPublicKey(path)
		if err != nil {
			return nil, fmt.Errorf("--public-key: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// redact removes secret keys from a message. Messages quote arguments, variables and
// invalid input, and any of these can be a key by mistake.
func redact(text string) string {
	before, key, found := strings.Cut(text, merkle.SecretPrefix)
	if !found {
		return text
	}
	return before + "[secret key]" + redact(key[strings.IndexAny(key+" ", " \n"):])
}
