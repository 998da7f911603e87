package topic

import (
	"fmt"
	"strconv"
	"strings"

	"example.com/jlq/internal/storage/offsets"
)

// ID identifies a record. For example, orders-0@42 is offset 42 in partition 0 of
// the topic orders, and 0@42 is offset 42 of a log outside any topic. The zero ID
// identifies no record of a topic.
type ID struct {
	Topic     string
	Partition int
	Offset    uint64
}

// String formats the ID in the form that [ParseID] accepts.
func (id ID) String() string { return string(id.Append(nil)) }

// Append appends the text form of the ID to dst and returns the extended slice.
func (id ID) Append(dst []byte) []byte {
	if id.Topic != "" {
		dst = append(append(dst, id.Topic...), '-')
	}
	dst = append(strconv.AppendInt(dst, int64(id.Partition), 10), '@')
	return strconv.AppendUint(dst, id.Offset, 10)
}

// ParseID parses an ID such as orders-0@42. It rejects signs and leading zeros, so
// every ID has exactly one spelling.
func ParseID(text string) (ID, error) {
	key, digits, _ := strings.Cut(text, "@")
	id, err := ParseKey(key)
	if err == nil {
		id.Offset, err = strconv.ParseUint(digits, 10, 64)
	}
	if err != nil || strconv.FormatUint(id.Offset, 10) != digits {
		return ID{}, fmt.Errorf("invalid record ID %q; expected a form such as orders-0@42", text)
	}
	return id, nil
}

// ParseKey parses the part of an ID before the @, such as orders-0 or 0. The last
// hyphen separates the topic name from the partition number.
func ParseKey(key string) (ID, error) {
	name, partition, err := offsets.ParseKey(key)
	if err == nil && partition >= MaxPartitions {
		err = fmt.Errorf("%q: a topic has at most %d partitions", key, MaxPartitions)
	}
	if err != nil {
		return ID{}, err
	}
	return ID{Topic: name, Partition: partition}, nil
}

// CheckName returns an error matching [ErrName] unless name matches
// [a-z0-9][a-z0-9._-]{0,62}. A valid name cannot be mistaken for a path, a hidden
// file or a flag.
func CheckName(name string) error { return offsets.CheckName(name) }
