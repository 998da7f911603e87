package queue

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/vfs/vfstest"
)

func orderedQueue(t *testing.T) *Queue[string] {
	return texts(t, "jobs", on(vfstest.NewMem()), func(o *Options[string]) {
		o.Delivery = group.Options{Ordered: true, MaxAttempts: 2, Logger: slog.New(slog.DiscardHandler)}
	})
}

func TestOrderedDequeue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := orderedQueue(t)
		put(t, q, "a", "b")
		for attempt := 1; attempt <= 2; attempt++ {
			item, err := q.Dequeue(t.Context())
			require.NoError(t, err)
			require.Equal(t, "a", item.Value)
			require.Equal(t, attempt, item.Attempts)
			_, err = q.TryDequeue()
			require.ErrorIs(t, err, ErrEmpty)
			item.Nack(errors.New("no such account"))
		}
		_, err := q.Dequeue(t.Context())
		require.ErrorAs(t, err, new(*group.StuckError))
		require.Equal(t, 2, length(t, q))
		require.Equal(t, []string{"a", "b"}, takeAll(t, q, 2))
	})
}

func TestOrderedWithWorkersGetsAdviceThatOpenAccepts(t *testing.T) {
	var warnings strings.Builder
	q := texts(t, newPath(t), warnTo(&warnings), func(o *Options[string]) { o.Delivery.Ordered, o.Delivery.Workers = true, 4 })
	put(t, q, "job")
	handleUntil(t, q, "job", func(*Item[string]) error { return nil })
	require.Contains(t, warnings.String(), "remove Workers")
	require.NotContains(t, warnings.String(), "set Delivery.Parallel")
}

func TestOrderedStopsAtAValueThatDoesNotDecode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := orderedQueue(t)
		_, err := q.Log().Append([]byte(`17`))
		require.NoError(t, err)
		put(t, q, "a")

		_, err = q.Dequeue(t.Context())
		require.ErrorAs(t, err, new(*group.StuckError))
		err = q.Handle(t.Context(), func(_ context.Context, item *Item[string]) error {
			t.Errorf("%q has passed the record", item.Value)
			return nil
		})
		require.ErrorAs(t, err, new(*group.StuckError))
		require.Equal(t, 2, length(t, q))
	})
}
