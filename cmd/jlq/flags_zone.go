package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/ui"
)

// zoneHint follows a refusal that matches [jsonl.ErrNoZone].
const zoneHint = "name the zone with --zone local, --zone UTC, or a name such as --zone Europe/Berlin"

// zoneFlag is --zone. It is the zone of typed times, of records that have none, of printed times and of time buckets.
type zoneFlag struct {
	named *time.Location // nil if the flag is not set
	text  string

	console   *ui.Console // receives the notes on typed times; set by settleZone
	explained []string    // the typed times that have had their note
}

func (f *zoneFlag) String() string { return f.text }
func (f *zoneFlag) Type() string   { return "ZONE" }

func (f *zoneFlag) Set(text string) (err error) {
	f.text = text
	f.named, err = grammar.Zone(text)
	return err
}

func (f *zoneFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(f, "zone", "the time zone of printed times, and of times without one in arguments and records: UTC, local, Europe/Berlin, +02:00 (default local)")
}

func (f *zoneFlag) location() *time.Location { return cmp.Or(f.named, time.Local) }

func (f *zoneFlag) now() time.Time { return time.Now().In(f.location()) }

// stamp formats a time for a message.
func (f *zoneFlag) stamp(t time.Time) string { return t.In(f.location()).Format(time.RFC3339Nano) }

func zoneOf(cmd *cobra.Command) *zoneFlag {
	if f := cmd.Flags().Lookup("zone"); f != nil {
		return f.Value.(*zoneFlag)
	}
	return &zoneFlag{}
}

// settleZone gives the zone of --zone to --time-field. It also parses the time flags
// again, because --zone may come after them.
func (a *app) settleZone(cmd *cobra.Command) (err error) {
	zone := zoneOf(cmd)
	zone.console = a.ui
	if f := cmd.Flags().Lookup("time-field"); f != nil {
		field := f.Value.(*timeFieldFlag)
		field.TimeField = jsonl.WithZone(field.TimeField, zone.named)
	}
	now := zone.now()
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if value, ok := f.Value.(interface{ inZone(time.Time) error }); ok && err == nil {
			if err = value.inZone(now); err != nil {
				err = flagError(cmd, fmt.Errorf("invalid argument %q for %q flag: %w", f.Value, "--"+f.Name, err))
			}
		}
	})
	return err
}

// assumeZone handles the typed times that take their zone from a machine outside UTC. It says how each was read. For trim
// and erase, which cannot be undone, it returns an error instead.
func assumeZone(cmd *cobra.Command, texts []string) error {
	f := zoneOf(cmd)
	if f.console == nil || f.named != nil {
		return nil
	}
	for _, text := range texts {
		now := f.now()
		if text == "" || jsonl.ZoneOf(jsonl.TimeField{}) == time.UTC || slices.Contains(f.explained, text) || !jsonl.NeedsZone(text, now) {
			continue
		}
		if cmd.Name() == "trim" || cmd.Name() == "erase" {
			return &usageError{fmt.Errorf("%s: the time %s %w", cmd.Name(), human.ShellQuote(text), jsonl.ErrNoZone), zoneHint}
		}
		t, err := jsonl.ParseMoment(text, now)
		if err != nil {
			return err
		}
		f.explained = append(f.explained, text)
		f.console.Report("%s was read as %s, in this machine's time zone; --zone sets another", text, f.stamp(t))
	}
	return nil
}
