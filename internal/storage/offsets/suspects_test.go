package offsets

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoldenSuspects(t *testing.T) {
	stored, err := os.ReadFile("testdata/v1/suspects.json")
	require.NoError(t, err)
	f, err := decode(stored)
	require.NoError(t, err)
	require.Equal(t, Entry{Next: 7, Gen: 1, Held: true, Leases: true}, f.Groups["http"]["0"])
	require.Equal(t, Suspects{Crashes: 2, End: 56, Turn: TurnAlone, Offset: 43, Blamed: 1, Culprit: 43}, f.Groups["queue"]["0"].Suspects)
	data, err := encode(&f)
	require.NoError(t, err)
	require.Equal(t, string(stored), string(data))
}

func TestDecodeRefusesBadSuspects(t *testing.T) {
	for _, field := range []string{`"crashes":-1`, `"blamed":4294967296`, `"end":"1"`, `"turn":"mine"`, `"turn":true`, `"offset":1.5`} {
		_, err := decode([]byte(entryOf(`"next":0,"suspects":{` + field + `}`)))
		require.ErrorContains(t, err, "suspects: ", field)
	}
}

func TestCountCrash(t *testing.T) {
	for name, c := range map[string]struct{ before, want Entry }{
		"the first": {Entry{}, Entry{Attempts: 1, Suspects: Suspects{Crashes: 1}}},
		"the second, under an older release": {
			Entry{Next: 3, Attempts: 1},
			Entry{Next: 3, Attempts: 2, Suspects: Suspects{Crashes: 1, End: 4, Turn: TurnAlone, Offset: 3, Blamed: 1, Culprit: 3}},
		},
		"in a shared turn": {
			Entry{Suspects: Suspects{Crashes: 2, Turn: TurnShared, Offset: 3}},
			Entry{Attempts: 1, Suspects: Suspects{Crashes: 3, Turn: TurnShared, Offset: 3}},
		},
		"a later record ran alone": {
			Entry{Suspects: Suspects{Crashes: 2, Turn: TurnAlone, Offset: 3, Blamed: 2, Culprit: 1}},
			Entry{Suspects: Suspects{Crashes: 2, Turn: TurnAlone, Offset: 3, Blamed: 1, Culprit: 3}},
		},
		"the first record ran alone": {
			Entry{Next: 3, Suspects: Suspects{Crashes: 2, Turn: TurnAlone, Offset: 3}},
			Entry{Next: 3, Attempts: 1, Suspects: Suspects{Crashes: 2, Turn: TurnAlone, Offset: 3, Blamed: 1, Culprit: 3}},
		},
	} {
		c.before.SuspectNext()
		c.before.CountCrash()
		require.Equal(t, c.want, c.before, name)
	}
}
