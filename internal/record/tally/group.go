package tally

import (
	"cmp"
	"encoding/binary"
	"strings"
	"time"
)

// Group is the count of the records that share a time bucket and the values of the fields in
// Options.By.
type Group struct {
	Count uint64
	details
	number uint32 // identifies the group in its table

	// key is the encoded time bucket, followed by each value as canonical JSON and a NUL. The bucket
	// is a single byte for records without a time. Otherwise it is timedSize bytes that sort in time
	// order.
	key string
}

const (
	timed, untimed = 0, 1
	timedSize      = 1 + 8 + 4
)

// details is the part of a group that a plain count does not store.
type details struct {
	Matches uint64    // how many of the group's records match the filter Options.Share
	values  *valueSet // the values of the field Options.Distinct; nil if the group has none
}

// group returns a copy of a group. It is valid until the table is reset.
func (t *Table) group(i uint32) Group { return Group{t.entry(i).count, t.details.get(i), i, t.key(i)} }

// byRank orders groups by descending count, then by time and value.
func (x *index) byRank(i, j uint32) int {
	if c := cmp.Compare(x.entry(j).count, x.entry(i).count); c != 0 {
		return c
	}
	a, b := x.key(i), x.key(j)
	bucket := bucketOf(a)
	if other := bucketOf(b); bucket != other {
		return strings.Compare(bucket, other)
	}
	return compareValues(a[len(bucket):], b[len(bucket):])
}

// appendBucket appends the part of a key that names the bucket that begins at start.
func appendBucket(key []byte, start time.Time) []byte {
	key = binary.BigEndian.AppendUint64(append(key, timed), uint64(start.Unix())^1<<63)
	return binary.BigEndian.AppendUint32(key, uint32(start.Nanosecond()))
}

func bucketOf(key string) string {
	if key[0] == untimed {
		return key[:1]
	}
	return key[:timedSize]
}

// Time returns the start of the group's bucket, if it has one.
func (g *Group) Time() (time.Time, bool) {
	if g.key[0] == untimed {
		return time.Time{}, false
	}
	b := []byte(g.key[1:timedSize])
	return time.Unix(int64(binary.BigEndian.Uint64(b)^1<<63), int64(binary.BigEndian.Uint32(b[8:]))), true
}

// AppendValues appends the canonical JSON text of each field of By.
func (g *Group) AppendValues(dst []string) []string {
	for rest := g.key[len(bucketOf(g.key)):]; rest != ""; {
		end := strings.IndexByte(rest, 0)
		dst, rest = append(dst, rest[:end]), rest[end+1:]
	}
	return dst
}
