package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// aging is a topic, its copy in a bucket with lifecycle rules, and a model of that copy.
type aging struct {
	t      *testing.T
	bucket *archivetest.Bucket
	from   string
	opts   partition.Options
	next   [2]uint64
	runs   []agingRun

	// The numbers of the oldest runs whose records have had each fate.
	expired, cold, trimmed int
}

// agingRun is the state before a run of the mirror that copied records.
type agingRun struct {
	moment int
	next   [2]uint64
}

func (a *aging) url() string { return a.bucket.Mount(a.t) + "/log" }

// run appends to a partition and copies it. The source keeps as little as it can, so it hides no loss.
func (a *aging) run(i, records, batch int) {
	a.runs = append(a.runs, agingRun{a.bucket.Now(), a.next})
	add(a.t, topic.PartitionPath(a.from, i), &a.opts, records, a.next[i])
	a.next[i] += uint64(records)
	r, err := Copy(a.t.Context(), a.from, a.url(), &Options{batch: batch})
	require.NoError(a.t, err)
	require.EqualValues(a.t, records, r.Records)
}

// readable returns the offsets from which the partitions can be read.
func (a *aging) readable() [2]uint64 {
	first := a.runs[max(a.trimmed, a.expired, a.cold)].next
	for i, gone := range a.runs[max(a.trimmed, a.expired)].next {
		if a.bucket.Versioned && first[i] == gone {
			first[i] = a.runs[a.trimmed].next[i]
		}
	}
	return first
}

func (a *aging) verify() {
	t, url, start := a.t, a.url(), a.runs[a.trimmed].next
	for i, gone := range a.runs[max(a.trimmed, a.expired)].next {
		var lost uint64
		for _, d := range archiveFaults(t, topic.PartitionPath(url, i)) {
			require.Contains(t, d.Reason(), "jlq trim --execute")
			lost += d.Records
		}
		require.Equal(t, gone-start[i], lost)
	}
	if a.opts.SigningKey == nil {
		return
	}
	r, err := verify(nil, url, a.opts.SigningKey)
	require.NoError(t, ignore(err, audit.ErrMismatch))
	require.Equal(t, start == a.runs[max(a.trimmed, a.expired, a.cold)].next, err == nil, "%v", err)
	for i, first := range a.readable() {
		require.Equal(t, audit.Range{From: first, To: a.next[i]}, r.Partitions[i].Verified, "%v", r.Partitions[i].Problems)
	}
}

func (a *aging) restore() {
	t := a.t
	restored, other := paths(t)
	skip := a.readable() != a.runs[a.trimmed].next
	if skip {
		_, err := Copy(t.Context(), a.url(), other, nil)
		require.ErrorContains(t, err, "--skip-expired")
	}
	_, err := Copy(t.Context(), a.url(), restored, &Options{SkipExpired: skip})
	require.NoError(t, err)
	for i, first := range a.readable() {
		got, err := load(nil, topic.PartitionPath(restored, i))
		require.NoError(t, err)
		require.Equal(t, numbered(first, a.next[i]), got)
	}
	if a.opts.SigningKey != nil {
		requireSigned(t, a.from, restored, a.opts.SigningKey)
	}
}

// numbered returns the records [start, next) as add writes them.
func numbered(start, next uint64) content {
	var lines strings.Builder
	for n := start; n < next; n++ {
		fmt.Fprintf(&lines, "{\"n\":%d}\n", n)
	}
	return content{start, next, lines.String()}
}

func openArchive(t *testing.T, url string) store.Archive {
	log, err := store.Resolve(nil, url).OpenArchive(t.Context())
	require.NoError(t, err)
	return log
}

// archiveFaults returns the findings of the ordinary checks, without the notes.
func archiveFaults(t *testing.T, url string) (found []*store.Damage) {
	require.NoError(t, openArchive(t, url).Verify(t.Context(), func(uint64, []byte) error { return nil }, func(d *store.Damage) {
		if !d.Note {
			found = append(found, d)
		}
	}))
	return found
}

func TestLifecycleModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, name := range []string{"plain", "audit", "plain-versioned", "audit-versioned"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			random := testplan.Rand(t)
			a := &aging{t: t, opts: partition.Options{SegmentRecords: 200}}
			a.from, _ = paths(t)
			a.bucket, _ = archivetest.New(t)
			a.bucket.Versioned = strings.HasSuffix(name, "versioned")
			if strings.HasPrefix(name, "audit") {
				a.opts.SigningKey = newKey(t)
			}
			require.NoError(t, topic.Create(a.from, 2, &topic.Options{Partition: a.opts}))
			a.run(1, 300, 100)
			for range 30 {
				age := random.IntN(len(a.runs))
				op := []string{"run", "run", "run", "expire", "freeze", "trim", "restore"}[random.IntN(7)]
				t.Log(op, age)
				switch op {
				case "run":
					records := 1 + random.IntN(1<<(3+random.IntN(7)))
					a.run(random.IntN(5)/4, records, 1+records/(1+random.IntN(12)))
				case "expire":
					a.expired = max(a.expired, age)
					a.bucket.Expire(a.runs[a.expired].moment)
					a.cold = 0 // a cold page would hide how far the objects have expired
				case "freeze":
					if a.expired <= a.trimmed {
						a.cold = age
					}
				case "trim":
					a.trimmed = max(a.trimmed, a.expired, a.cold, age/2)
					for i, start := range a.runs[a.trimmed].next {
						require.NoError(t, openArchive(t, topic.PartitionPath(a.url(), i)).Trim(t.Context(), start))
					}
				case "restore":
					a.restore()
				}
				a.bucket.Freeze(a.runs[a.cold].moment, 0)
				a.verify()
			}
			a.restore()
		})
	}
}
