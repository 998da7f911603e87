package position

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/segment"
)

const (
	idA, idB                   = "aaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbb"
	provisionalA, provisionalB = "0aaaaaaaaaaaaaaa", "0bbbbbbbbbbbbbbb"
	check1, check2             = "1111111111111111", "2222222222222222"
)

func TestResume(t *testing.T) {
	full, bare := Position{idA, 5, check1}, Position{Offset: 5}
	for name, c := range map[string]struct {
		saved Position
		now   State
		want  Verdict
		at    Position
	}{
		"unchanged":                       {full, State{idA, 0, 5, check1, false}, Same, full},
		"appended":                        {full, State{idA, 0, 9, check1, false}, Same, full},
		"trimmed up to the position":      {full, State{idA, 5, 9, "", false}, Same, full},
		"trimmed past the position":       {full, State{idA, 6, 9, "", false}, Trimmed, Position{idA, 6, ""}},
		"damaged record":                  {full, State{idA, 0, 9, "", false}, Unknown, full},
		"restored":                        {full, State{idA, 2, 4, "", false}, Truncated, Position{idA, 2, ""}},
		"restored and appended":           {full, State{idA, 0, 9, check2, false}, Truncated, Position{Log: idA}},
		"recreated":                       {full, State{idB, 0, 0, "", false}, Replaced, Position{Log: idB}},
		"recreated with equal records":    {full, State{idB, 0, 9, check1, false}, Replaced, Position{Log: idB}},
		"recreated and trimmed":           {full, State{idB, 7, 9, "", false}, Replaced, Position{idB, 7, ""}},
		"recreated before the first read": {Position{Log: idA}, State{idB, 0, 9, "", false}, Replaced, Position{Log: idB}},
		"ID lost":                         {full, State{"", 0, 9, check1, false}, Same, full},
		"ID lost and assigned again":      {full, State{provisionalB, 0, 9, check1, false}, Same, Position{provisionalB, 5, check1}},
		"provisional ID, no record":       {full, State{provisionalB, 5, 9, "", false}, Unknown, Position{provisionalB, 5, check1}},
		"provisional ID, another record":  {full, State{provisionalB, 0, 9, check2, false}, Replaced, Position{Log: provisionalB}},
		"older log recreated":             {Position{provisionalA, 5, check1}, State{idB, 0, 9, check1, false}, Replaced, Position{Log: idB}},
		"no saved ID":                     {Position{"", 5, check1}, State{idA, 0, 9, check1, false}, Same, full},
		"no saved ID, another record":     {Position{"", 5, check1}, State{idA, 0, 9, check2, false}, Truncated, Position{Log: idA}},
		"no saved check":                  {Position{idA, 5, ""}, State{idA, 0, 9, check1, false}, Same, full},
		"bare offset":                     {bare, State{idA, 0, 9, check1, false}, Unknown, full},
		"bare offset beyond the end":      {bare, State{idA, 0, 4, "", false}, Truncated, Position{Log: idA}},
		"erased":                          {full, State{idA, 0, 9, "", true}, Same, Position{idA, 5, ""}},
		"masked":                          {full, State{idA, 0, 9, check2, true}, Same, Position{idA, 5, check2}},
		"masked, no saved ID":             {Position{"", 5, check1}, State{idA, 0, 9, check2, true}, Same, Position{idA, 5, check2}},
		"recreated and erased":            {full, State{idB, 0, 9, "", true}, Replaced, Position{Log: idB}},
		"erased and restored":             {full, State{idA, 0, 4, "", true}, Truncated, Position{Log: idA}},
		"zero value":                      {Position{}, State{idA, 0, 9, "", false}, Same, Position{Log: idA}},
		"zero value in a trimmed log":     {Position{}, State{idA, 3, 9, "", false}, Trimmed, Position{idA, 3, ""}},
	} {
		t.Run(name, func(t *testing.T) {
			result := c.saved.Resume(c.now)
			require.Equal(t, c.want.String(), result.Verdict.String())
			require.Equal(t, c.at, result.At())
			require.Equal(t, c.want == Unknown && c.saved != bare, result.Doubt("log") != nil)
			if err := result.Err("log"); c.want == Truncated || c.want == Replaced {
				require.ErrorIs(t, err, ErrDiverged)
				require.ErrorIs(t, err, segment.ErrReplaced)
			} else {
				require.NoError(t, err)
			}
		})
	}
}

func TestErrorStatesCause(t *testing.T) {
	for cause, now := range map[string]State{
		"the record at offset 4 has changed":     {idA, 0, 9, check2, false},
		"the log ends at 3":                      {idA, 0, 3, "", false},
		"the log was replaced; its ID is " + idB: {idB, 0, 3, "", false},
	} {
		require.ErrorContains(t, Position{idA, 5, check1}.Resume(now).Err("orders"), "orders: cannot continue at offset 5, because "+cause)
	}
}

func TestNewID(t *testing.T) {
	for range 1000 {
		final, provisional := NewID(), NewProvisionalID()
		require.True(t, final.Valid() && !final.Provisional(), final)
		require.True(t, provisional.Valid() && provisional.Provisional(), provisional)
	}
	require.Equal(t, ID("0a7816bf8f01cfea"), ProvisionalID("abc"), "saved positions hold derived IDs")
}
