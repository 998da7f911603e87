package topic

import (
	"bytes"
	"errors"
	"io/fs"
	"math"
	"strings"

	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
)

// Append stores one record in the partition for key and returns its ID. The record
// must be valid for [partition.Partition.Append]. Neither argument is retained.
//
// A key, including an empty one, maps to partition PartitionOf(key,
// Meta.Partitions). If that partition is deleted or hidden from producers, its
// keys are spread over the others. Records with a nil key are distributed
// round-robin, starting at the partition with the lowest next offset.
func (t *Topic) Append(key, record []byte) (ID, error) {
	for {
		v := t.current.Load()
		if err := t.checkAppendable(v); err != nil {
			return ID{}, err
		}
		i := t.route(v, key)
		offset, err := t.appendTo(i, record)
		if err == nil {
			return ID{v.meta.Name, i, offset}, nil
		}
		if retry, err := t.afterFailure(v, i, err); !retry {
			return ID{}, err
		}
	}
}

func (t *Topic) appendTo(i int, record []byte) (offset uint64, err error) {
	defer t.acquire(i)()
	p, err := t.writer(i)
	if err != nil {
		return 0, err
	}
	return p.Append(record)
}

// AppendValue encodes v as one line of JSON and stores it as [Topic.Append]
// does.
func (t *Topic) AppendValue(key []byte, v any) (ID, error) {
	data, err := codec.Marshal(v)
	if err != nil {
		return ID{}, err
	}
	return t.Append(key, data)
}

// checkAppendable returns an error unless v has a partition that accepts appends.
func (t *Topic) checkAppendable(v *view) error {
	switch {
	case v.gone != nil:
		return v.gone
	case !t.writes:
		return partition.ErrReadOnly
	case v.meta.Audit && t.opts.Partition.SigningKey == nil:
		return t.dir.Error("append", partition.ErrNoKey)
	case len(v.targets) == 0:
		return t.dir.Error("append", ErrNoPartition)
	}
	return nil
}

// route chooses the partition for a key.
func (t *Topic) route(v *view, key []byte) int {
	if key != nil {
		return routeKey(key, v.meta.Partitions, v.visible, v.targets)
	}
	n := t.roundRobin.Add(1) - 1
	return v.targets[n%uint64(len(v.targets))]
}

// afterFailure interprets an error of partition i. A closed partition stored nothing, so
// the append can be retried if a change of topic.json closed it.
func (t *Topic) afterFailure(v *view, i int, err error) (retry bool, _ error) {
	_ = t.Refresh() // the view that it stores has the outcome
	now := t.current.Load()
	if now.gone != nil {
		return false, now.gone
	}
	if partition, ok := errors.AsType[*PartitionError](err); ok {
		return now != v, partition
	}
	moved := !now.meta.Has(i) || !now.visible[i]
	if moved && errors.Is(err, fs.ErrClosed) {
		return true, nil
	}
	if !now.meta.Has(i) {
		return false, errors.Join(needPartition(now.meta, t.dir, i), err)
	}
	return false, err
}

// shortest returns the index in targets of the partition with the lowest next offset.
// Round-robin starts there, so that processes that append one record each do not all use
// the same partition.
func (t *Topic) shortest() uint64 {
	index, least := 0, uint64(math.MaxUint64)
	v := t.current.Load()
	for k, i := range v.targets {
		if _, next := v.parts[i].Bounds(); next < least {
			index, least = k, next
		}
	}
	return uint64(index)
}

// FieldKey returns the partitioning key for a field of record: the decoded text of
// a string, or the raw JSON of any other value. The key may share memory with
// record. If no field has the exact name, dots select nested fields. FieldKey
// returns nil and false if the field is missing or null.
func FieldKey(record []byte, field string) (key []byte, ok bool) {
	raw, ok := jsonl.Field(record, field)
	if !ok && strings.Contains(field, ".") {
		raw, ok = jsonl.Field(record, strings.Split(field, ".")...)
	}
	if !ok || bytes.Equal(raw, []byte("null")) {
		return nil, false
	}
	if raw[0] != '"' {
		return raw, true
	}
	var text string
	if codec.Unmarshal(raw, &text) != nil {
		return nil, false
	}
	return append([]byte{}, text...), true
}
