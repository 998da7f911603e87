package rotation

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
)

// Slow readers fall behind the real logrotate. One keeps its files open, and one starts again each time.
func TestLogrotate(t *testing.T) {
	testplan.From(t, testplan.CI)
	logrotate, err := exec.LookPath("logrotate")
	if err != nil {
		t.Skip("logrotate is not installed")
	}
	for _, mode := range []string{"create", "copytruncate"} {
		for _, more := range []string{"", "compress", "compress delaycompress", "dateext", "dateext compress"} {
			t.Run(mode+" "+more, func(t *testing.T) {
				dir := t.TempDir()
				path, config := filepath.Join(dir, "app.log"), filepath.Join(dir, "config")
				var want []string
				write := func() {
					f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
					require.NoError(t, err)
					for range 3 {
						want = append(want, fmt.Sprint("r", len(want)))
						_, err := fmt.Fprintln(f, want[len(want)-1])
						require.NoError(t, err)
					}
					require.NoError(t, f.Close())
				}
				running := &client{t: t, fsys: vfs.OS, path: path, strict: true}
				restarted := &client{t: t, fsys: vfs.OS, path: path, strict: true}
				require.NoError(t, os.Chmod(dir, 0o700)) // logrotate refuses a directory that others can write to
				for day := range 4 {
					write()
					running.read(2)
					restarted.read(2)
					restarted.stop()
					write()
					text := fmt.Sprintf("%q {\nrotate 9\ndateformat -2026030%d\n%s\n%s\n}\n", path, day+1, mode, strings.ReplaceAll(more, " ", "\n"))
					require.NoError(t, os.WriteFile(config, []byte(text), 0o600))
					out, err := exec.CommandContext(t.Context(), logrotate, "-f", "-s", filepath.Join(dir, "state"), config).CombinedOutput()
					require.NoError(t, err, "%s", out)
				}
				write()
				for _, c := range []*client{running, restarted} {
					c.read(-1)
					c.stop()
					require.Equal(t, want, c.got)
					require.Empty(t, c.notices)
				}
			})
		}
	}
}
