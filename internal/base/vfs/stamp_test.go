package vfs

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStamp(t *testing.T) {
	for name, c := range map[string]struct {
		age    time.Duration
		change func(*Info)
		want   Change
	}{
		"untouched":               {time.Hour, func(*Info) {}, Unchanged},
		"just written":            {0, func(*Info) {}, TooRecent},
		"time in the future":      {-time.Hour, func(*Info) {}, TooRecent},
		"appended":                {0, func(i *Info) { i.Size++ }, Grown},
		"truncated":               {0, func(i *Info) { i.Size-- }, Replaced},
		"edited, with time reset": {time.Hour, func(i *Info) { i.ChangeTime = time.Now() }, Replaced},
		"another, longer file":    {time.Hour, func(i *Info) { i.Ino, i.Size = 2, 20 }, Replaced},
	} {
		synctest.Test(t, func(t *testing.T) {
			info := Info{Ino: 1, Size: 10, ChangeTime: time.Now().Add(-c.age)}
			before := info.Stamp()
			time.Sleep(time.Minute)
			c.change(&info)
			require.Equal(t, c.want, before.Compare(info.Stamp()), name)
		})
	}
}

func TestStampOfMissingFile(t *testing.T) {
	dir := t.TempDir()
	missing, err := StampFile(OS, filepath.Join(dir, "missing"))
	require.NoError(t, err)
	present, err := StampFile(OS, dir)
	require.NoError(t, err)
	require.Equal(t, Unchanged, missing.Compare(Stamp{}))
	require.Equal(t, Replaced, missing.Compare(present))
	require.Equal(t, Replaced, present.Compare(missing))
}
