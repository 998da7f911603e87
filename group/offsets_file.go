package group

import (
	"errors"
	"io/fs"

	"example.com/jlq/internal/storage/offsets"
)

// read returns the offsets file. It logs any fallback to the previous version.
func (g *Group) read() (offsets.File, error) {
	f, fallback, err := offsets.Read(g.src.place)
	g.tell(fallback)
	return f, err
}

// update changes the offsets file, durably and under its lock.
func (g *Group) update(change func(*offsets.File) error) error {
	var refused error
	fallback, err := offsets.Update(g.src.place, g.opts.Mode, func(f *offsets.File) error {
		refused = change(f)
		return refused
	})
	g.tell(fallback)
	if err == nil || refused != nil || errors.Is(err, offsets.ErrDamaged) {
		return err
	}
	return &SaveError{Group: g.name, Path: g.src.place.File, Err: err}
}

// settle makes the backup equal to the offsets file, so that no commit is lost if the
// file is damaged while the group is idle.
func (g *Group) settle() error {
	if g.opts.NoCommit {
		return nil
	}
	err := offsets.Settle(g.src.place)
	switch {
	case err == nil, errors.Is(err, offsets.ErrDamaged):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return nil // the topic was deleted
	}
	return &SaveError{Group: g.name, Path: g.src.place.File, Err: err}
}

func (g *Group) tell(fallback *offsets.Fallback) {
	if fallback != nil {
		g.opts.Logger.Warn(fallback.String(), "group", g.name)
	}
}
