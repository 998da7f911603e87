package server

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// maxChecked is how many partitions of a cursor get an ID and a check. With more, the cursor
// would exceed the 8 KiB that proxies allow for a URL or a header.
const maxChecked = 128

// parseCursor parses a position for each partition, which may be only an offset, as in 0:15,1:20.
func parseCursor(text string) (position.Set, error) {
	at, err := position.ParseSet(text)
	for n := range at {
		if n >= topic.MaxPartitions {
			return nil, fmt.Errorf("no log has a partition %d", n)
		}
	}
	return at, err
}

// offsetsOnly returns a cursor in the form that clients may parse.
func offsetsOnly(at position.Set) string {
	offsets := make(position.Set, len(at))
	for n, p := range at {
		offsets[n] = position.Position{Offset: p.Offset}
	}
	return offsets.String()
}

// isIssued reports whether p comes from a server. A client may have made up a bare offset.
func isIssued(p position.Position) bool { return p.Log != "" || p.Check != "" }

// diverged returns the response to a position in another history of its log.
func diverged(verdict position.Verdict, cause error) *apiError {
	e := failure(http.StatusConflict, "%v; discard the position, and read the log again from its start or from a time", cause)
	e.Reason = verdict.String()
	return e
}

// partitionName names a partition in a message.
func (l *openLog) partitionName(n int) string {
	if l.source.Topic() == nil {
		return l.name
	}
	return fmt.Sprintf("partition %d of %s", n, l.name)
}

// identify adds the IDs and checks that cursors lack in the partitions of spans.
func (l *openLog) identify(ctx context.Context, spans map[int]reader.Span, cursors ...position.Set) error {
	for i, n := range slices.Sorted(maps.Keys(spans)) {
		log, err := inspect.PartitionLog(l.source, n)
		if err != nil {
			return err
		}
		var previous position.Position
		for _, at := range cursors {
			p := at[n]
			if i >= maxChecked {
				at[n] = position.Position{Offset: p.Offset}
				continue
			}
			p.Log = cmp.Or(p.Log, previous.Log)
			if p.Log == "" {
				p.Log, err = private.Of(log).ID(ctx)
			}
			if p.Check == "" && p.Offset == previous.Offset {
				p.Check = previous.Check
			} else if p.Check == "" && err == nil {
				p.Check, err = private.Of(log).CheckBefore(p.Offset)
			}
			if err != nil {
				return err
			}
			at[n], previous = p, p
		}
	}
	return nil
}

// carried returns the entries of a cursor for the partitions that a query omits because they are
// hidden. A client needs them when the partitions are visible again. An entry for a partition
// that the log never had is an error.
func (l *openLog) carried(at position.Set, spans map[int]reader.Span) (position.Set, error) {
	rest := position.Set{}
	for n, p := range at {
		if _, read := spans[n]; read {
			continue
		}
		if t := l.source.Topic(); t != nil && n < t.Meta().Partitions {
			rest[n] = p
			continue
		}
		cause := fmt.Errorf("the position belongs to another log; %s has no partition %d", l.name, n)
		switch {
		case l.set.copied:
			return nil, errShifted
		case slices.ContainsFunc(slices.Collect(maps.Values(at)), isIssued):
			return nil, diverged(position.Replaced, cause)
		}
		return nil, failure(http.StatusBadRequest, "%v", cause)
	}
	return rest, nil
}
