package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/bucket"
	"example.com/jlq/group"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/logsink"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/queue"
	"example.com/jlq/topic"
)

// archivedLogs returns a bucket whose prefix Y.2026 has a topic "orders" and a copy "App.v1" of
// its partition 1, which holds 40 records. Each record is an object, so the catalogs have pages.
func archivedLogs(t *testing.T) *archivetest.Bucket {
	dir := filepath.Join(t.TempDir(), "orders")
	require.NoError(t, topic.Create(dir, 2, nil))
	p, err := partition.Open(topic.PartitionPath(dir, 1), nil)
	require.NoError(t, err)
	b, url := archivetest.New(t)
	for n := range 40 {
		_, err = p.Append(fmt.Appendf(nil, `{"n":%d}`, n))
		require.NoError(t, err)
		r, err := mirror.Copy(t.Context(), dir, url+"/Y.2026/orders", nil)
		require.NoError(t, err)
		require.Equal(t, uint64(1), r.Records, n)
	}
	require.NoError(t, p.Close())
	_, err = mirror.Copy(t.Context(), topic.PartitionPath(dir, 1), url+"/Y.2026/App.v1", nil)
	require.NoError(t, err)
	return b
}

func TestArchivedLogs(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	b := archivedLogs(t)
	fresh := func(name string) string { return b.Mount(t) + "/Y.2026" + name }
	hintOf := func(err error) string {
		usage, ok := errors.AsType[*usageError](err)
		require.True(t, ok, err)
		return usage.fullHint(notice.Terms{})
	}
	get := func(path string, id *topic.ID) (string, error) {
		s, err := newApp(nil, io.Discard, io.Discard).open(path, id, readFlags{onBad: newChoice("fail", "skip")})
		if err != nil {
			return "", err
		}
		r, err := s.Get(t.Context(), &query.Query{Range: query.Range{From: query.Bound{Kind: query.AtOffset, N: 3}, Single: true}}, nil)
		return string(r.Data), s.finish(err)
	}

	t.Run("get", func(t *testing.T) {
		for name, id := range map[string]*topic.ID{"/App.v1": nil, "/orders/1": nil, "/orders": {Topic: "orders", Partition: 1}} {
			b.Requests()
			data, err := get(fresh(name), id)
			require.NoError(t, err)
			require.Equal(t, `{"n":3}`, data)
			require.LessOrEqual(t, len(b.Requests()), 5, "%s: 10,000 objects need one more page", name)
		}
	})

	t.Run("stat", func(t *testing.T) {
		for name, want := range map[string]string{
			"/App.v1": `records   40, offsets 0 to 40 \(next\)\nbytes     350 .*\nstored .* in 1 object\nuploaded  20`,
			"/orders": `(?s)bytes     350 .* in 40 objects\n.* objects +last upload +hidden\n +0 +0 +0 +0 +0 +0 +- +no\n +1 +40 +0 +40 +350 +40 `,
		} {
			s, err := inspect.Stat(t.Context(), store.Resolve(nil, fresh(name)), nil)
			require.NoError(t, err)
			require.Regexp(t, want, statusText(s, false))
		}
	})

	t.Run("names", func(t *testing.T) {
		for name, want := range map[string]string{
			"":          `Y.2026/: App.v1, orders$`,
			"/..":       `/: Y.2026$`,
			"/ordres":   `^did you mean .*/Y.2026/orders\?$`,
			"/orders/7": `^did you mean .*/Y.2026/orders\?$`,
			"/a/b":      `^$`,
		} {
			_, err := get(store.Resolve(nil, fresh(name)).Join().Path(), nil)
			require.ErrorIs(t, err, fs.ErrNotExist)
			require.Regexp(t, want, hintOf(err))
		}
	})

	t.Run("library writes", func(t *testing.T) {
		log, orders := fresh("/App.v1"), fresh("/orders")
		second := func(_ any, err error) error { return err }
		b.Requests()
		for i, err := range []error{
			second(partition.Open(log, nil)),
			second(partition.Open(log+"-new", &partition.Options{Compress: true})),
			partition.WriteConfig(log, nil, partition.Config{MaxBytes: 1}),
			second(partition.Repair(t.Context(), log, nil, partition.RepairOptions{})),
			second(group.Open(log, "g", nil)),
			second(queue.Open[int](log, nil)),
			second(logsink.Open(log, nil)),
			second(topic.Open(orders, nil)),
			topic.Create(orders+"-new", 1, nil),
			second(topic.AddPartitions(orders, 1, nil)),
			second(topic.Hide(orders, 0, topic.Producers, nil)),
			second(topic.Delete(orders, topic.Deletion{Force: true}, nil)),
		} {
			require.ErrorIs(t, err, bucket.ErrReadOnly, i)
		}
		require.Empty(t, b.Requests())
	})

	t.Run("failures", func(t *testing.T) {
		for cause, code := range map[error]int{store.ErrUnavailable: exitLocked, fs.ErrPermission: exitUsage} {
			b.Hook(func(archivetest.Request) error { return cause })
			_, err := get(fresh("/App.v1"), nil)
			require.ErrorContains(t, err, "/Y.2026/App.v1: "+cause.Error())
			require.Equal(t, code, exitCode(err))
		}
		b.Hook(nil)
		b.Set(b.Keys(".zst")[0], nil)
		_, err := get(fresh("/App.v1"), nil)
		require.Equal(t, exitInvalid, exitCode(err))
		require.Regexp(t, `^use --on-bad skip .*; run 'jlq verify \S+' to list the damaged objects$`, hintOf(err))

		b.Set("Y.2026/orders/jlq-catalog.json", []byte("{}"))
		topics, err := topic.List(fresh(""), nil)
		require.NoError(t, err)
		require.Len(t, topics, 1)
		require.Equal(t, exitInvalid, exitCode(topics[0].Err))
	})
}

// A new subcommand fails this test until it is listed, so that none is refused for a bucket by oversight.
func TestSubcommandsOnBuckets(t *testing.T) {
	reads := []string{
		"audit check", "audit checkpoint", "audit consistency", "audit monitor", "audit prove",
		"group export", "group list", "group show", "topic list", "topic show",
	}
	writes := []string{ // A bucket has no consumer groups, so those that need one are refused too.
		"audit accept", "audit init", "audit keygen", "audit rotate",
		"dead list", "dead redrive", "dead skip",
		"group commit", "group delete", "group reset", "group watch",
		"topic add-partition", "topic create", "topic delete", "topic hide", "topic unhide",
	}
	for _, parent := range newApp(nil, io.Discard, io.Discard).root().Commands() {
		for _, cmd := range parent.Commands() {
			name := parent.Name() + " " + cmd.Name()
			require.Contains(t, slices.Concat(reads, writes), name)
			require.Equal(t, slices.Contains(writes, name), writesTo(name, 0), name)
		}
	}
}

func TestTrimOfExpiredObjects(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	b := archivedLogs(t)
	var stderr strings.Builder
	trim := func(name string) error {
		cmd := newApp(nil, io.Discard, &stderr).trimCmd()
		cmd.SetContext(t.Context())
		require.NoError(t, cmd.Flags().Set("execute", "true"))
		return cmd.RunE(cmd, []string{b.Mount(t) + "/Y.2026/" + name})
	}
	for _, key := range b.Keys("") {
		if strings.Contains(key, "/1/00000000000000000000.") { // the first object and the page
			b.Set(key, nil)
		}
	}
	before := b.Now()
	require.ErrorContains(t, trim("orders/1"), "give up records 1 to 31")
	require.Equal(t, before, b.Now())

	b.Versioned = true
	b.Set(b.Keys(".zst")[0], nil)
	require.NoError(t, trim("App.v1"))
	require.Contains(t, stderr.String(), "earlier versions")
}
