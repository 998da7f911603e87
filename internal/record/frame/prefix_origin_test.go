package frame

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// origins returns "LINE <- NAME TIME" for each marked line of the output.
func origins(t *testing.T, in string, kind Kind) (all []string) {
	r := NewReader(strings.NewReader(in), Options{Kind: kind, Origins: true, Stored: true})
	out, err := io.ReadAll(r)
	require.NoError(t, err)
	for _, m := range r.Marks(nil, 0) {
		require.True(t, m.Position == 0 || out[m.Position-1] == '\n', "a mark is inside a line")
		line, _, _ := strings.Cut(string(out[m.Position:]), "\n")
		all = append(all, fmt.Sprintf("%.30s <- %s %s", line, m.Name, m.Time.Format(time.TimeOnly)))
	}
	return all
}

func TestPrefixOrigins(t *testing.T) {
	testplan.InZone(t, "UTC")
	for prefix, want := range map[string]string{
		"web-1  | ": "web-1 00:00:00",
		"\x1b[36mweb-1  |\x1b[0m 2026-03-02T08:00:01.5Z ":   "web-1 08:00:01",
		"2026-03-02T09:00:01+01:00 web.1.x9@node    | ":     "web.1.x9@node 08:00:01",
		"[pod/api-7d9/sidecar] 2026-03-02T08:00:01Z ":       "api-7d9 08:00:01",
		"2026-03-02T08:00:01Z ":                             " 08:00:01",
		"2026-03-02T08:00:01.000123+00:00 host shop[812]: ": "shop 08:00:01",
		"Mar  2 08:00:01 host shop: ":                       "shop 00:00:00",
		"2026/03/02 08:00:01 ":                              " 08:00:01",
		"[2026-03-02 08:00:01,250] INFO ":                   " 08:00:01",
	} {
		require.Equal(t, []string{`{"a":1} <- ` + want}, origins(t, prefix+`{"a":1}`+"\n", Prefixed), "%q", prefix)
	}
	require.Empty(t, origins(t, `{"a": | 1}`+"\n"+`INFO {"a":1}`+"\n", Prefixed))
	require.Equal(t, []string{"db | starting <- db 00:00:00", "{} <- web 00:00:00"}, origins(t, "db | starting\nweb | {}\n", Auto))
}

// A joined record has the time of its first part, also while another stream holds it back.
func TestCRIOrigins(t *testing.T) {
	long := strings.Repeat("x", window)
	in := ""
	for i, line := range []string{"stdout P a", "stderr F b", "stdout P " + long, "stderr F c", "stderr P d", "stdout F e", "stderr F f", "stdout P g"} {
		in += fmt.Sprintf("2026-03-02T08:00:0%dZ %s\n", i, line)
	}
	want := []string{"b <-  08:00:01", "a" + long[:29] + " <-  08:00:00", "c <-  08:00:03", "df <-  08:00:04", "g <-  08:00:07"}
	require.Equal(t, want, origins(t, in, CRI))
}
