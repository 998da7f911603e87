package mirror

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/topic"
)

func TestAllCluster(t *testing.T) {
	testplan.From(t, testplan.CI)
	c, err := cluster.Connect(natstest.Start(t, 1).Address(), nil)
	require.NoError(t, err)
	defer c.Close()
	opts := &Options{All: true, Groups: true, patience: time.Millisecond}
	from, back := paths(t)
	_, err = Copy(t.Context(), c.Path(""), back, opts)
	require.ErrorContains(t, err, "no logs")
	_, err = Copy(t.Context(), c.Path(""), back, nil)
	require.ErrorIs(t, err, ErrManyLogs)

	require.NoError(t, os.Mkdir(from, 0o700))
	createTopic(t, from+"/orders", 2)
	for _, name := range []string{"orders/1", "events", "app.jsonl", "Upper"} {
		add(t, filepath.Join(from, name), nil, 3, 0)
		consume(t, openGroup(t, nil, filepath.Join(from, name), "g"), 2, 0)
	}
	r, err := Copy(t.Context(), from, c.Path(""), opts)
	require.ErrorIs(t, err, topic.ErrName)
	require.Equal(t, Result{Records: 9, Bytes: 72, Groups: 3, DeadLetters: 3, Logs: 3}, r)
	_, err = Check(t.Context(), from, c.Path(""), opts)
	require.ErrorIs(t, err, topic.ErrName)

	_, err = Copy(t.Context(), c.Path(""), back, opts)
	require.NoError(t, err)
	require.EqualValues(t, 9, checkWith(t, c.Path(""), back, opts, Identical).Compared)
	require.Equal(t, []Finding{{Verdict: Behind, Path: filepath.Join(back, "Upper"), Reason: "the log is not copied yet"}},
		checkWith(t, from, back, opts, Behind).Findings)
	_, err = Copy(t.Context(), from, c.Path("orders"), opts)
	require.ErrorIs(t, err, fs.ErrInvalid)
}

// Three logs share one turn. One is created late, and one has diverged.
func TestAllFollow(t *testing.T) {
	testplan.Concurrent(t)
	from, to := paths(t)
	require.NoError(t, os.Mkdir(from, 0o700))
	require.NoError(t, os.Mkdir(to, 0o700))
	add(t, from+"/a", nil, 1, 0)
	add(t, to+"/a", nil, 2, 0)
	add(t, from+"/b", nil, 1, 0)
	var failure atomic.Value
	var messages strings.Builder
	wait := follow(t, from, to, Options{All: true, following: 1, Logger: slog.New(slog.NewTextHandler(&messages, nil)), LogDone: func(from, _ string, _ Result, err error) {
		if err != nil {
			failure.Store(fmt.Sprint(filepath.Base(from), ": ", err))
		}
	}})
	awaitNext(t, to+"/b", 1)
	add(t, from+"-new", nil, 1, 0)
	require.NoError(t, os.Rename(from+"-new", from+"/c"))
	awaitNext(t, to+"/c", 1)
	add(t, from+"/b", nil, 1, 0)
	awaitNext(t, to+"/b", 2)
	r, err := wait(true)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, Result{Records: 3, Bytes: 24, Logs: 2}, r)
	require.Regexp(t, "^a: .* has diverged", failure.Load())
	require.Contains(t, messages.String(), "take turns")
}
