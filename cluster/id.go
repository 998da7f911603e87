package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"time"

	"example.com/jlq/internal/storage/position"
)

// logID returns the ID of the log in a stream. Releases up to 0.3.0 store none, so it then derives one from the
// stream's name and time of creation.
func (info *streamInfo) logID() position.ID {
	if id := position.ID(info.Config.Metadata[idKey]); id.Valid() {
		return id
	}
	return position.ProvisionalID(info.id())
}

func (l *log) SetID(ctx context.Context, id position.ID) error {
	return l.retry(ctx, func(ctx context.Context) error {
		return l.updateMetadata(ctx, map[string]string{idKey: string(id)})
	})
}

// createdKey is the key of a stream's metadata that holds its time of creation, in RFC 3339. That time identifies the
// stream and its idempotency keys, but older servers can report another one after a restart.
const createdKey = "jlq.created"

// pinnedCreation returns the time of creation in the stream's metadata, if there is one.
func (info *streamInfo) pinnedCreation() (created time.Time, ok bool) {
	created, err := time.Parse(time.RFC3339Nano, info.Config.Metadata[createdKey])
	return created, err == nil
}

// needsPin reports whether a restart of the server could change the identity of the stream.
func (info *streamInfo) needsPin() bool {
	_, pinned := info.pinnedCreation()
	return !pinned && info.serverVersion() < versionStableCreation
}

// pinCreation tries once to store the time of creation in the stream's metadata, if the server could lose it.
func (l *log) pinCreation(ctx context.Context, info *streamInfo) error {
	if !info.needsPin() {
		return nil
	}
	err := l.updateMetadata(ctx, nil)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("nats-server %s can lose idempotency keys in a restart unless jlq updates stream %s once; allow that, or upgrade the servers to 2.15.3 or later: %w",
			info.Config.Metadata[serverVersionKey], l.stream, err)
	}
	return err
}

// updateMetadata tries once to add changes to the stream's metadata. It also pins the time of creation, because an
// update is one of the events after which an older server loses it.
func (l *log) updateMetadata(ctx context.Context, changes map[string]string) error {
	// The other settings are passed on as text, because the server may have some that the client does not know.
	var stored struct{ Config map[string]json.RawMessage }
	if err := l.api(ctx, "STREAM.INFO."+l.stream, struct{}{}, &stored); err != nil {
		return err
	}
	// The server cannot make an update conditional, so the stream's identity is checked directly before it.
	info, err := l.identify(ctx)
	if err != nil {
		return err
	}
	metadata := map[string]string{}
	maps.Copy(metadata, info.Config.Metadata)
	maps.Copy(metadata, changes)
	if info.needsPin() {
		metadata[createdKey] = info.Created.Format(time.RFC3339Nano)
	}
	stored.Config["metadata"], err = json.Marshal(metadata)
	if err != nil {
		return err
	}
	return l.api(ctx, "STREAM.UPDATE."+l.stream, stored.Config, &struct{}{})
}
