package queue

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/group"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/partition"
)

// defaultGroup is the default value of Options.Group.
const defaultGroup = "queue"

// defaultSegmentBytes is the segment size used with Options.DropConsumed if
// neither Options.Log nor the log's [partition.Config] sets a segment limit.
const defaultSegmentBytes = 16 << 20

// Options configures a queue. A nil *Options selects the defaults, which are the
// safest settings. [Open] copies the options.
type Options[T any] struct {
	// Codec encodes and decodes values. The default is [JSON].
	Codec Codec[T]

	// Group is the consumer group that stores the queue's offset. The default is
	// "queue". Queues with different groups on the same log each receive
	// every value.
	Group string

	// Log configures storage, such as durability, segment size and maximum record
	// size.
	Log partition.Options

	// Delivery configures retries, order, in-flight limits and the commit interval. Workers, Parallel and OnError apply to
	// [Queue.Handle]. Decode and AutoAck are ignored. FS, Logger, Notify and Mode default to those of Log. OnMismatch
	// is not taken from Log: unless it is set here, values that do not match their checksum are not dequeued.
	Delivery group.Options

	// DropConsumed removes segments once the group has consumed them. By default the
	// log keeps all records. Open rejects this option for a plain file, which has no
	// segments. MaxSegments, in Log.Retention or the stored settings, keeps that many
	// segments even if they are consumed.
	DropConsumed bool

	// ConsumeOnly opens an existing queue without the writer's lock, so that another
	// process can enqueue. Enqueue then fails with [partition.ErrReadOnly].
	ConsumeOnly bool
}

// withDefaults validates o and returns a copy with defaults applied.
func (o *Options[T]) withDefaults() (out Options[T], err error) {
	out = *cmp.Or(o, &Options[T]{})
	if out.Codec == nil {
		out.Codec = JSON[T]()
	}
	out.Group = cmp.Or(out.Group, defaultGroup)
	if out.ConsumeOnly && out.DropConsumed {
		return out, fmt.Errorf("%w: DropConsumed cannot be combined with ConsumeOnly; set it in the process that enqueues", fs.ErrInvalid)
	}
	out.Delivery.Decode, out.Delivery.AutoAck = nil, false
	if out.Delivery.FS == nil {
		out.Delivery.FS = out.Log.FS
	}
	if out.Delivery.Notify == nil {
		out.Delivery.Notify = out.Log.Notify
	}
	out.Delivery.Logger = cmp.Or(out.Delivery.Logger, out.Log.Logger)
	out.Delivery.Mode = cmp.Or(out.Delivery.Mode, out.Log.Mode)
	return out, nil
}

// dropConsumed configures retention to drop sealed segments that no group needs.
func dropConsumed(path string, log *partition.Options) error {
	var stored settings.Values
	if log.Override != partition.AllSettings {
		c, _, err := partition.ReadConfig(path, log)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		stored = settings.Values(c)
	}
	if err := stored.Set(log.Override, "0"); err != nil {
		return err
	}
	if log.SegmentBytes == 0 && log.SegmentRecords == 0 && log.SegmentAge == 0 && !stored.Has(partition.SegmentLimits) {
		log.SegmentBytes = defaultSegmentBytes
	}
	log.Retention.MaxSegments = cmp.Or(log.Retention.MaxSegments, stored.MaxSegments, 1)
	return nil
}
