package cluster

import (
	"context"
	"encoding/json"
	"maps"

	"example.com/jlq/internal/storage/position"
)

// logID returns the ID of the log in a stream. Releases up to 0.3.0 store none.
func (info *streamInfo) logID() position.ID {
	if id := position.ID(info.Config.Metadata[idKey]); id.Valid() {
		return id
	}
	return position.ProvisionalID(info.id())
}

// SetID passes on the other settings as text, because the server may have some that the client does not know.
func (l *log) SetID(ctx context.Context, id position.ID) error {
	return l.retry(ctx, func(ctx context.Context) error {
		var stored struct{ Config map[string]json.RawMessage }
		if err := l.api(ctx, "STREAM.INFO."+l.stream, struct{}{}, &stored); err != nil {
			return err
		}
		// An update has no condition, so the stream is checked directly before it.
		info, err := l.identify(ctx)
		if err != nil {
			return err
		}
		metadata := map[string]string{}
		maps.Copy(metadata, info.Config.Metadata)
		metadata[idKey] = string(id)
		stored.Config["metadata"], err = json.Marshal(metadata)
		if err != nil {
			return err
		}
		return l.api(ctx, "STREAM.UPDATE."+l.stream, stored.Config, &struct{}{})
	})
}
