package server

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// cursor is a position between records: an offset for each partition. Reading forward
// starts at the offset, and reading in reverse starts before it.
type cursor map[int]uint64

// parseCursor parses pairs such as 0:15,1:20.
func parseCursor(text string) (cursor, error) {
	c := cursor{}
	for pair := range strings.SplitSeq(text, ",") {
		left, right, _ := strings.Cut(pair, ":")
		n, partitionErr := strconv.Atoi(left)
		offset, offsetErr := strconv.ParseUint(right, 10, 63)
		if _, repeated := c[n]; repeated || partitionErr != nil || offsetErr != nil || n < 0 || n >= topic.MaxPartitions {
			return nil, errors.New("expected one PARTITION:OFFSET pair for each partition, such as 0:15,1:20")
		}
		c[n] = offset
	}
	return c, nil
}

// carried returns the entries of c for the partitions that a query omits because they are
// hidden. A client needs them when the partitions are visible again. An entry for a partition
// that the log never had is an error.
func (c cursor) carried(l *openLog, spans map[int]reader.Span) (cursor, error) {
	rest := cursor{}
	for n, offset := range c {
		if _, read := spans[n]; read {
			continue
		}
		if t := l.source.Topic(); t == nil || n >= t.Meta().Partitions {
			return nil, failure(http.StatusBadRequest, "the position belongs to another log; %s has no partition %d", l.name, n)
		}
		rest[n] = offset
	}
	return rest, nil
}

// trimmedError describes the records [from, to) of a partition, which retention has removed.
func trimmedError(partition int, from, to uint64) error {
	return fmt.Errorf("offsets %d to %d of partition %d were trimmed before they were read", from, to-1, partition)
}

func (c cursor) String() string {
	var text []byte
	for i, n := range slices.Sorted(maps.Keys(c)) {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(strconv.AppendInt(text, int64(n), 10), ':')
		text = strconv.AppendUint(text, c[n], 10)
	}
	return string(text)
}
