package mirror

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
)

func TestRotatedWithHeader(t *testing.T) {
	const header = "{}\n"
	for name, c := range map[string]struct {
		rotated string
		warns   bool
	}{
		"lines were missed": {header + "1\n", true},
		"nothing was added": {header, false},
		"a backup":          {header + "2\n", false},
		"another header":    {"[]\n1\n", false},
	} {
		t.Run(name, func(t *testing.T) {
			from, to := paths(t)
			from += ".log"
			rotate := func() {
				require.NoError(t, os.WriteFile(from+".1", []byte(c.rotated), 0o600))
				require.NoError(t, os.WriteFile(from, []byte(header+"2\n3\n"), 0o600))
			}
			// followed returns the warnings of a follower that calls change after the header.
			followed := func(to string, change func()) string {
				var logged strings.Builder
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				_, err := Copy(ctx, from, to, &Options{Follow: true, fs: nosync.BelowCI(), Logger: slog.New(slog.NewTextHandler(&logged, nil)), Progress: func(r Result) {
					if r.Records == 1 {
						change()
					} else {
						cancel()
					}
				}})
				require.ErrorIs(t, err, context.Canceled)
				return logged.String()
			}
			require.NoError(t, os.WriteFile(from, []byte(header), 0o600))
			mustCopy(t, from, to)
			for _, logged := range []string{followed(to+"2", rotate), warnings(t, from, to)} {
				require.Equal(t, c.warns, strings.Contains(logged, "from.log.1"), logged)
			}

			// This rotation precedes the copy.
			require.NoError(t, os.WriteFile(from, []byte(header), 0o600))
			require.NotContains(t, followed(to+"3", func() {
				require.NoError(t, os.WriteFile(from, []byte(header+"4\n"), 0o600))
			}), "WARN")
		})
	}
}
