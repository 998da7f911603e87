package position

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// String returns OFFSET.ID.CHECK, without trailing dots. An offset alone is thus a valid position too.
func (p Position) String() string {
	return strings.TrimRight(strconv.FormatUint(p.Offset, 10)+"."+string(p.Log)+"."+p.Check, ".")
}

// Parse reverses [Position.String].
func Parse(text string) (Position, error) {
	number, rest, _ := strings.Cut(text, ".")
	id, check, _ := strings.Cut(rest, ".")
	offset, err := strconv.ParseUint(number, 10, 63)
	if err != nil || id != "" && !isDigest(id) || check != "" && !isDigest(check) || strings.HasSuffix(text, ".") {
		return Position{}, errors.New("expected OFFSET or OFFSET.ID.CHECK")
	}
	return Position{ID(id), offset, check}, nil
}

// Set holds a cursor, which is an offset with the log's ID and a check, for each partition. A log outside a topic is
// partition 0.
type Set map[int]Position

// String returns PARTITION:POSITION for each partition, in order and separated by commas.
func (s Set) String() string {
	pairs := make([]string, 0, len(s))
	for _, n := range slices.Sorted(maps.Keys(s)) {
		pairs = append(pairs, strconv.Itoa(n)+":"+s[n].String())
	}
	return strings.Join(pairs, ",")
}

// ParseSet reverses [Set.String] for a set that is not empty.
func ParseSet(text string) (Set, error) {
	s := Set{}
	for pair := range strings.SplitSeq(text, ",") {
		left, right, _ := strings.Cut(pair, ":")
		n, partitionErr := strconv.Atoi(left)
		p, positionErr := Parse(right)
		if _, repeated := s[n]; repeated || partitionErr != nil || positionErr != nil || n < 0 {
			return nil, errors.New("expected one PARTITION:OFFSET pair for each partition, such as 0:15,1:20")
		}
		s[n] = p
	}
	return s, nil
}
