package offsets

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/record/charset"
)

// ErrRegistered reports that an imported group already exists with a different
// offset.
var ErrRegistered = errors.New("is already registered")

// Flat is one entry of an offsets file of the message broker EQueue. EQueue stores the last consumed offset, or -1 for
// none, whereas jlq stores the next offset to read.
type Flat struct {
	Group     string // as spelled in the file
	Topic     string
	Partition int
	Consumed  int64
}

// Next returns the next offset to read.
func (f Flat) Next() uint64 { return uint64(f.Consumed + 1) }

// DecodeFlat reads the offsets file of the message broker EQueue in either of its forms, by group:
//
//	{"G":{"topic1-3":89055}}
//	{"G":{"topic1":{"3":89055}}}
//
// The result is sorted.
func DecodeFlat(data []byte) ([]Flat, error) {
	text, err := charset.Decode(data)
	if err != nil {
		return nil, err
	}
	var all []Flat
	err = decodeAll(text, func(d decoder) error {
		return d.object(func(group string) error {
			return d.object(func(key string) error {
				found, err := d.flat(group, key)
				all = append(all, found...)
				return err
			})
		})
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b Flat) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all, nil
}

// flat decodes the value of one key of an EQueue offsets file: one offset, or an object of offsets by
// partition.
func (d decoder) flat(group, key string) (found []Flat, err error) {
	t, err := d.Token()
	if err != nil {
		return nil, err
	}
	if n, ok := t.(json.Number); ok {
		topic, number, found := strings.CutLast(key, "-")
		if !found || topic == "" {
			return nil, errors.New("key does not have the form TOPIC-NUMBER")
		}
		one, err := parseFlat(group, topic, number, n)
		return []Flat{one}, err
	}
	if t != json.Delim('{') {
		return nil, fmt.Errorf("%v is neither an offset nor an object of offsets", t)
	}
	err = d.members(func(number string) error {
		n, err := value[json.Number](d)
		if err != nil {
			return err
		}
		one, err := parseFlat(group, key, number, n)
		found = append(found, one)
		return err
	})
	return found, err
}

func parseFlat(group, topic, number string, n json.Number) (Flat, error) {
	partition, ok := ParsePartition(number)
	if !ok {
		return Flat{}, fmt.Errorf("%w for a partition: %.80q", ErrName, number)
	}
	consumed, err := strconv.ParseInt(n.String(), 10, 64)
	if err != nil || consumed < -1 || consumed == math.MaxInt64 {
		return Flat{}, fmt.Errorf("%.80s is not a valid offset", n)
	}
	return Flat{Group: group, Topic: topic, Partition: partition, Consumed: consumed}, nil
}

// EncodeFlat returns f as an offsets file of the message broker EQueue, in the form {"G":{"topic1-3":89055}}. It uses
// topic for entries whose key has no topic name.
func EncodeFlat(f *File, topic string) ([]byte, error) {
	flat := map[string]map[string]int64{}
	for group, entries := range f.Groups {
		flat[group] = map[string]int64{}
		for key, e := range entries {
			if !strings.Contains(key, "-") {
				key = topic + "-" + key
			}
			flat[group][key] = int64(e.Next) - 1
		}
	}
	data, err := json.Marshal(flat)
	return append(data, '\n'), err
}

// Import registers the groups of the entries in the slice all, on the log at p. It converts their names to lower case,
// and ignores their topics. The callback check returns the short hash ([Entry.Check]) of the record before offset next,
// or an error if the log is too short.
//
// Import is idempotent. If an existing entry has a different offset, nothing is
// imported and the error matches [ErrRegistered].
func Import(p Paths, perm fs.FileMode, all []Flat, check func(partition int, next uint64) (string, error)) (*Fallback, error) {
	entries, original := map[string]map[string]Entry{}, map[string]string{}
	for _, one := range all {
		group := strings.ToLower(one.Group)
		err := CheckName(group)
		if err != nil {
			return nil, fmt.Errorf("group: %w", err)
		}
		if old, known := original[group]; known && old != one.Group {
			return nil, fmt.Errorf("groups %q and %q would both be imported as %s", old, one.Group, group)
		}
		original[group] = one.Group
		if entries[group] == nil {
			entries[group] = map[string]Entry{}
		}
		key := p.Key(one.Partition)
		if _, twice := entries[group][key]; twice {
			return nil, fmt.Errorf("group %s: two offsets for %s", group, key)
		}
		e := Entry{Next: one.Next()}
		e.Check, err = check(one.Partition, e.Next)
		if err != nil {
			return nil, fmt.Errorf("group %s: %w", group, err)
		}
		entries[group][key] = e
	}
	return Update(p, perm, func(f *File) error {
		for _, group := range slices.Sorted(maps.Keys(entries)) {
			for _, key := range slices.Sorted(maps.Keys(entries[group])) {
				e := entries[group][key]
				switch old, found := f.Lookup(group, key); {
				case !found:
					f.Set(group, key, e)
				case old.Next != e.Next:
					return fmt.Errorf("group %s %w: its offset is %d in %s, but the imported offset is %d", group, ErrRegistered, old.Next, key, e.Next)
				}
			}
		}
		return nil
	})
}
