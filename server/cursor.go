package server

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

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
