package mirror

import (
	"context"
	"io/fs"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func TestAllThroughPrefix(t *testing.T) {
	dir, restored, all := t.TempDir(), t.TempDir(), &Options{All: true, patience: time.Nanosecond}
	add(t, filepath.Join(dir, "App.v1"), nil, 5, 0)
	createTopic(t, filepath.Join(dir, "orders"), 2)
	add(t, filepath.Join(dir, "orders", "1"), nil, 3, 0)
	b, url := archivetest.New(t)
	prefix := url + "/Y.2026/logs"

	report, err := Check(t.Context(), dir, prefix, all)
	require.NoError(t, err)
	require.Equal(t, Behind, report.Verdict)
	b.Set("Y.2026/logs/photos/cat.png", []byte("not a log"))
	for _, ends := range [][2]string{{dir, prefix}, {prefix, restored}} {
		r, err := Copy(t.Context(), ends[0], ends[1], all)
		require.NoError(t, err)
		require.Equal(t, 2, r.Logs)
		require.Equal(t, uint64(8), r.Records)
		report, err := Check(t.Context(), ends[0], ends[1], all)
		require.NoError(t, err)
		require.Equal(t, Identical, report.Verdict)
	}

	_, err = Copy(t.Context(), prefix, restored, nil)
	require.ErrorIs(t, err, ErrManyLogs)
	for _, ends := range [][2]string{{dir, prefix + "/App.v1"}, {prefix + "/orders", restored}, {prefix, prefix}} {
		_, err = Copy(t.Context(), ends[0], ends[1], all)
		require.ErrorIs(t, err, fs.ErrInvalid, ends)
	}

	b.Set("Y.2026/logs/App.v1/jlq-catalog.json", nil)
	r, err := Copy(t.Context(), b.Mount(t)+"/Y.2026/logs", t.TempDir(), all)
	require.ErrorAs(t, err, new(*partition.CorruptError))
	require.Equal(t, 1, r.Logs)
}

func TestFollowPrefixListsRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, restored := filepath.Join(t.TempDir(), "app"), t.TempDir()
		add(t, from, nil, 5, 0)
		b, url := archivetest.New(t)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			_, err := Copy(ctx, url+"/logs", restored, &Options{All: true, Follow: true})
			ended <- err
		}()
		pause := newEndpoint(store.Resolve(nil, url)).listPause
		time.Sleep(pause / 2)
		require.Less(t, len(b.Requests()), 10)
		mustCopy(t, from, url+"/logs/app")
		time.Sleep(pause)
		stop()
		require.ErrorIs(t, <-ended, context.Canceled)
		requireSame(t, nil, from, filepath.Join(restored, "app"))
	})
}
