// Package topic implements a log with several partitions. The key of a record
// selects its partition, so records with the same key stay in order.
//
// Start with [Create], [Open], [Topic.Append] and [Topic.Records]:
//
//	err := topic.Create("orders", 4, nil)
//	...
//	t, err := topic.Open("orders", nil)
//	...
//	defer t.Close()
//	id, err := t.Append([]byte("customer-17"), []byte(`{"total":42}`)) // orders-0@0
//	for rec, err := range t.Records(nil) { // all partitions, merged by time
//		...
//	}
//
// # On disk
//
// A topic is a directory. Each partition is an independent log in a numbered
// subdirectory; see package partition.
//
//	orders/topic.json        name and partition count; see Meta
//	orders/topic.json.lock   lock for changes to topic.json
//	orders/0/ orders/1/ …    partitions
//	orders/offsets.json      committed consumer offsets; see package group
//	orders/groups/           group members and their claims
//	orders/dead/             dead letters
//
// # Keys
//
// [PartitionOf] maps a key to one of all the partitions ever created. If that
// partition is deleted or hidden from producers, the rest of the hash selects a
// visible one. Keys of visible partitions do not move. Adding partitions changes
// the mapping of most keys.
//
// # Administration
//
// [Create], [AddPartitions], [Hide], [Unhide] and [Delete] do not need an open
// topic. They lock topic.json and replace it atomically. Producers and followers
// apply the change within a second. Access to a deleted partition fails
// with a [*PartitionError]. Partition numbers are never reused, so an [ID] always
// refers to the same record.
//
// # Concurrency
//
// A [Topic] is safe for concurrent use. Any number of processes may read a topic.
// Only one process may append to it, unless every producer sets
// Options.Partition.Shared.
//
// # Crashes
//
// A partition is durable before topic.json lists it. Its files are removed only
// after topic.json marks it as deleted. [Create] and [Delete] list the possible
// states after a crash.
//
// A damaged or missing topic.json is reported as a [*partition.CorruptError],
// never as an empty topic. The file is one line of JSON and can be rewritten by
// hand.
package topic
