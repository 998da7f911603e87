package mirror

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
)

// judgeID decides whether the destination may take the ID of the source. The destination is already
// known to be an earlier state of the source. common holds the hashes of the last records that
// both have, which are equal. held means that the source has the mirror's consumer group, which shows that an earlier
// run accepted this source. doubt is a warning for the user, or "". The first matching row applies:
//
//	the destination never had a record, or has a checkpoint of the same audit log  accepted
//	the source has a provisional ID or none                                        accepted
//	an older release made the destination, and the logs share two different
//	records or the source has the mirror's group                                   accepted
//	the logs share two different records, or every record of the destination       accepted with a warning
//	any other case                                                                 refused
//
// The second row also gives a warning if the source has dropped every record of the destination and lacks the mirror's
// group. Different records means two that differ from each other. A provisional ID is one that a log got after its
// creation, so its earlier copies have other IDs.
func (l *link) judgeID(common []string, held bool) (doubt string, err error) {
	if l.destID != "" && l.destID == l.identity.Log || l.next == 0 || l.signed != nil {
		return "", nil // for an audit log, the checkpoints have already shown that it is the same log
	}
	// An erased record has no hash, because it matches any record of its length.
	common = slices.DeleteFunc(slices.Clone(common), func(check string) bool { return check == "" })
	// Unrelated logs can share a header or a heartbeat, so one repeated record proves nothing.
	varied := slices.ContainsFunc(common, func(check string) bool { return check != common[0] })
	switch {
	case !replaced(l.destID, l.identity.Log):
		if len(common) == 0 && !l.empty() && !held && !l.source.plain {
			doubt = "the source has dropped or erased the last records of the copy, and has no group of this mirror, so nothing shows that it is the same log"
		}
		return doubt, nil
	case l.destID.Provisional() && (varied || held):
		return "", nil
	case l.empty():
		return fmt.Sprintf("%s, but it has no records, so mirror treats it as a copy from offset %d on", l.otherID(), l.next), nil
	case varied, uint64(len(common)) == l.next-l.start:
		return l.otherID() + ", but its last records are the same, so mirror treats it as a copy", nil
	}
	return "", diverged(l.from, l.to, "%s, and no records show that they are the same log", l.otherID())
}

// copiedBefore reports whether an earlier run of the mirror accepted this source. The evidence is hold, the offsets
// that the mirror's consumer group has stored in the source.
func (l *link) copiedBefore(hold map[string]offsets.Entry) bool {
	for _, e := range hold {
		if !replaced(e.Log, l.identity.Log) {
			return true
		}
	}
	return false
}

// replaced reports whether an earlier ID (was) and the current one (now) prove that two logs are different. They prove
// nothing if either is empty, or if the current one is provisional, which means that the log got it after its creation.
func replaced(was, now position.ID) bool {
	return position.Position{Log: was}.Resume(position.State{Log: now}).Diverged()
}

func (l *link) otherID() string {
	return fmt.Sprintf("it began as another log than the source (ID %s, not %s)", l.destID, l.identity.Log)
}

// warnOfHistory logs a reason to doubt that the destination is a copy of the source. It does
// nothing if doubt is "".
func (l *link) warnOfHistory(doubt string) {
	if doubt != "" {
		notice.Log(l.Logger, notice.Newf(notice.PositionUnverified, l.to.String(), "%s", doubt))
	}
}

// adoptID gives the destination the ID of the source. The caller has already compared the two logs.
func (l *link) adoptID(ctx context.Context) error {
	id := l.identity.Log
	if id == "" || id == l.destID {
		return nil
	}
	err := l.detachGroups()
	if err == nil {
		err = l.to.setID(ctx, id)
	}
	if errors.Is(err, fs.ErrPermission) { // a user may be allowed only to append
		l.warnOfHistory("cannot store the ID of the source, so its cursors may not work in the copy: " + err.Error())
	} else if err != nil {
		return err
	}
	l.destID = id
	return nil
}

// detachGroups removes the old ID of the destination from the offsets of its groups, which would otherwise conclude
// from the new ID that the log was replaced. Each group still verifies the last record that it consumed.
func (l *link) detachGroups() error {
	// If the IDs conflict and the destination has dropped all its records, nothing shows that its
	// groups consumed this log. They then keep the old ID.
	if !replaced(l.destID, l.identity.Log) || l.empty() && l.next > 0 {
		return nil
	}
	detach := func(f *offsets.File) (changed bool) {
		for name, entries := range f.Groups {
			for key, e := range entries {
				if e.Log == l.destID {
					e.Log, changed = "", true
					f.Set(name, key, e)
				}
			}
		}
		return changed
	}
	paths, err := offsets.Locate(l.to.Location)
	if err != nil {
		return err
	}
	if file, _, err := offsets.Read(paths); err != nil || !detach(&file) {
		return err
	}
	_, err = offsets.Update(paths, 0, func(f *offsets.File) error {
		detach(f)
		return nil
	})
	return err
}

// confirmSource fails if the source was replaced or rewritten, so that the records just read may
// not continue the destination. Only local files need this, because they are opened by name. Other
// backends check each read.
func (l *link) confirmSource(ctx context.Context) error {
	if !l.source.local() {
		return nil
	}
	r, err := private.Of(l.source.Log).Resume(ctx, position.Position{Log: l.identity.Log, Offset: l.next, Check: l.lastCheck})
	if err == nil && r.Diverged() {
		return diverged(l.from, l.to, "%v", r.Err("the source changed during the copy"))
	}
	return err
}

// noteID checks a destination whose log ID conflicts with that of the source. It adds a finding, or logs a warning, if
// the destination may not be a copy of the source. The source holds the offsets [start, end).
func (c *checker) noteID(ctx context.Context, l *link, dest *openLog, start, end uint64) (err error) {
	l.destID, err = private.Of(dest.Log).ID(ctx)
	if err != nil || !replaced(l.destID, l.identity.Log) {
		return err
	}
	var doubt string
	common, err := l.commonRecords(ctx, dest, start, end)
	switch {
	case errors.As(err, new(*DivergedError)):
		err = diverged(l.from, l.to, "%s", l.otherID())
	case isDamage(err), errors.As(err, new(*partition.RangeError)):
		return nil // the later comparison of all records reports this damage or trim
	case err == nil:
		doubt, err = l.judgeID(common, l.copiedBefore(c.storedHold()))
	}
	l.warnOfHistory(doubt)
	return c.note(l.to.String(), err)
}
