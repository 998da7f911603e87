package queue

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// These tests use the real file system, as those of a user do. All followers of a process share a watcher of its files.
func TestUnderSynctest(t *testing.T) {
	const poll = time.Second
	fast := partition.Options{Sync: partition.SyncOS, Poll: poll}
	appendLater := func(t *testing.T, path string) {
		p, err := partition.Open(path, &fast)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, p.Close()) })
		time.AfterFunc(3*poll, func() {
			if _, err := p.Append([]byte(`1`)); err != nil {
				t.Error(err)
			}
		})
	}
	follow := func(t *testing.T, ctx context.Context, path string) error {
		r, err := partition.OpenReader(path, &fast)
		require.NoError(t, err)
		defer r.Close()
		for _, err := range r.Follow(ctx, 0) {
			return err
		}
		return nil
	}
	tests := map[string]func(t *testing.T, path string){
		"follower": func(t *testing.T, path string) {
			appendLater(t, path)
			require.NoError(t, follow(t, t.Context(), path))
		},
		"follower of a plain file": func(t *testing.T, path string) {
			appendLater(t, path+".jsonl")
			require.NoError(t, follow(t, t.Context(), path+".jsonl"))
		},
		"queue": func(t *testing.T, path string) {
			appendLater(t, path)
			q, err := Open(path, &Options[int]{ConsumeOnly: true, Log: fast})
			require.NoError(t, err)
			item, err := q.Dequeue(t.Context())
			require.NoError(t, err)
			item.Ack()
			require.NoError(t, q.Close())
		},
		"members that are closed twice": func(t *testing.T, path string) {
			const members = 2
			require.NoError(t, topic.Create(path, members, nil))
			g, err := group.Open(path, "g", &group.Options{Poll: poll})
			require.NoError(t, err)
			var running sync.WaitGroup
			var retried atomic.Int32
			for i := range members {
				appendLater(t, topic.PartitionPath(path, i))
				m, err := g.Join(t.Context())
				require.NoError(t, err)
				running.Go(func() {
					err := m.Handle(t.Context(), func(ctx context.Context, msg *group.Message) error {
						if msg.Attempts < 3 {
							return errors.New("busy")
						}
						retried.Add(1)
						<-ctx.Done()
						return ctx.Err()
					})
					if !errors.Is(err, fs.ErrClosed) {
						t.Error(err)
					}
				})
				for range 2 {
					time.AfterFunc(10*poll, func() {
						if err := m.Close(); err != nil {
							t.Error(err)
						}
					})
				}
				defer m.Close()
			}
			running.Wait()
			require.GreaterOrEqual(t, int(retried.Load()), members)
		},
	}
	for _, beside := range []string{"alone", "beside a real follower"} {
		t.Run(beside, func(t *testing.T) {
			if beside != "alone" {
				path := t.TempDir()
				p, err := partition.Open(path, &fast)
				require.NoError(t, err)
				require.NoError(t, p.Close())
				ended := make(chan error, 1)
				go func() { ended <- follow(t, t.Context(), path) }()
				t.Cleanup(func() { require.ErrorIs(t, <-ended, context.Canceled) })
			}
			for name, test := range tests {
				t.Run(name, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { test(t, filepath.Join(t.TempDir(), "log")) })
				})
			}
		})
	}
}
