package ingest

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// layoutHashBits is the number of low bits of layout.code that hold a hash of the routing. The higher bits
// hold the number of partitions.
const layoutHashBits = 40

var errLayout = fmt.Errorf("%w, or with other routing: to repeat the first append, use the same key field or partition, and restore the partitions that were then visible to producers", partition.ErrKeyReused)

// layout assigns the records of an input to partitions, in the same way each time that the input is repeated
// with its idempotency key. What earlier appends stored depends on its formulas, so they are part of the
// format.
type layout struct {
	id topic.ID // the fields that the IDs of all records share
	// code identifies this assignment; each batch stores it, so that a retry that routes records differently is detected.
	code    uint64
	targets []int  // the partitions that receive records; nil if all go to one log
	start   uint64 // record n without a key goes to targets[(start+n) % len(targets)]
	byKey   func(key []byte) int
}

func (l *layout) spread() bool { return l.targets != nil }

// route returns the partition of the record with the given number.
func (l *layout) route(key []byte, number uint64) int {
	if key != nil {
		return l.byKey(key)
	}
	return l.targets[(l.start+number)%uint64(len(l.targets))]
}

// chooseLayout sets how records are assigned to the first count partitions. If earlier batches were stored with the
// idempotency key, it uses their number of partitions, and fails unless the assignment is the same as theirs.
func (s *sequence) chooseLayout(t target, count int, earlier []batches.Entry) (err error) {
	switch t := t.(type) {
	case *logTarget:
		s.id = t.id
	case *topicTarget:
		if len(earlier) > 0 {
			count = min(count, int(earlier[0].Layout>>layoutHashBits))
		}
		s.targets, s.byKey, err = private.Of(t.Topic).Router(count)
		if err != nil {
			return err
		} else if len(s.targets) == 0 {
			return s.fail(errLayout)
		}
		var text []byte
		for _, i := range s.targets {
			text = binary.BigEndian.AppendUint32(text, uint32(i))
		}
		s.code = uint64(count)<<layoutHashBits | xxhash.Sum64(append(text, s.Key...))>>(64-layoutHashBits)
		s.id.Topic, s.start = t.Meta().Name, uint64(binary.BigEndian.Uint32(s.key[:]))
		if s.IdempotencyKey == "" {
			s.start = uint64(rand.Uint32())
		}
	}
	for _, e := range earlier {
		if e.Layout != s.code {
			return s.fail(errLayout)
		}
	}
	return nil
}
