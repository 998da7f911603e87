package partition

import (
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/units"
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
}

// Setting identifies a field of [Config]. Combine settings with | to form a set.
type Setting uint32

// The settings, and common sets of them.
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

	SegmentLimits   = SettingSegmentBytes | SettingSegmentRecords | SettingSegmentAge
	RetentionLimits = SettingMaxBytes | SettingMaxRecords | SettingMaxSegments | SettingMaxAge
	AllSettings     = ^Setting(0)
)

// configField is a setting's flag name and a pointer to its value.
type configField struct {
	name  string
	value any
}

// fields returns the fields of c that are in set.
func (c *Config) fields(set Setting) iter.Seq2[Setting, configField] {
	return func(yield func(Setting, configField) bool) {
		for i, f := range []configField{ // in the order of the constants
			{"segment-bytes", &c.SegmentBytes}, {"segment-records", &c.SegmentRecords}, {"segment-age", &c.SegmentAge},
			{"keep-bytes", &c.MaxBytes}, {"keep-records", &c.MaxRecords}, {"keep-segments", &c.MaxSegments}, {"max-age", &c.MaxAge},
			{"max-held-bytes", &c.MaxHeldBytes}, {"max-held-age", &c.MaxHeldAge}, {"compress", &c.Compress},
		} {
			if s := Setting(1) << i; set&s != 0 && !yield(s, f) {
				return
			}
		}
	}
}

// String returns the flag names of the settings in s, such as "keep-bytes,max-age".
func (s Setting) String() string {
	var names []string
	for _, f := range new(Config).fields(s) {
		names = append(names, f.name)
	}
	return strings.Join(names, ",")
}

// Set parses text as the value of the settings in s. The syntax is that of the
// flags, such as "64M", "1000", "7d" or "true". "0" unsets any setting. After an
// error, c is unchanged.
func (c *Config) Set(s Setting, text string) (err error) {
	next := *c
	for _, f := range next.fields(s) {
		switch v := f.value.(type) {
		case *int64:
			*v, err = units.ParseSize(text, 0, math.MaxInt64)
		case *time.Duration:
			*v, err = units.ParseAge(text)
		case *uint64:
			if *v, err = strconv.ParseUint(text, 10, 64); err != nil {
				err = fmt.Errorf("%q is not a number of records", text)
			}
		case *int:
			if *v, err = strconv.Atoi(text); err != nil || *v < 0 {
				err = fmt.Errorf("%q is not a number of segments", text)
			}
		case *bool:
			if *v, err = strconv.ParseBool(text); err != nil {
				err = fmt.Errorf("%q is not true or false", text)
			}
		}
		if err != nil {
			return err
		}
	}
	*c = next
	return nil
}

// Get returns the first nonzero setting in s, in the syntax of [Config.Set]. It
// returns "" if there is none.
func (c Config) Get(s Setting) string {
	for _, f := range c.fields(s) {
		var text string
		switch v := f.value.(type) {
		case *int64:
			text = units.Size(*v)
		case *time.Duration:
			text = units.Age(*v)
		case *uint64:
			text = strconv.FormatUint(*v, 10)
		case *int:
			text = strconv.Itoa(*v)
		case *bool:
			text = strconv.FormatBool(*v)
		}
		if text != "0" && text != "false" {
			return text
		}
	}
	return ""
}

// Has reports whether any setting in s is nonzero.
func (c Config) Has(s Setting) bool { return c.Get(s) != "" }

// Apply copies each nonzero setting to o if its option is zero and not in
// o.Override. It returns the settings that it copied.
func (c Config) Apply(o *Options) Setting {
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
		fillOption(o, SettingCompress, &o.Compress, c.Compress)
}

func fillOption[T comparable](o *Options, s Setting, option *T, stored T) Setting {
	var zero T
	if stored == zero || *option != zero || o.Override&s != 0 {
		return 0
	}
	*option = stored
	return s
}

// applyConfig completes the options of a writer with the stored settings.
func (p *Partition) applyConfig() error {
	if p.place.Bare || p.opts.Override == AllSettings {
		return nil
	}
	c, _, err := ReadConfig(p.place.Path, &p.opts)
	if err != nil {
		return err
	}
	p.configured = c.Apply(&p.opts)
	if p.configured&RetentionLimits != 0 && !p.opts.hasSegmentLimit() {
		p.warn("the stored retention limits drop only sealed segments, and no segment limit is set; store one with 'jlq config --segment-bytes'")
	}
	return nil
}

// idleStart is how long a writer that stores nothing delays stored retention and
// compression. Without a limit, the records of an idle service would never expire.
const idleStart = time.Minute

// awaitUse blocks until background retention and compression may start; see
// [Config]. It returns false if quit was closed and no record has been stored.
// It polls, so that appends pay nothing for it.
func (p *Partition) awaitUse(quit <-chan struct{}) bool {
	if p.configured&^SegmentLimits == 0 {
		return true
	}
	used := func() bool { return p.write.Stats().Records > 0 }
	idle := time.After(idleStart)
	for delay := time.Millisecond; !used(); delay = min(2*delay, time.Second) {
		select {
		case <-time.After(delay):
		case <-idle:
			return true
		case <-quit:
			// Buffered records count once they are flushed. Close reports a failure.
			return used() || p.opts.Sync == SyncBuffered && p.write.Sync() == nil && used()
		}
	}
	return true
}
