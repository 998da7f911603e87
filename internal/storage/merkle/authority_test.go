package merkle

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestMarksKeepTheirEvidence(t *testing.T) {
	r := testplan.Rand(t)
	for _, age := range []time.Duration{time.Second, 63 * time.Second, time.Hour, 2557 * 24 * time.Hour} {
		a := Authority{Policy: &Policy{MaxAge: age}}
		period := a.Policy.period()
		c := Checkpoint{Time: time.Unix(1<<30, 0)}
		var signedAt []time.Time // by offset
		for range 1000 {
			old := c
			c.Time = c.Time.Add(time.Duration(r.Int64N(int64(period + time.Second)))).Truncate(time.Second)
			for range r.IntN(3) {
				c.Size, signedAt = c.Size+1, append(signedAt, c.Time)
			}
			c.Marks = a.Policy.ageMarks(&c)
			require.LessOrEqual(t, len(c.Marks), 2*periodsPerAge+2)

			now := c.Time.Add(time.Duration(r.Int64N(int64(2 * age))))
			limit := a.MayTrim(&c, now)
			require.GreaterOrEqual(t, limit, a.MayTrim(&old, now), "a later checkpoint allows less")
			if limit > 0 {
				require.GreaterOrEqual(t, now.Sub(signedAt[limit-1]), age+time.Second, "released too early")
			}
			if limit < c.Next() {
				require.Less(t, now.Sub(signedAt[limit]), age+period, "released too late")
			}
		}
	}
}

func TestInvalidMarks(t *testing.T) {
	key := newKey(t)
	for _, line := range []string{"marks", "marks 1", "marks 1@", "marks -1@2", "marks 1@2  3@4", "marks 1@2@3"} {
		_, err := ParseCheckpoint(signText(t, key, (&Checkpoint{Origin: "o"}).text()+line+"\n"))
		require.ErrorIs(t, err, ErrMismatch, line)
	}
}
