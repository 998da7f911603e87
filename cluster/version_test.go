package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseVersion(t *testing.T) {
	for text, want := range map[string]uint64{
		"2.9.25": 2_009_025, "2.12.0": versionAtomicBatches, "2.12.8": versionDomainConditions, "2.12.10": 2_012_010,
		"2.14.0-RC.1": 2_014_000, "3.0.0": 3_000_000, "": 0, "unknown": 0,
	} {
		require.Equal(t, want, parseVersion(text), text)
	}
}
