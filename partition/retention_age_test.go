package partition

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/segment"
)

// TestSegmentAge changes the file times of three sealed segments, which are all two days old
// or all new, and trims those that are older than one day.
func TestSegmentAge(t *testing.T) {
	now := time.Now().Add(-time.Minute).Truncate(time.Second)
	old, wrong := now.Add(-48*time.Hour), time.Unix(86400, 0)
	const first, second = "00000000000000000000", "00000000000000000001"
	for name, c := range map[string]struct {
		appended time.Time
		files    string // get the time changed
		changed  time.Time
		prepare  func(*Partition, segment.Pair) error // runs after that, on the first segment
		dropped  int
		misdated bool
	}{
		"saved":                    {appended: old, files: first + ".jsonl", changed: now, dropped: 3},
		"all saved":                {appended: old, files: "*.jsonl", changed: now, dropped: 3},
		"saved in the future":      {appended: old, files: "*.jsonl", changed: now.Add(time.Hour), dropped: 3},
		"index rebuilt":            {appended: old, files: "*.index", changed: now, dropped: 3},
		"all files copied":         {appended: old, files: first + ".*", changed: now, misdated: true},
		"clock set back later":     {appended: now, files: second + ".*", changed: wrong, misdated: true},
		"index with a wrong clock": {appended: now, files: "*.index", changed: wrong},
		"sums with a wrong clock":  {appended: now, files: "*.crc", changed: wrong},
		"saved and compressed": {appended: old, files: first + ".jsonl", changed: now, dropped: 3,
			prepare: func(p *Partition, _ segment.Pair) error {
				_, err := Compress(t.Context(), p.Path(), nil, CompressOptions{})
				return err
			}},
		"only an index, with a wrong clock": {appended: now, files: first + ".index", changed: wrong,
			prepare: func(_ *Partition, s segment.Pair) error { return os.Remove(s.Checksums()) }},
		"records after the index": {appended: old, misdated: true,
			prepare: func(_ *Partition, s segment.Pair) error {
				if err := os.WriteFile(s.Records, []byte("{}\n{}\n"), 0o600); err != nil {
					return err
				}
				return os.Chtimes(s.Records, now, now)
			}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			p := mustOpen(t, dir, &Options{Sync: SyncOS})
			defer p.Close()
			for range 3 {
				_, err := p.Append([]byte("{}"))
				require.NoError(t, err)
				require.NoError(t, p.Roll())
			}
			touch := func(pattern string, at time.Time) {
				paths, err := filepath.Glob(filepath.Join(dir, pattern))
				require.NoError(t, err)
				require.NotEmpty(t, paths)
				for _, path := range paths {
					require.NoError(t, os.Chtimes(path, at, at))
				}
			}
			touch("0*", c.appended)
			if c.files != "" {
				touch(c.files, c.changed)
			}
			if c.prepare != nil {
				require.NoError(t, c.prepare(p, segment.PairAt(dir, 0)))
			}
			described := p.Log().Info().Segments[0].LastAppend

			plan, err := p.ApplyTrim(TrimPolicy{Retention: Retention{MaxAge: 24 * time.Hour}})
			require.NoError(t, err)
			require.Equal(t, c.dropped, plan.dropped())
			require.Equal(t, c.misdated, plan.misdated)
			if c.misdated {
				require.Contains(t, plan.Segments[0].Reason, "jlq trim --before 1")
			}
			require.Equal(t, plan.Segments[0].LastAppend, described)
		})
	}
}
