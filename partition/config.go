package partition

import (
	"time"

	"example.com/jlq/internal/storage/settings"
)

// Config holds the settings that are stored with a partition or a topic. Each field
// has the meaning of its namesake in [Options] or [Retention], and zero means that
// the setting is not stored. The JSON keys are those of 'jlq config --json'.
//
// [Open] uses each stored setting whose option is zero and not in
// [Options.Override]. A writer keeps the settings that it was opened with.
//
// If a writer uses stored retention or compression, both start only after it has
// stored a record or has been open for a minute. A program that opens a log, fails
// to append and closes it therefore drops nothing.
//
// A log on a cluster accepts only MaxBytes, MaxRecords, MaxAge, MaxHeldBytes and MaxHeldAge.
// There, a writer that was opened with a retention limit follows later changes of the settings.
type Config struct {
	SegmentBytes   int64         `json:"segment_bytes"`
	SegmentRecords uint64        `json:"segment_records"`
	SegmentAge     time.Duration `json:"segment_age_ns"`
	MaxBytes       int64         `json:"keep_bytes"`
	MaxRecords     uint64        `json:"keep_records"`
	MaxSegments    int           `json:"keep_segments"`
	MaxAge         time.Duration `json:"max_age_ns"`
	MaxHeldBytes   int64         `json:"max_held_bytes"`
	MaxHeldAge     time.Duration `json:"max_held_age_ns"`
	Compress       bool          `json:"compress"`
	SearchIndex    bool          `json:"search_index"`
}

// Setting identifies a field of [Config]. Combine settings with | to form a set.
type Setting = settings.Mask

// The settings in the order of the fields of [Config], and common sets of them.
const (
	SettingSegmentBytes Setting = 1 << iota
	SettingSegmentRecords
	SettingSegmentAge
	SettingMaxBytes
	SettingMaxRecords
	SettingMaxSegments
	SettingMaxAge
	SettingMaxHeldBytes
	SettingMaxHeldAge
	SettingCompress
	SettingSearchIndex

	SegmentLimits   = SettingSegmentBytes | SettingSegmentRecords | SettingSegmentAge
	RetentionLimits = SettingMaxBytes | SettingMaxRecords | SettingMaxSegments | SettingMaxAge
	AllSettings     = ^Setting(0)
)

// apply copies each nonzero setting to o if its option is zero and not in
// o.Override. It returns the settings that it copied.
func (c Config) apply(o *Options) Setting {
	r := &o.Retention
	return fillOption(o, SettingSegmentBytes, &o.SegmentBytes, c.SegmentBytes) |
		fillOption(o, SettingSegmentRecords, &o.SegmentRecords, c.SegmentRecords) |
		fillOption(o, SettingSegmentAge, &o.SegmentAge, c.SegmentAge) |
		fillOption(o, SettingMaxBytes, &r.MaxBytes, c.MaxBytes) |
		fillOption(o, SettingMaxRecords, &r.MaxRecords, c.MaxRecords) |
		fillOption(o, SettingMaxSegments, &r.MaxSegments, c.MaxSegments) |
		fillOption(o, SettingMaxAge, &r.MaxAge, c.MaxAge) |
		fillOption(o, SettingMaxHeldBytes, &r.MaxHeldBytes, c.MaxHeldBytes) |
		fillOption(o, SettingMaxHeldAge, &r.MaxHeldAge, c.MaxHeldAge) |
		fillOption(o, SettingCompress, &o.Compress, c.Compress) |
		fillOption(o, SettingSearchIndex, &o.SearchIndex, c.SearchIndex)
}

// fillOption sets *option to stored and returns s, unless stored is zero, the option is already
// set, or o overrides s. In those cases it returns 0.
func fillOption[T comparable](o *Options, s Setting, option *T, stored T) Setting {
	var zero T
	if stored == zero || *option != zero || o.Override&s != 0 {
		return 0
	}
	*option = stored
	return s
}

// applyConfig completes t.opts with the settings that are stored with a local log. It returns which
// options it has set.
func (t *target) applyConfig() (configured Setting, err error) {
	if t.local.Plain || t.opts.Override == AllSettings {
		return 0, nil
	}
	c, _, err := readConfig(t.loc)
	if err != nil {
		return 0, err
	}
	return c.apply(&t.opts), nil
}

// storeLimits returns the retention limits of a log on a cluster: those of t.opts, completed with
// the settings that are stored now. It also returns which limits came from those settings.
func (t *target) storeLimits() (Retention, Setting, error) {
	o := t.opts
	if o.Override == AllSettings {
		return o.Retention, 0, nil
	}
	c, _, err := readConfig(t.loc)
	o.Override |= settings.NeedSegments
	configured := c.apply(&o)
	return o.Retention, configured, err
}
