package mirror

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

func idOf(t *testing.T, fsys vfs.FS, path string) position.ID {
	t.Helper()
	id, err := store.Resolve(fsys, path).Identify(context.Background())
	require.NoError(t, err)
	return id.Log
}

// dropID makes a local log look like one of release 0.3.0.
func dropID(t *testing.T, dir string) {
	require.NoError(t, os.Remove(filepath.Join(dir, filename.ID)))
}

// spell appends a record for each digit, and then trims the log to offset keep.
func spell(t *testing.T, path, digits string, keep uint64) {
	t.Helper()
	edit(t, path, &partition.Options{SegmentRecords: 1}, func(p *partition.Partition) {
		for _, digit := range []byte(digits) {
			_, err := p.Append([]byte{digit})
			require.NoError(t, err)
		}
		require.NoError(t, p.Trim(keep))
	})
}

func resumeIn(t *testing.T, path string, saved position.Position) position.Result {
	t.Helper()
	log, err := reader.Open(path, nil)
	require.NoError(t, err)
	defer log.Close()
	r, err := private.Of(log).Resume(t.Context(), saved)
	require.NoError(t, err)
	return r
}

// TestOtherID updates the copy of one log from a log with another ID.
func TestOtherID(t *testing.T) {
	cases := map[string]struct {
		copy, source     string // see spell
		start            uint64 // of the source
		older            bool   // the copy was made without an ID
		warning, refusal string
	}{
		"empty":            {source: "12"},
		"seeded":           {copy: "123", source: "1234", start: 1, warning: "treats it as a copy"},
		"header":           {copy: "1", source: "12", warning: "treats it as a copy"},
		"heartbeats":       {copy: "100", source: "2003", start: 1, refusal: "no records show"},
		"nothing-in-both":  {copy: "12", source: "345", start: 2, refusal: "no records show"},
		"other-records":    {copy: "12", source: "345", refusal: "began as another log"},
		"older":            {copy: "12", source: "123", older: true},
		"older-of-another": {copy: "12", source: "345", start: 2, older: true, refusal: "no records show"},
	}
	places := map[string]func(*testing.T) string{
		"local": (*testing.T).TempDir,
		"bucket": func(t *testing.T) string {
			_, url := archivetest.New(t)
			return url
		},
		"cluster": func(t *testing.T) string {
			testplan.From(t, testplan.CI)
			c, err := cluster.Connect(natstest.Start(t, 1).Address(), nil)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, c.Close()) })
			return strings.TrimSuffix(c.Path(""), "/")
		},
	}
	for place, start := range places {
		t.Run(place, func(t *testing.T) {
			root := start(t)
			for name, c := range cases {
				t.Run(name, func(t *testing.T) {
					first, from := paths(t)
					to := root + "/" + name
					spell(t, first, c.copy, 0)
					if c.older {
						dropID(t, first)
					}
					mustCopy(t, first, to)
					was := idOf(t, nil, to)
					require.Equal(t, c.older, was.Provisional())
					spell(t, from, c.source, c.start)

					if c.refusal != "" {
						for range 2 { // a refusal leaves no evidence for the next run
							_, err := Copy(t.Context(), from, to, nil)
							requireDiverged(t, err, c.refusal)
						}
						require.Contains(t, checkWith(t, from, to, impatient(), Different).Findings[0].Reason, c.refusal)
						require.Equal(t, was, idOf(t, nil, to))
						requireSame(t, nil, first, to)
						return
					}
					checkWith(t, from, to, impatient(), Behind)
					logged := warnings(t, from, to)
					require.Contains(t, logged, c.warning)
					require.Equal(t, c.warning != "", strings.Contains(logged, "position_unverified"), logged)
					require.NotContains(t, warnings(t, from, to), "position_unverified")

					mustCopy(t, to, from+"-restored")
					cursor := resumeIn(t, from, position.Position{Offset: 2}).At()
					for _, path := range []string{to, from + "-restored"} {
						require.Equal(t, cursor, resumeIn(t, path, cursor).At())
					}
				})
			}
		})
	}
}

// Retention can follow a mirror so closely that only its group connects the logs.
func TestOlderCopyWithHold(t *testing.T) {
	from, to := paths(t)
	spell(t, from, "12", 0)
	wait := follow(t, from, to, Options{})
	awaitNext(t, to, 2)
	_, err := wait(true)
	require.ErrorIs(t, err, context.Canceled)
	dropID(t, to)
	spell(t, from, "3", 2)
	require.Empty(t, warnings(t, from, to))
	require.Equal(t, idOf(t, nil, from), idOf(t, nil, to))
}

func TestIDPrecedesRecords(t *testing.T) {
	from, to := paths(t)
	spell(t, from, "12", 0)
	spell(t, to, "", 0)
	_, err := Copy(t.Context(), from, to, &Options{fs: vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRename && strings.Contains(op.Path, filename.ID) {
			return errKilled
		}
		return nil
	})})
	require.ErrorIs(t, err, errKilled)
	got, err := load(nil, to)
	require.NoError(t, err)
	require.Zero(t, got)
	mustCopy(t, from, to)
}

func TestSourceCheckedForEachBatch(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 3, 0)
	r, err := Copy(t.Context(), from, to, &Options{batch: 1, Progress: func(Result) {
		require.NoError(t, position.WriteID(vfs.OS, from, position.NewID(), 0))
	}})
	requireDiverged(t, err, "the log was replaced")
	require.EqualValues(t, 1, r.Records)
}

func TestGroupsSurviveNewID(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 9, 0)
	add(t, to, nil, 5, 0)
	consume(t, openGroup(t, nil, from, "copied"), 3, 1)
	consume(t, openGroup(t, nil, to, "own"), 3)
	_, err := Copy(t.Context(), from, to, &Options{Groups: true})
	require.NoError(t, err)
	dead := filepath.Join(filename.Dead, "copied", "0")
	requireSame(t, nil, filepath.Join(from, dead), filepath.Join(to, dead))
	for _, name := range []string{"copied", "own"} {
		consume(t, openGroup(t, nil, to, name), 6)
	}
}

func TestRefusedTopicKeepsIDs(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, 2)
	require.NoError(t, topic.Create(to, 1, &topic.Options{Name: "from"}))
	// An unlisted partition is compared after the listed ones.
	spell(t, to+"1", "1", 0)
	require.NoError(t, os.Rename(to+"1", topic.PartitionPath(to, 1)))
	was := idOf(t, nil, topic.PartitionPath(to, 0))
	_, err := Copy(t.Context(), from, to, nil)
	requireDiverged(t, err, "began as another log")
	require.Equal(t, was, idOf(t, nil, topic.PartitionPath(to, 0)))
}

// The mirror is suspended after it has stored a batch.
func TestSourceChangesDuringCopy(t *testing.T) {
	recreate := func(t *testing.T, from string) {
		require.NoError(t, os.RemoveAll(from))
		spell(t, from, "00000009", 6)
	}
	restore := func(t *testing.T, from string) {
		require.NoError(t, os.RemoveAll(from))
		require.NoError(t, os.CopyFS(from, os.DirFS(from+"-backup")))
		spell(t, from, "9999999", 0)
	}
	for name, c := range map[string]struct {
		after  uint64 // records
		change func(*testing.T, string)
	}{
		"recreated between batches": {2, recreate},
		"recreated at the end":      {6, recreate},
		"restored between batches":  {2, restore},
		"restored at the end":       {6, restore},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := paths(t)
			spell(t, from, "1", 0)
			require.NoError(t, os.CopyFS(from+"-backup", os.DirFS(from)))
			spell(t, from, "23456", 0)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			// A hold would be written to the source in the background, while the test removes that directory.
			_, err := Copy(ctx, from, to, &Options{Follow: true, NoHold: true, batch: 1, Progress: func(r Result) {
				if r.Records == c.after {
					c.change(t, from)
				} else if r.Records > 6 {
					cancel()
				}
			}})
			require.NotErrorIs(t, err, context.Canceled)
			if c.after == 6 { // otherwise the next read races with the change, and may fail first
				require.ErrorAs(t, err, new(*DivergedError))
			}
			got, err := load(nil, to)
			require.NoError(t, err)
			require.True(t, strings.HasPrefix("1\n2\n3\n4\n5\n6\n", got.Lines), got.Lines)
		})
	}
}
