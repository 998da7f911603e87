package group

import (
	"errors"

	"example.com/jlq/internal/storage/offsets"
)

// readOffsets returns the offsets file. It logs any fallback to the previous version.
func (g *Group) readOffsets() (offsets.File, error) {
	f, fallback, err := offsets.Read(g.src.place)
	g.logFallback(fallback)
	return f, err
}

// readRegistered is like readOffsets, but fails if the group is not in the file.
func (g *Group) readRegistered() (offsets.File, error) {
	f, err := g.readOffsets()
	if err == nil && f.Groups[g.name] == nil {
		err = g.errNotRegistered()
	}
	return f, err
}

// updateOffsets changes the offsets file, durably and under its lock.
func (g *Group) updateOffsets(change func(*offsets.File) error) error {
	var refused error
	fallback, err := offsets.Update(g.src.place, g.opts.Mode, func(f *offsets.File) error {
		refused = change(f)
		return refused
	})
	g.logFallback(fallback)
	if err == nil || refused != nil || errors.Is(err, offsets.ErrDamaged) {
		return err
	}
	return &SaveError{Group: g.name, Path: g.src.place.File, Err: err}
}

// syncBackup makes the backup equal to the offsets file, so that no commit is lost if the
// file is damaged while the group is idle.
func (g *Group) syncBackup() error {
	if g.opts.NoCommit {
		return nil
	}
	err := offsets.Settle(g.src.place)
	if ifExists(err) == nil || errors.Is(err, offsets.ErrDamaged) { // the topic may have been deleted
		return nil
	}
	return &SaveError{Group: g.name, Path: g.src.place.File, Err: err}
}

func (g *Group) logFallback(fallback *offsets.Fallback) {
	if fallback != nil {
		g.opts.Logger.Warn(fallback.String(), "group", g.name)
	}
}
