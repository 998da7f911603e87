package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// settingsPlan says what becomes of the settings of a source.
type settingsPlan struct {
	all            settings.Values // the settings to copy, even those that have no effect in the source
	withheld       settings.Mask   // the limits of the source that are left out, because they are those of a backup
	usable, unused settings.Values // those that do and do not have an effect in the destination
	// own means that the destination's settings differ from usable and are left alone, because someone other than a
	// mirror chose them.
	own   bool
	stale bool          // the destination's settings must be replaced by the field usable
	lost  settings.Mask // the limits that a user set in a local destination, and that this replacement ends
	err   error         // why the settings of either log are unknown
}

// settingNames returns the flag names of the settings that c has.
func settingNames(c settings.Values) string {
	return cmp.Or(c.Among(partition.AllSettings).String(), "none")
}

// settingFlags returns the flags of 'jlq config' that store those settings of c that mask selects.
func settingFlags(c settings.Values, mask settings.Mask) string {
	var words []string
	for s := settings.Mask(1); s <= partition.SettingSearchIndex; s <<= 1 {
		switch value := c.Text(s & mask); value {
		case "":
		case "true":
			words = append(words, "--"+s.String())
		default:
			words = append(words, "--"+s.String(), value)
		}
	}
	return strings.Join(words, " ")
}

// findBackupLimits sets s.backupLimits from the settings and the ledger.
func (s *snapshot) findBackupLimits() {
	if claimed := s.ledger.Limits.Claimed(s.settings); claimed != 0 && s.ledger.Role(s.paths) != mirrorfile.Original {
		s.backupLimits = claimed
	}
}

// lostSettings reports whether the source s has lost its settings file: it has none, yet a mirror stored the settings
// of dest.
func (s *snapshot) lostSettings(dest *snapshot) bool {
	none := settings.Values{}
	return !s.hasSettings && s.settings == none && s.ledger.Unused == none && dest.settings != none && dest.ledger.Has(filename.Config, mirrorfile.Digest(dest.settings))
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
	if !j.Groups {
		p.withheld = source.backupLimits
	}
	p.all = source.settings.With(j.from.inertSettings, source.ledger.Unused)
	p.all = p.all.With(p.withheld, settings.Values{})
	p.usable = p.all.With(j.to.inertSettings, settings.Values{})
	p.unused = settings.Values{}.With(j.to.inertSettings, p.all)
	if p.usable != dest.settings {
		// Replace only settings that a mirror stored, or fill in those of a copy that never had any. If someone removed
		// the settings from the copy, do not store them again, because their retention limits would delete records.
		digest := mirrorfile.Digest(dest.settings)
		unset := digest == "" && dest.ledger.Copied[filename.Config] == nil
		// A user may have confirmed a limit that a mirror stored, which makes it the destination's own.
		copied := dest.ledger.Has(filename.Config, digest) && dest.ledger.Limits.Claimed(dest.settings) == 0
		// If the source got these settings from the destination, a migration is being reversed, and they are outdated.
		// But if the destination already had them as a mirror's copy, it is a backup that the source was restored from.
		reversed := source.ledger.Has(filename.Config, digest) && (digest == "" || digest != dest.ledger.Chosen)
		p.stale = unset || copied || reversed
		p.own = !p.stale
	}
	if _, local := j.to.backend.(directory); local && p.stale {
		p.lost = dest.ledger.Limits.Claimed(dest.settings)
	}
	return p
}

// storeSettings stores the settings in the destination if p says that they are stale, and records in l a hash of the
// settings that a mirror has stored there.
func (j *job) storeSettings(p settingsPlan, source, dest *snapshot, l *mirrorfile.Ledger) error {
	if p.stale {
		p.err = j.replaceSettings(dest, p.usable)
	}
	if p.err != nil {
		return fmt.Errorf("%s: the settings are not copied: %w", j.to, p.err)
	}
	if p.unused != l.Unused && p.unused != (settings.Values{}) {
		j.Logger.Info("some settings have no effect on a cluster; they are kept for a copy to local files", "log", j.to.String(), "names", settingNames(p.unused))
	}
	l.Unused = p.unused
	if digest := mirrorfile.Digest(dest.settings); digest != "" && !dest.ledger.Has(filename.Config, digest) {
		l.Chosen = digest
	}
	if !p.own {
		l.Declined = ""
	}
	switch {
	case p.own:
		// The warning is repeated only when the source's settings change. One that nobody can see does not count.
		if digest := mirrorfile.Digest(p.all); digest != "" && digest != l.Declined && j.Logger != notice.NoLogger {
			j.Logger.Warn("the settings are not copied, because the copy has its own; change them with 'jlq config'", "log", j.to.String())
			l.Declined = digest
		}
	case p.all == settings.Values{}:
		delete(l.Copied, filename.Config)
	case p.all == p.usable:
		l.Copied[filename.Config] = []string{mirrorfile.Digest(p.all)}
	default:
		// Also list the digest of the source's full settings, including those that the destination cannot use. A later
		// mirror from the destination back to the source may then replace the source's settings.
		l.Copied[filename.Config] = []string{mirrorfile.Digest(p.usable), mirrorfile.Digest(p.all)}
	}
	if p.stale {
		j.reportSettings(p, dest)
	}
	if p.withheld != 0 && !p.own && !j.Follow {
		j.Logger.Info(fmt.Sprintf("the limit %s is not copied, because it was set in a backup", settingFlags(source.settings, p.withheld)), "log", j.to.String())
	}
	return nil
}

// reportSettings says that the settings of dest were replaced as p had planned. It names the limits, because the first
// writer of a restored log drops records by them.
func (j *job) reportSettings(p settingsPlan, dest *snapshot) {
	message := "copied the settings: " + cmp.Or(settingFlags(p.usable, partition.AllSettings), "none")
	if _, local := j.to.backend.(directory); local && p.usable.Has(partition.RetentionLimits) {
		message += "; mirror drops no records by these limits, but any other writer of this log does"
	}
	j.Logger.Info(message, "log", j.to.String())
	if p.lost != 0 {
		// No later run can repeat this, so it must not be discarded.
		notice.OrDefault(j.Logger).Warn(lostLimitsText(dest, p.lost), "log", j.to.String())
	}
}

// lostLimitsText says that the source's settings replace the given limits, which no mirror had stored in dest.
func lostLimitsText(dest *snapshot, lost settings.Mask) string {
	return fmt.Sprintf("the limit %s no longer applies here, because the source was copied from this log and has changed its settings since; "+
		"to drop records here by that limit, run 'jlq config %[1]s %s'", settingFlags(dest.settings, lost), human.ShellPath(dest.paths.Dir.String()))
}

// replaceSettings gives the destination the settings want, unless its own have changed since dest was read.
func (j *job) replaceSettings(dest *snapshot, want settings.Values) error {
	hadLimits := dest.settings.Has(settings.Limits)
	// List the limits first. After a crash, the next run would ask the user to confirm an unlisted value.
	if hadLimits || want.Has(settings.Limits) {
		if err := j.listCopiedLimits(dest.paths, dest.settings, want); err != nil {
			return err
		}
	}
	opts := &partition.Options{NoCreate: true, AllowNetwork: j.AllowNetwork, FS: j.fs}
	private.Of(opts).SetCopiesConfig()
	err := partition.UpdateConfig(j.to.Path(), opts, func(c *partition.Config) error {
		if now := settings.Values(*c); now != dest.settings && now != want {
			return errors.New("they were changed during the copy")
		}
		*c = partition.Config(want)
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
	s.readConfig(j.fs, log)
	s.ledger, err = mirrorfile.Read(s.paths)
	s.findBackupLimits()
	return s, err
}

// readConfig sets the fields of s that describe the settings of log.
func (s *snapshot) readConfig(fsys vfs.FS, log endpoint) {
	c, file, err := partition.ReadConfig(log.Path(), &partition.Options{FS: fsys})
	s.settings, s.hasSettings, s.settingsErr = settings.Values(c), file != "", err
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
	j.writer.Override = settings.Limits
	j.writer.SegmentBytes = dest.settings.SegmentBytesOrDefault()
	if !j.withGroups {
		return nil
	}
	source, err := j.readSettings(j.from)
	if p := j.planSettings(source, dest); err == nil && p.err == nil && !p.own {
		c := p.usable
		j.writer = partition.Options{
			Override: partition.AllSettings, SegmentBytes: c.SegmentBytesOrDefault(), SegmentRecords: c.SegmentRecords, SegmentAge: c.SegmentAge,
			Compress: c.Compress, SearchIndex: c.SearchIndex,
		}
	}
	return err
}
