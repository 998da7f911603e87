package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/service/trim"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

const configLong = `config shows the segment, retention, compression and search index settings that are
stored with a partition or topic. With flags, it stores those settings and keeps the
others. --unset or a value of 0 removes a setting. JLQ_ variables are never stored. If LOG
does not exist, storing a setting creates an empty partition. A plain file has no settings.

Every writer applies the stored settings: append, import and Go programs. A writer's own
flag replaces that one setting for that run. For example, --max-age 0 or
--compress=false turns it off. 'jlq trim LOG' without limits uses the stored ones.

You can store settings while a writer is running. Before each drop, it rereads the limits
that it took from them, so it obeys one that you raise or remove. Any other change takes
effect when it opens the log again.

config refuses a limit whose unit is in doubt. Write 6min for 6m, which could mean months,
and 500B for a small size such as 500. In jlq-config.json, these are always minutes and bytes.

config drops and compresses nothing itself, but reports the records that exceed the new
limits. A writer starts to drop and compress once it has stored a record, has met a
full disk or has run for a minute. To do it now, run 'jlq trim' or 'jlq compress'.

'jlq mirror' and 'jlq trim' do not apply a limit that was copied to a backup. They apply those
that config stores in the backup, which a restore leaves out. config marks each limit that they
ignore. A writer refuses a backup that exceeds such a limit, until you store that limit again or
unset it.

A topic has one set of settings. The limits apply to each of its partitions separately,
including those that are added later.

The settings are in LOG/jlq-config.json, which you can edit. If it is invalid, writers
refuse to start, running writers drop nothing by its limits, and readers are unaffected.
Correct the file, or replace it with --reset.

With --signing-key, config also signs --max-age, --keep-records and --sign-interval as the
policy of an audit log. Retention then needs no key, drops only what the policy allows, and
passes 'jlq verify'. It can keep records for up to 1/32 longer than --max-age. Limits
of bytes and segments cannot be signed. A stored limit that is not signed yet must be given
again. Stop the writers first, unless they are shared. The signed policy is shown on stderr, or
in the key signed_policy.

In an audit log without a policy, config refuses to add or lower a retention limit without
--signing-key. To limit its bytes or segments, give that limit to 'jlq trim --signing-key'.
A mirror's copy cannot be signed, and accepts any limit.

A log on a cluster has no segments. It accepts --keep-bytes, --keep-records, --max-age,
--max-held-bytes and --max-held-age. Its writers follow any change of these limits without a
restart, unless they were started without any limit.`

type configCommand struct {
	*app
	settings             settingFlags
	unset                partition.Setting
	mode                 string
	key                  signingKeyFlag
	signInterval         time.Duration
	reset, json, network bool
}

func (a *app) configCmd() *cobra.Command {
	c := &configCommand{app: a}
	cmd := &cobra.Command{
		Use:        "config LOG",
		SuggestFor: []string{"settings", "configure", "retention"},
		Short:      "show or store segment, retention, compression and index settings",
		Long:       configLong,
		Example: `  jlq config orders
  jlq config --max-age 365d --compress orders
  jlq config --unset max-age orders`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if both := c.unset & c.settings.given; both != 0 {
				return badUsage(cmd, "cannot both set and unset %v", both)
			}
			c.settings.given |= c.unset
			if cmd.Flags().Changed("sign-interval") && c.key == "" {
				return badUsage(cmd, "--sign-interval is part of the signed policy, so it needs --signing-key")
			}
			loc := store.Resolve(nil, args[0])
			if c.settings.given != 0 || c.reset || c.key != "" {
				return noLog(loc, c.store(cmd, loc))
			}
			_, err := c.show(loc)
			return noLog(loc, err)
		},
	}
	c.settings.add(cmd, partition.AllSettings)
	f := cmd.Flags()
	f.Var(parsed("NAMES", func(text string) error {
		names := settingNames()
		for name := range strings.SplitSeq(text, ",") {
			i := slices.Index(names, strings.ReplaceAll(name, "_", "-"))
			if i < 0 {
				return fmt.Errorf("want %s%s", strings.Join(names, ", "), human.DidYouMean(human.Nearest(name, names)))
			}
			c.unset |= settingUsage[i].Setting
		}
		return nil
	}), "unset", "remove the settings with these flag `NAMES`, such as max-age,compress")
	c.key.add(cmd)
	cmd.Flag("signing-key").Usage = "sign the policy of an audit log with the secret key in `FILE`"
	f.Var(parsed("DURATION", func(text string) (err error) {
		c.signInterval, err = human.ParseAge(text)
		return err
	}), "sign-interval", "make a running writer sign an idle audit log every `DURATION`; 0 means never")
	f.BoolVar(&c.reset, "reset", false, "remove all stored settings first, even if jlq-config.json is invalid")
	f.BoolVar(&c.json, "json", false, "print one JSON object, in bytes and nanoseconds; 0 means not set")
	f.StringVar(&c.mode, "mode", "", "`OCTAL` permissions of the files if the log is new (default 0600)")
	f.BoolVar(&c.network, "allow-network", false, networkUsage)
	return cmd
}

// show prints the stored settings and returns them.
func (c *configCommand) show(loc store.Location) (settings.Values, error) {
	path := loc.Given()
	stored, file, err := partition.ReadConfig(path, nil)
	config := settings.Values(stored)
	if err == nil && file == "" && !topic.IsTopic(path, nil) {
		// A mistyped path must not look like a log without settings.
		var p *partition.Partition
		if p, err = partition.OpenReader(path, nil); err == nil {
			err = p.Close()
		}
	}
	if err != nil {
		return config, err
	}
	policy, audited := c.signedPolicy(loc)
	if c.json {
		err = c.out.WriteJSON(struct {
			Log  string `json:"log"`
			File string `json:"file"`
			partition.Config
			Policy *audit.Policy `json:"signed_policy,omitempty"`
		}{path, file, stored, policy})
	} else {
		t := ui.NewTable("lll")
		segments := loc.Can(store.Segments)
		unapplied := mirrorfile.Unapplied(loc, settings.Values(stored))
		for _, s := range settingUsage {
			if unapplied&s.Setting != 0 {
				t.Add(s.String(), settingText(config, s.Setting), "(not applied by mirror)")
			} else if segments || s.Setting&settings.NeedSegments == 0 || config.Has(s.Setting) {
				t.Add(s.String(), settingText(config, s.Setting))
			}
		}
		err = c.out.WriteText(t.Text(""))
	}
	err = cmp.Or(err, c.out.Flush())
	if audited {
		c.reportPolicy(loc, policy, config)
	}
	return config, err
}

// needsRestart reports whether the settings have changed in a way that a running writer does not follow. It follows only
// a retention or hold limit that is raised or removed.
func needsRestart(before, after settings.Values) bool {
	const limits = partition.RetentionLimits | holdLimits
	return after.Stricter(limits, before) != 0 || before.With(limits, after) != after
}

// store changes the settings, prints them and reports their consequences.
func (c *configCommand) store(cmd *cobra.Command, loc store.Location) error {
	path := loc.Given()
	if path == "-" {
		return usagef("config: stdin (-) has no settings; specify a partition or topic")
	}
	mode, err := parseMode("config", c.mode)
	if err = cmp.Or(err, checkNewName(path)); err != nil {
		return err
	}
	_, err = loc.Stat()
	isNew := errors.Is(err, fs.ErrNotExist)
	opts := &partition.Options{NoCreate: !c.settings.values.Has(partition.AllSettings), Mode: mode, AllowNetwork: c.network, Logger: c.logger()}
	if c.key != "" {
		err = c.signPolicy(cmd.Context(), loc, *opts, cmd.Flags().Changed("sign-interval"))
	} else {
		err = c.refuseUnsigned(loc)
	}
	if err != nil {
		return err
	}
	var before partition.Config
	given, after := c.settings.given, partition.Config(c.settings.values)
	if c.reset {
		given = partition.AllSettings
		before, _, _ = partition.ReadConfig(path, nil) // --reset also replaces settings that cannot be read.
		err = partition.WriteConfig(path, opts, after)
	} else {
		err = partition.UpdateConfig(path, opts, func(stored *partition.Config) error {
			before = *stored
			err := c.settings.overlay(stored)
			after = *stored
			return err
		})
	}
	if err != nil {
		return err
	}
	confirmed, confirmErr := mirrorfile.Confirm(loc, given, settings.Values(before), settings.Values(after)) // This changes the marks that show prints.
	config, err := c.show(loc)
	if err != nil {
		return err
	}
	switch {
	case isNew:
		c.report("%s: created an empty partition with these settings", path)
	case !needsRestart(settings.Values(before), config):
		c.report("%s: settings stored", path)
	case loc.Can(store.Segments):
		c.report("%s: settings stored; a running writer applies them only after a restart, except for raised or removed limits", path)
	default:
		c.report("%s: settings stored; running writers follow them, but one that started without a retention limit needs a restart", path)
	}
	if confirmErr != nil {
		c.report("%s: trim and a mirror to this log may not apply these limits: %v", path, confirmErr)
	} else if confirmed != 0 && loc.Can(store.Segments) { // A mirror trims only local logs.
		c.report("%s: a mirror to this log now applies %v", path, confirmed)
	}
	if c.settings.values.SearchIndex && !isNew {
		c.hint("run 'jlq index --search " + human.ShellPath(path) + "' to index the existing records now")
	}
	bytes, records, age := config.SegmentLimits()
	rolls := bytes > 0 || records > 0 || age > 0
	if config.Has(partition.SettingMaxSegments|partition.SettingCompress) && !rolls && loc.Can(store.Segments) {
		c.report("%s: keep-segments and compress apply only to sealed segments, and no segment limit is stored", path)
		c.hint("run 'jlq config --segment-bytes 64M " + human.ShellPath(path) + "' to store one")
	}
	if !config.Has(partition.RetentionLimits) {
		if config.Has(holdLimits) {
			c.report("%s: max-held-bytes and max-held-age have no effect without a retention limit", path)
		}
		return nil
	}
	unapplied := mirrorfile.Unapplied(loc, config)
	backup := unapplied != 0
	if backup {
		c.report("%s: a mirror to this log does not apply %v, which may come from its source; nor does trim, but other writers can", path, unapplied)
	}
	var excess uint64
	err = c.eachPartition(cmd.Context(), loc, false, func(ctx context.Context, part store.Location) error {
		bar := c.ui.Progress("measure " + part.Given())
		defer bar.Finish()
		plan, err := trim.Job{Retention: retentionOf(config), Stored: true, Progress: bar.Set}.Run(ctx, part)
		if err != nil { // The settings are stored, so the command has not failed.
			c.report("%s: cannot determine which records exceed the limits: %v", part.Given(), err)
		}
		for _, s := range plan.Segments {
			if s.Action == partition.TrimDrop && !s.Active {
				excess += s.Records
			}
		}
		return nil
	})
	if excess > 0 {
		c.report("%s: with these limits, the next writer can drop %s", path, ui.Records(excess))
	}
	if excess > 0 && !backup { // The hint would invite a trim of a backup by the limits of its source.
		what := "them"
		if loc.Can(store.Segments) {
			what = "the segments"
		}
		c.hint("run 'jlq trim " + human.ShellPath(path) + "' to list " + what)
	}
	return err
}
