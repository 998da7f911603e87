package mirror

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// In another log, the mirror's group would block retention, and nothing would advance it.
func TestVanishedHold(t *testing.T) {
	for name, c := range map[string]struct {
		event func(t *testing.T, dir string)
		held  bool
	}{
		"offsets deleted": {held: true, event: func(t *testing.T, dir string) {
			require.NoError(t, os.Remove(filepath.Join(dir, filename.Offsets)))
			require.NoError(t, os.Remove(filepath.Join(dir, filename.Offsets+filename.PrevExt)))
		}},
		"new topic": {event: func(t *testing.T, dir string) {
			require.NoError(t, os.RemoveAll(dir))
			createTopic(t, dir, 1)
		}},
		"new directory": {event: func(t *testing.T, dir string) {
			require.NoError(t, os.RemoveAll(dir))
			require.NoError(t, os.Mkdir(dir, 0o700))
		}},
	} {
		for source, suffix := range map[string]string{"topic": "", "partition": "0"} {
			t.Run(name+"/"+source, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { // the clock stands still, so only stop updates the hold
					dir, to := paths(t)
					createTopic(t, dir, 1)
					j := newJob(&Options{Follow: true})
					j.from, j.to = newEndpoint(store.Resolve(nil, filepath.Join(dir, suffix))), newEndpoint(store.Resolve(nil, to))
					require.NoError(t, j.checkLogs())
					stop := j.hold(true)
					j.started.Store(true)
					j.advance(0, progress{log: idOf(t, nil, topic.PartitionPath(dir, 0))}, 0, 0)

					c.event(t, dir)
					stop()
					if c.held {
						require.Contains(t, readOffsets(t, nil, dir).Groups, j.result.Group)
					} else {
						require.NoFileExists(t, filepath.Join(dir, filename.Offsets))
						require.Empty(t, j.result.Group)
					}
				})
			})
		}
	}
}
