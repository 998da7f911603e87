package notice

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRender(t *testing.T) {
	const text = "a user's text; use --sort next time" // It looks like advice, and no interface may change it.
	problem := fmt.Errorf("%s: %w", text, io.EOF)
	advised := Advise(problem, Remedyf("to sort by time, %s or %s", Use(Option("sort", "time()")), Switch("time-order")))
	accepting := func(accepted string) Terms {
		return Terms{CanAdd: func(flag, value string) bool { return flag+"="+value == accepted }}
	}
	const flags = "; to sort by time, use --sort 'time()' or --time-order"
	for _, c := range []struct {
		terms  Terms
		advice string
	}{
		{Terms{}, flags},
		{accepting("sort=time()"), flags},
		{accepting("time-order="), flags},
		{accepting("sort=other"), ""},
		{Terms{Parameters: true}, "; to sort by time, pass sort='time()' or time_order=true"},
	} {
		want := text + ": EOF" + c.advice
		for err, message := range map[error]string{
			advised:                          want,
			Errorf("a: %w; b", advised):      "a: " + want + "; b",
			Newf("", "log", "%v", advised):   "log: " + want,
			errors.Join(advised, io.EOF):     want + "\nEOF",
			fmt.Errorf("fixed: %w", advised): "fixed: " + text + ": EOF" + flags,
		} {
			require.Equal(t, message, c.terms.Render(err))
			require.Equal(t, err.Error(), Terms{}.Render(err))
		}
	}
	require.ErrorIs(t, Errorf("a: %w", advised), io.EOF)
	require.Equal(t, "as in --by level", accepting("").Render(Errorf("as in %s", Option("by", "level"))))
}
