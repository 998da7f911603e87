package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// settingsPlan says what becomes of the settings of a source.
type settingsPlan struct {
	all            partition.Config // all settings of the source, even those that have no effect there
	usable, unused partition.Config // those that do and do not have an effect in the destination
	// own means that the destination's settings differ from usable and are left alone, because someone other than a
	// mirror chose them.
	own   bool
	stale bool  // the destination's settings must be replaced by the field usable
	err   error // why the settings of either log are unknown
}

// settingsDigest returns a short hash of c, or "" if it has no settings.
func settingsDigest(c partition.Config) string {
	if c == (partition.Config{}) {
		return ""
	}
	return position.Check(settings.Encode(settings.Values(c)))
}

// settingNames returns the flag names of the settings that c has.
func settingNames(c partition.Config) string {
	return cmp.Or(settings.Values(c).Among(partition.AllSettings).String(), "none")
}

// mixSettings returns c, with the settings that mask selects taken from other.
func mixSettings(c partition.Config, mask settings.Mask, other partition.Config) partition.Config {
	return partition.Config(settings.Values(c).With(mask, settings.Values(other)))
}

// lostSettings reports whether the source s has lost its settings file: it has none, yet a mirror stored the settings
// of dest.
func (s *snapshot) lostSettings(dest *snapshot) bool {
	none := partition.Config{}
	return !s.hasSettings && s.settings == none && s.ledger.Unused == none && dest.settings != none && dest.ledger.Has(filename.Config, settingsDigest(dest.settings))
}

func (j *job) planSettings(source, dest *snapshot) (p settingsPlan) {
	p.err = cmp.Or(source.settingsErr, dest.settingsErr)
	if p.err != nil {
		return p
	}
	if source.lostSettings(dest) {
		p.err = errors.New("the source has lost its settings, so the copy keeps them; restore the source, or run 'jlq config --reset' on the copy")
		return p
	}
	p.all = mixSettings(source.settings, j.from.inertSettings, source.ledger.Unused)
	p.usable = mixSettings(p.all, j.to.inertSettings, partition.Config{})
	p.unused = mixSettings(partition.Config{}, j.to.inertSettings, p.all)
	if p.usable != dest.settings {
		// Replace only settings that a mirror stored, or fill in those of a copy that never had any. If someone removed
		// the settings from the copy, do not store them again, because their retention limits would delete records.
		digest := settingsDigest(dest.settings)
		p.stale = digest == "" && dest.ledger.Copied[filename.Config] == nil || replaceable(source, dest, filename.Config, digest)
		// A user may have confirmed a limit that a mirror stored. Only the reversal of a migration replaces that.
		if dest.ledger.Limits.Claims(dest.settings) && !source.ledger.Has(filename.Config, digest) {
			p.stale = false
		}
		p.own = !p.stale
	}
	return p
}

// storeSettings stores the settings in the destination if p says that they are stale, and records in l a hash of the
// settings that a mirror has stored there.
func (j *job) storeSettings(p settingsPlan, dest *snapshot, l *mirrorfile.Ledger) error {
	if p.stale {
		p.err = j.replaceSettings(dest, p.usable)
	}
	if p.err != nil {
		return fmt.Errorf("%s: the settings are not copied: %w", j.to, p.err)
	}
	if p.unused != l.Unused && p.unused != (partition.Config{}) {
		j.Logger.Info("some settings have no effect on a cluster; they are kept for a copy to local files", "log", j.to.String(), "names", settingNames(p.unused))
	}
	l.Unused = p.unused
	switch {
	case p.own && p.all != partition.Config{}:
		j.warnOnce("the settings are not copied, because the copy has its own; change them with 'jlq config'", "log", j.to.String())
	case p.own:
	case p.all == partition.Config{}:
		delete(l.Copied, filename.Config)
	case p.all == p.usable:
		l.Copied[filename.Config] = []string{settingsDigest(p.all)}
	default:
		// Also list the digest of the source's full settings, including those that the destination cannot use. A later
		// mirror from the destination back to the source may then replace the source's settings.
		l.Copied[filename.Config] = []string{settingsDigest(p.usable), settingsDigest(p.all)}
	}
	if p.stale {
		j.Logger.Info("copied the settings", "log", j.to.String(), "settings", settingNames(p.usable))
	}
	return nil
}

// replaceSettings gives the destination the settings want, unless its own have changed since dest was read.
func (j *job) replaceSettings(dest *snapshot, want partition.Config) error {
	_, local := j.to.backend.(directory) // A mirror drops no records anywhere else.
	hadLimits := local && settings.Values(dest.settings).Has(mirrorfile.AllLimits)
	// List the limits first. After a crash, the next run would take an unlisted value for one that a user has set.
	if hadLimits || local && settings.Values(want).Has(mirrorfile.AllLimits) {
		if err := j.listCopiedLimits(dest.paths, dest.settings, want); err != nil {
			return err
		}
	}
	err := partition.UpdateConfig(j.to.Path(), &partition.Options{NoCreate: true, AllowNetwork: j.AllowNetwork, FS: j.fs}, func(c *partition.Config) error {
		if *c != dest.settings && *c != want {
			return errors.New("they were changed during the copy")
		}
		*c = want
		return nil
	})
	if err != nil || !hadLimits {
		return err
	}
	return j.listCopiedLimits(dest.paths, want)
}

// readSettings returns the settings and the ledger of a log. They are empty if it cannot be located, which the steps
// that need that log report.
func (j *job) readSettings(log endpoint) (s *snapshot, err error) {
	s = new(snapshot)
	if !log.Can(store.Retention) {
		return s, nil
	}
	s.paths, err = offsets.Locate(log.Location)
	if err != nil {
		s.settingsErr = ignore(err, fs.ErrNotExist)
		return s, nil
	}
	var file string
	s.settings, file, s.settingsErr = partition.ReadConfig(log.Path(), &partition.Options{FS: j.fs})
	s.hasSettings = file != ""
	s.ledger, err = mirrorfile.Read(s.paths)
	return s, err
}

// chooseWriter sets j.writer, the options with which the destination is written unless it has retention limits of its
// own. Copied segment limits apply from the first record on. Copied retention limits never apply: they
// could drop records that the source still has, or that a group needs before it is copied. A copy
// may thus grow far beyond them, so it gets segments of the default size instead of derived ones.
func (*files) chooseWriter(j *job) error {
	dest, err := j.readSettings(j.to)
	if err != nil {
		return err
	}
	j.writer.Override = mirrorfile.AllLimits
	j.writer.SegmentBytes = settings.Values(dest.settings).SegmentBytesOrDefault()
	if !j.Groups {
		return nil
	}
	source, err := j.readSettings(j.from)
	if p := j.planSettings(source, dest); err == nil && p.err == nil && !p.own {
		c := settings.Values(p.usable)
		j.writer = partition.Options{
			Override: partition.AllSettings, SegmentBytes: c.SegmentBytesOrDefault(), SegmentRecords: c.SegmentRecords, SegmentAge: c.SegmentAge,
			Compress: c.Compress, SearchIndex: c.SearchIndex,
		}
	}
	return err
}
