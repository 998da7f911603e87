package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

const holdLimits = partition.SettingMaxHeldBytes | partition.SettingMaxHeldAge

// settingUsage describes the flag of each setting.
var settingUsage = []struct {
	partition.Setting
	typ, usage string
}{
	{partition.SettingSegmentBytes, "BYTES", "start a new segment before the active one exceeds `BYTES`, such as 64M or 1G"},
	{partition.SettingSegmentRecords, "N", "start a new segment before the active one exceeds `N` records"},
	{partition.SettingSegmentAge, "DURATION", "start a new segment when the first record of the active one is `AGE` old, such as 24h or 7d"},
	{partition.SettingMaxBytes, "BYTES", "drop the oldest segments, keeping at least `BYTES` of records, such as 20G (the index adds 8 bytes per record)"},
	{partition.SettingMaxRecords, "N", "drop the oldest segments, keeping at least `N` records"},
	{partition.SettingMaxSegments, "N", "drop the oldest segments, keeping `N`; an empty active segment does not count"},
	{partition.SettingMaxAge, "DURATION", "drop the oldest segments whose last append is older than `AGE`, such as 36h or 7d"},
	{partition.SettingMaxHeldBytes, "BYTES", "stop keeping a segment for consumer groups once `BYTES` of newer records exist"},
	{partition.SettingMaxHeldAge, "DURATION", "stop keeping a segment for consumer groups once its last append is older than `AGE`"},
	{partition.SettingCompress, "bool", "compress sealed segments (see 'jlq help compress')"},
	{partition.SettingSearchIndex, "bool", "maintain the search index in the background (see 'jlq help index')"},
}

// settingNames returns the flag names in the order of settingUsage.
func settingNames() (names []string) {
	for _, s := range settingUsage {
		names = append(names, s.String())
	}
	return names
}

// deletingFlags returns the names of the settings that decide which records retention drops.
func deletingFlags() (names []string) {
	for _, s := range settingUsage {
		if s.Setting&(partition.RetentionLimits|holdLimits|partition.SegmentLimits) != 0 {
			names = append(names, s.String())
		}
	}
	return names
}

// settingFlags are the flags of the settings that 'jlq config' can store, such as --keep-bytes.
type settingFlags struct {
	values settings.Values
	given  partition.Setting // the set of flags that were given, even as 0 or false
}

func (f *settingFlags) add(cmd *cobra.Command, which partition.Setting) {
	for _, s := range settingUsage {
		if which&s.Setting == 0 {
			continue
		}
		flag := cmd.Flags().VarPF(parsed(s.typ, func(text string) error {
			f.given |= s.Setting
			if err := f.values.Set(s.Setting, text); err != nil {
				return err
			}
			if f.values.With(^s.Setting, settings.Values{}).CheckAges() != nil {
				return fmt.Errorf("%q: want at least 1s, or whole milliseconds", text)
			}
			return nil
		}), s.String(), "", s.usage)
		if s.typ == "bool" {
			flag.NoOptDefVal = "true"
		}
	}
}

// zero reports whether the flag of one setting was given as 0.
func (f *settingFlags) zero(s partition.Setting) bool { return f.given&s != 0 && !f.values.Has(s) }

// overlay replaces the settings of c whose flags were given.
func (f *settingFlags) overlay(c *partition.Config) error {
	for _, s := range settingUsage {
		text := cmp.Or(f.values.Get(s.Setting), "0")
		if err := (*settings.Values)(c).Set(s.Setting&f.given, text); err != nil {
			return err
		}
	}
	return nil
}

// configure sets the options of a writer of the log at loc. It rejects flags that
// would have no effect, even together with the stored settings.
func (f *settingFlags) configure(command string, loc store.Location, o *partition.Options) error {
	o.SegmentBytes, o.SegmentRecords, o.SegmentAge = f.values.SegmentBytes, f.values.SegmentRecords, f.values.SegmentAge
	o.Retention, o.Compress, o.SearchIndex, o.Override = retentionOf(f.values), f.values.Compress, f.values.SearchIndex, f.given
	if !f.values.Has(partition.RetentionLimits | holdLimits) {
		return nil
	}
	stored, _, err := partition.ReadConfig(loc.Given(), nil)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = f.overlay(&stored)
	}
	switch all := settings.Values(stored); {
	case err != nil:
		return err
	case !all.Has(partition.RetentionLimits):
		return &usageError{err: fmt.Errorf("%s: --max-held-bytes and --max-held-age require a retention limit", command), hint: "add --keep-records, --keep-bytes, --keep-segments or --max-age"}
	case f.values.MaxSegments > 0 && !all.Has(partition.SegmentLimits) && loc.Can(store.Segments):
		derived, _, _ := all.SegmentLimits()
		o.SegmentBytes = cmp.Or(derived, settings.DefaultSegmentBytes)
	}
	return nil
}

// warnOfUnsigned reports limits that the flags or the stored settings give to the writer of the audit log at loc, unless
// a signed policy bounds them. The writer goes on, because refusing would lose its input.
func (f *settingFlags) warnOfUnsigned(a *app, loc store.Location) {
	stored, _, err := partition.ReadConfig(loc.Given(), nil)
	if err != nil {
		a.report("cannot check whether the stored limits are signed: %v", err)
	}
	limits := settings.Values(stored).With(f.given, f.values)
	if limits.Has(partition.RetentionLimits) && lacksPolicy(loc) {
		a.report("%s: the retention limits are not signed, so their first drop fails 'jlq verify'; sign --max-age or --keep-records with 'jlq config --signing-key'", loc.Given())
	}
}

// retentionOf returns the retention settings of c.
func retentionOf(c settings.Values) partition.Retention {
	return partition.Retention{
		MaxBytes: c.MaxBytes, MaxRecords: c.MaxRecords, MaxSegments: c.MaxSegments, MaxAge: c.MaxAge,
		MaxHeldBytes: c.MaxHeldBytes, MaxHeldAge: c.MaxHeldAge,
	}
}

// beforeFlags select the oldest segments of a log, for trim and compress.
type beforeFlags struct {
	text  string
	field timeFieldFlag
	scan  bool
	bound query.Bound // the offset or time of --before, once text has been parsed
}

func (f *beforeFlags) add(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&f.text, "before", "", usage)
	f.field.add(cmd, "timestamp `FIELD` for --before @TIME (default: detected; see 'jlq help loggers')")
	cmd.Flags().BoolVar(&f.scan, "scan", false, scanHelp)
	new(zoneFlag).add(cmd)
}

// parse checks the flags and returns the log that they apply to: loc, or the
// partition that a record ID names.
func (f *beforeFlags) parse(cmd *cobra.Command, loc store.Location) (log store.Location, err error) {
	var before query.Range
	if f.text != "" {
		now := zoneOf(cmd).now()
		if before, err = query.ParseRange(f.text, now); err != nil {
			for _, guess := range []string{"@" + f.text, "@-" + f.text} {
				if r, err := query.ParseRange(guess, now); err == nil && r.Single && r.From.Time.Before(now) {
					return loc, badUsage(cmd, "--before: %q is not an OFFSET; for a time, write %s", f.text, human.ShellQuote(guess))
				}
			}
			return loc, badUsage(cmd, "--before: %w", err)
		}
		if !before.Single {
			return loc, badUsage(cmd, "--before: %q is a range; expected one OFFSET or @TIME", f.text)
		}
	}
	f.bound = before.From
	if !jsonl.IsDefaultField(f.field.TimeField) && f.bound.Kind != query.AtTime {
		flags := jsonl.TimeFlags(f.field.TimeField)
		err = fmt.Errorf("%s: %s requires --before @TIME", cmd.Name(), strings.Fields(flags)[0])
		if cmd.Flags().Lookup("max-age") != nil {
			err = fmt.Errorf("%w; --max-age uses the time of the last append to a segment", err)
		}
		return loc, &usageError{err, fmt.Sprintf("for example: jlq %s --before @-24h %s LOG", cmd.Name(), flags)}
	}
	if cmd.Name() != "trim" && zoneOf(cmd).named == nil { // Nothing is deleted, so the machine's zone is good enough.
		local, err := grammar.Zone("local")
		if err != nil {
			return loc, err
		}
		f.field.TimeField = jsonl.WithZone(f.field.TimeField, local)
	}
	log, whole, err := within(loc, before.Partition)
	if err == nil && whole && f.bound.Kind == query.AtOffset {
		err = ambiguousOffset(log, f.text)
	}
	return log, err
}

// offset resolves --before in log. It returns 0 if the flag is not set.
func (f *beforeFlags) offset(ctx context.Context, log *reader.Log) (uint64, error) {
	switch {
	case f.text == "", f.bound.Kind == query.AtOffset:
		return f.bound.N, nil
	case f.bound.Kind == query.AtTime:
		return log.TrimOffset(ctx, reader.TimeRange{Since: f.bound.Time, Field: f.field.Name, Format: f.field.Format, Scan: f.scan})
	}
	span, err := query.Range{From: f.bound}.Resolve(ctx, log, reader.TimeRange{})
	return span.From, err
}
