package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
)

// Config holds the settings that are stored with a partition or a topic. Each field
// has the meaning of its namesake in [Options] or [Retention], and zero means that
// the setting is not stored. The JSON keys are those of 'jlq config --json'.
//
// [Open] uses each stored setting whose option is zero and not in
// [Options.Override]. Before each drop, a writer rereads the retention and hold limits that it took
// from them, so it obeys one that was raised or removed. If it cannot read them, it drops nothing, logs
// the error and keeps appending. Any other change applies from the next Open on.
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

// ConfigError reports an invalid jlq-config.json. It stops writers, but not readers.
// Correct the file, or replace it with [WriteConfig].
type ConfigError struct {
	Path string // of the file
	Err  error  // what is wrong with it
}

// Error implements error.
func (e *ConfigError) Error() string { return fmt.Sprintf("%s: invalid settings: %v", e.Path, e.Err) }

// Unwrap returns e.Err.
func (e *ConfigError) Unwrap() error { return e.Err }

// ReadConfig returns the settings of the partition or topic at path, and the file
// that holds them. The partitions of a topic share the topic's settings. If there is
// no such file, as for a plain file, both results are zero. An invalid file is a
// [*ConfigError]. ReadConfig takes no lock. opts may be nil.
func ReadConfig(path string, opts *Options) (c Config, file string, err error) {
	loc := store.Resolve(opts.withDefaults().FS, path)
	c, file, err = readConfig(loc)
	if err == nil && file == "" && !loc.Can(store.Segments) {
		_, err = loc.Stat() // the log may not exist
	}
	return c, file, err
}

// UpdateConfig calls change with the settings of the partition or topic at path,
// and stores the result atomically and durably unless change fails. It drops no
// records and works beside a running writer; see [Config].
// Concurrent updates run one at a time, and each waits for up to [Options.LockWait].
//
// If there is no log at path, UpdateConfig first creates an empty partition, unless
// [Options.NoCreate] is set. Mode and AllowNetwork also apply. opts may be nil.
//
// The error is a [*ConfigError] if the stored settings are invalid. It matches
// [ErrNoSegments] for a plain file, and [fs.ErrInvalid] for a negative value, for
// a new age that [Retention.MaxAge] refuses, or for one partition of a topic.
//
// On a cluster, change is called again if another process has updated the settings meanwhile. A setting that needs
// segments is refused with an error that matches cluster.ErrNeedsFiles.
func UpdateConfig(path string, opts *Options, change func(*Config) error) error {
	o := opts.withDefaults()
	return saveConfig(store.Resolve(o.FS, path), o, false, change)
}

// WriteConfig is like [UpdateConfig], but replaces all settings, even invalid ones.
func WriteConfig(path string, opts *Options, c Config) error {
	o := opts.withDefaults()
	return saveConfig(store.Resolve(o.FS, path), o, true, func(old *Config) error { *old = c; return nil })
}

// SetCopiesConfig tells [UpdateConfig] that the new settings are those of another log, so that it accepts any age.
func (o *privateOptions) SetCopiesConfig() { o.copiesConfig = true }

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

// rereadLimits replaces the limits of r that are in taken with those that a local log stores now, but with none
// below the one that the log was opened with. A lower limit in a mirror's copy, for example, may come from its source.
func (t *target) rereadLimits(r *Retention, taken Setting) error {
	if taken == 0 {
		return nil
	}
	c, _, err := readConfig(t.loc)
	if err != nil {
		return fmt.Errorf("nothing was dropped, because the stored limits cannot be read: %w", err)
	}
	stored, opened := settings.Values(c), t.opts.Retention.values()
	stored = stored.With(stored.Stricter(taken, opened), opened)
	r.setValues(r.values().With(taken, stored))
	return nil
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

// apply copies each nonzero setting to o if its option is zero and not in
// o.Override. It returns the settings that it copied.
func (c Config) apply(o *Options) Setting {
	r := &o.Retention
	return o.fillOption(SettingSegmentBytes, &o.SegmentBytes, c.SegmentBytes) |
		o.fillOption(SettingSegmentRecords, &o.SegmentRecords, c.SegmentRecords) |
		o.fillOption(SettingSegmentAge, &o.SegmentAge, c.SegmentAge) |
		o.fillOption(SettingMaxBytes, &r.MaxBytes, c.MaxBytes) |
		o.fillOption(SettingMaxRecords, &r.MaxRecords, c.MaxRecords) |
		o.fillOption(SettingMaxSegments, &r.MaxSegments, c.MaxSegments) |
		o.fillOption(SettingMaxAge, &r.MaxAge, c.MaxAge) |
		o.fillOption(SettingMaxHeldBytes, &r.MaxHeldBytes, c.MaxHeldBytes) |
		o.fillOption(SettingMaxHeldAge, &r.MaxHeldAge, c.MaxHeldAge) |
		o.fillOption(SettingCompress, &o.Compress, c.Compress) |
		o.fillOption(SettingSearchIndex, &o.SearchIndex, c.SearchIndex)
}

// fillOption sets *option to stored and returns s, unless stored is zero, the option is already
// set, or o overrides s. In those cases it returns 0.
func (o *Options) fillOption[T comparable](s Setting, option *T, stored T) Setting {
	var zero T
	if stored == zero || *option != zero || o.Override&s != 0 {
		return 0
	}
	*option = stored
	return s
}

const maxConfigBytes = 64 << 10

// readConfig returns the settings that apply to the log at loc, and the file that holds them. Both
// are zero if there is no such file.
func readConfig(loc store.Location) (c Config, file string, err error) {
	if !loc.Can(store.Retention) {
		return Config{}, "", nil
	}
	if !loc.Can(store.Segments) {
		file := settingsOwner(loc).Join(filename.Config)
		data, err := file.Read(maxConfigBytes)
		return parseConfig(file.String(), data, err)
	}
	fsys, path := loc.FS(), loc.Path()
	dir, err := configDir(loc)
	if errors.Is(err, ErrNoSegments) {
		return Config{}, "", nil
	}
	if err != nil {
		return Config{}, "", err
	}
	file = filepath.Join(dir, filename.Config)
	if dir != path {
		// A partition of a topic must not have its own settings. Ignoring such a file could drop
		// records that its author meant to keep, so it is an error.
		own := filepath.Join(path, filename.Config)
		if _, err := fsys.Lstat(own); err == nil {
			return Config{}, "", fmt.Errorf("%s: the partitions of a topic share the settings in %s; move or remove this file", own, file)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return Config{}, "", err
		}
	}
	data, err := vfs.ReadFile(fsys, file, maxConfigBytes)
	return parseConfig(file, data, err)
}

// settingsOwner returns the topic that loc is a partition of, or else loc itself, for a log on a
// cluster or in object storage. It needs no I/O: on those backends, a name with exactly one slash always means TOPIC/PARTITION.
func settingsOwner(loc store.Location) store.Location {
	if strings.Count(loc.Name(), "/") == 1 {
		return loc.Dir()
	}
	return loc
}

// configDir returns the directory that holds the settings of the local log at loc. That is the
// directory of its topic, if it has one, and otherwise its own. For a plain file, the error matches
// ErrNoSegments.
func configDir(loc store.Location) (string, error) {
	fsys, path := loc.FS(), loc.Path()
	// The partitions of a topic are named by numbers. A directory with any other name needs no
	// search for a topic, which saves most writers that cost.
	name := filepath.Base(filepath.Clean(path))
	if _, numbered := offsets.ParsePartition(name); !numbered && name != "." && name != ".." {
		if info, err := fsys.Lstat(filepath.Clean(path)); err == nil && info.Mode.IsDir() {
			return path, nil
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	info, err := fsys.Stat(path)
	if err != nil {
		return "", err
	}
	if !info.Mode.IsDir() {
		return "", &fs.PathError{Op: "configure", Path: path, Err: ErrNoSegments}
	}
	topic, err := offsets.Locate(loc)
	// If the error is a damaged topic.json, use the directory of that file anyway, so that the partition remains writable.
	if e, ok := errors.AsType[*fs.PathError](err); ok && !errors.Is(err, syscall.EIO) && filepath.Base(e.Path) == filename.Topic && filepath.Dir(e.Path) != filepath.Clean(path) {
		if _, statErr := fsys.Stat(e.Path); statErr == nil {
			return filepath.Dir(e.Path), nil
		}
	}
	return topic.Dir.Path(), err
}

// parseConfig parses the settings in file, given the data and the error from reading it. It returns
// them with the name of the file. If the file is missing, both are zero.
func parseConfig(file string, data []byte, err error) (Config, string, error) {
	var values settings.Values
	if err == nil {
		values, err = settings.Parse(data)
	} else if !errors.Is(err, vfs.ErrTooLarge) {
		return Config{}, "", ignoreMissing(err)
	}
	if err == nil {
		return Config(values), file, nil
	}
	if errors.Is(err, ErrNewerFormat) {
		return Config{}, "", &fs.PathError{Op: "read", Path: file, Err: err}
	}
	return Config{}, "", &ConfigError{Path: file, Err: err}
}

// saveConfig applies change to the settings of the log at loc, and stores the result in
// jlq-config.json under a lock. If replace is set, invalid stored settings count as empty instead
// of being an error.
//
// The effect of a power loss before each step:
//
//	create a missing log          nothing has changed
//	create the lock file          the log exists, with the old settings or none
//	write and sync a new file     the same; an empty lock file may remain
//	rename it to jlq-config.json  the same; a temporary file may remain and is ignored
//	sync the directory            the old or the new settings, complete
func saveConfig(loc store.Location, opts Options, replace bool, change func(*Config) error) (err error) {
	path := loc.Path()
	t := &target{opts: opts, loc: loc, local: segment.LocalLog{Path: path}}
	o := &t.opts
	if err := loc.Need("configure", store.Retention); err != nil {
		return err
	}
	if !loc.Can(store.Segments) {
		return saveClusterConfig(loc, o, replace, change)
	}
	switch dir, err := configDir(loc); {
	case errors.Is(err, fs.ErrNotExist) && !o.NoCreate:
		if foreign.LinesName(path) {
			return &fs.PathError{Op: "configure", Path: path, Err: ErrNoSegments}
		}
	case err != nil:
		return err
	case dir != path:
		return errSharedSettings(path, dir)
	}
	if err := t.refuseNetwork(); err != nil {
		return err
	}
	waiter := newHandoff(o.LockWait, func(err error) { o.Logger.Info("waiting to store the settings", "log", path, "error", err) })

	// A topic's settings are guarded by the topic's lock, which also prevents its deletion
	// meanwhile. A partition has a separate lock file for them. New files get the owner and mode of
	// model.
	file := filepath.Join(path, filename.Config)
	model, lock := filepath.Join(path, filename.Topic), filepath.Join(path, filename.TopicLock)
	_, err = o.FS.Stat(model)
	if errors.Is(err, fs.ErrNotExist) {
		model, lock = filepath.Join(path, filename.Partition), file+filename.LockExt
		err = waiter.wait(func() error { // retry while another process that is creating the log holds its lock
			if _, err := o.FS.Stat(model); !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			created, err := Open(path, &Options{Override: AllSettings, NoCreate: o.NoCreate, Mode: o.Mode, AllowNetwork: o.AllowNetwork, Logger: o.Logger, FS: o.FS})
			if err != nil {
				return err
			}
			return created.Close()
		})
	}
	if err != nil {
		return err
	}
	like := vfs.Like(o.FS, model)
	f, err := like.Open(lock, os.O_RDONLY|os.O_CREATE, 0)
	if err != nil {
		return err
	}
	var locks segment.Locks
	defer func() { err = errors.Join(err, locks.Release()) }()
	if err := errors.Join(f.Close(), waiter.wait(func() error { return locks.Take(o.FS, lock) })); err != nil {
		return err
	}

	c, _, err := readConfig(loc)
	data, err := changeConfig(loc, o, c, err, replace, change)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(like, file, data, 0)
}

// saveClusterConfig applies change to the settings of a log on a cluster, whose backend updates small
// files atomically and needs no lock. It first creates the log if that is missing. A crash between
// the two steps leaves a new log without settings.
func saveClusterConfig(loc store.Location, o *Options, replace bool, change func(*Config) error) error {
	_, err := loc.Stat()
	if errors.Is(err, fs.ErrNotExist) && !o.NoCreate && !strings.Contains(loc.Name(), "/") {
		if _, err := changeConfig(loc, o, Config{}, nil, replace, change); err != nil {
			return err // the change is tried first, so that refused settings create no log
		}
		_, err = loc.OpenOrCreateLog(context.Background(), 0)
	}
	if err != nil {
		return err
	}
	if owner := settingsOwner(loc); owner.Name() != loc.Name() {
		return errSharedSettings(loc.String(), owner.String())
	}
	file := loc.Join(filename.Config)
	return file.Update(0, func(old []byte) ([]byte, error) {
		var c Config
		var err error
		if old != nil {
			c, _, err = parseConfig(file.String(), old, nil)
		}
		return changeConfig(loc, o, c, err, replace, change)
	})
}

// changeConfig applies change to c, checks the result, and returns it as the new content of
// jlq-config.json. c and err are the result of reading that file. If replace is set, an err that
// reports invalid settings is ignored.
func changeConfig(loc store.Location, o *Options, c Config, err error, replace bool, change func(*Config) error) ([]byte, error) {
	if _, invalid := errors.AsType[*ConfigError](err); err != nil && !(invalid && replace) {
		return nil, err
	}
	before := settings.Values(c)
	if err := change(&c); err != nil {
		return nil, err
	}
	if !o.copiesConfig {
		// An age that is stored already must not block a change of another setting.
		after := settings.Values(c)
		lowered := after.Stricter(AllSettings, before) | SettingMaxSegments
		if err := after.With(^lowered, settings.Values{}).CheckAges(); err != nil {
			return nil, fmt.Errorf("%s: %w", loc, err)
		}
	}
	if refused := settings.Values(c).Among(settings.NeedSegments); refused != 0 && !loc.Can(store.Segments) {
		return nil, loc.Error("configure", errNeedsSegments(refused))
	}
	data := settings.Encode(settings.Values(c))
	if _, err := settings.Parse(data); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", loc, fs.ErrInvalid, err)
	}
	return data, nil
}

func errSharedSettings(path, topic string) error {
	return fmt.Errorf("%s: %w: the partitions of a topic share their settings; configure the topic %s instead", path, fs.ErrInvalid, topic)
}

func errNeedsSegments(s Setting) error {
	return fmt.Errorf("%v: %w, or use only keep-bytes, keep-records, max-age and the max-held limits", s, store.ErrNeedsFiles)
}
