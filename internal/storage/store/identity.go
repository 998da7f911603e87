package store

import (
	"context"
	"errors"
	"fmt"

	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

// Identity says what is at a location. A log and its mirror have the same Log and different Instances.
type Identity struct {
	// Log is the ID that a log shares with its copies. It is "" for a topic and for a plain file.
	Log position.ID
	// Instance identifies one copy of the log: a directory, a file, a NATS stream or a catalog in object storage. A
	// handle that was opened on one instance is not valid for another. A file system can reuse the value after a
	// deletion.
	Instance string
}

// Identify describes the log, topic or plain file that is at l now.
func (l Location) Identify(ctx context.Context) (Identity, error) {
	if b, ok := l.backend.(local); ok {
		return b.identify(l.name)
	}
	log, err := l.OpenLog(ctx)
	switch {
	case errors.Is(err, segment.ErrTopic) && l.Can(Replication):
		root, err := l.RootID()
		return Identity{Instance: "topic " + root}, err
	case errors.Is(err, segment.ErrTopic):
		info, err := l.Stat()
		return Identity{Instance: fmt.Sprint("topic ", l, "#", info.Version)}, err
	case err != nil:
		return Identity{}, err
	}
	state, err := log.State(ctx)
	return Identity{state.LogID, state.ID}, l.Error("open", err)
}

func (b local) identify(path string) (id Identity, err error) {
	info, err := b.fs.Stat(path)
	if err != nil {
		return id, err
	}
	id.Instance = fmt.Sprint(info.Dev, ":", info.Ino)
	if info.Mode.IsDir() {
		id.Log, err = position.VisibleID(b.fs, path)
	}
	return id, err
}

// RootID identifies the log or topic that is or contains l. It returns "" unless the backend is [Replicated].
func (l Location) RootID() (id string, err error) {
	if r, ok := l.backend.(Replicated); ok {
		id, err = r.RootID(l.name)
	}
	return id, l.Error("open", err)
}
