package rotation

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSets(t *testing.T) {
	want, names := map[string][]string{}, []string{}
	for log, files := range map[string]string{
		"a.log": "a.log.10.gz a.log.2.gz a.log.1 a.log.1.gz a.log", "a.log.8080": "a.log.8080", "a-2.log": "a-2.log",
		"b.log": "b-2026-01-09.log.gz b-2026-01-10.log", "0.log": "0.log.20260102-120000.gz 0.log", "c.json": "c.json", "c.1.json": "c.1.json",
		"10.0.0.1.log": "10.0.0.1.log", "10.0.0.2.log": "10.0.0.2.log", "d.log": "d.log.1", "10.0.0.1": "10.0.0.1", "10.0.0.2": "10.0.0.2",
		"e.log": "e-2026-01-09.log", "own.log": "own.log", "own.log.1": "own.log.1",
	} {
		want[log] = strings.Fields(files)
		names = append(names, want[log]...)
	}
	slices.Sort(names)
	require.Equal(t, want, Sets(names, func(name string) bool { return name == "own.log" }))
}
