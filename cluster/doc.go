// Package cluster stores logs on a NATS JetStream cluster, which replicates them and lets
// producers and consumers run on any host. docs/15-cluster.md names the supported versions of nats-server.
//
// Start with [Connect], and then open a log with [Cluster.Open]:
//
//	c, err := cluster.Connect("nats://a:4222,b:4222,c:4222", nil)
//	...
//	defer c.Close()
//	p, err := c.Open("orders", nil) // a *partition.Partition
//
// While a [Cluster] is open, packages partition, reader, topic, group, queue, query, mirror
// and server accept the result of [Cluster.Path] wherever they accept a path. This is the only
// package that links the NATS client.
//
// # Differences from a local log
//
//   - Any number of processes may append at once. An acknowledged record is stored exactly
//     once, on a majority of the replicas. Options.Sync has no effect; the servers decide
//     when to call fsync.
//   - A batch is stored in parts of up to 1,000 records, or the server's lower limit. If
//     another writer appends between two parts, AppendBatch and AppendAt stop with a
//     *partition.BatchError.
//   - AppendAtomic refuses more records than one such part.
//   - A record cannot exceed the server's max_payload, or its stream's max_msg_size.
//   - Records have no byte position, so Record.Position is negative.
//   - Segments, compression, search indexes and signing fail with [ErrNeedsFiles]. Retention
//     drops single records.
//   - Full storage causes an error that matches syscall.ENOSPC.
//   - After a log is deleted, its open handles fail with fs.ErrNotExist. If it is created
//     again, they fail with partition.ErrReplaced.
//   - A consumer holds its partitions by a lease; see [Options].
//
// # Reads
//
// Each log is one NATS stream. Metadata, such as the offsets of consumer groups, is kept as small files
// in a key-value bucket. A client reads these files and the end of a log from the leader of their
// stream. It accepts the reply only if a majority has answered that leader so recently that no other
// can have been elected.
//
// Records come from any replica. The client then checks the stream's time of creation, in case the log
// was deleted and created again. It may omit that check if a record's timestamp shows that the record
// is from the stream that was opened.
//
// # Failures of an append
//
// Each batch carries a random ID and a condition that only one write can satisfy: the
// sequence number of the last message on its subject or, for AppendAt, in its stream. A
// retry first looks for a write that satisfied the condition.
//
//	failure                             the retry finds              result
//	the batch was lost or incomplete    no such write                the batch is sent again
//	the reply was lost                  a batch with the same ID     its offset is returned
//	a storage limit split the batch     the first records            the rest are sent
//	another writer was first            a batch with another ID      a new condition is used
//	retention dropped its offsets       no evidence                  BatchError.Unknown is set
//	no reply until the timeout          nothing                      BatchError.Unknown is set
//	the process was killed              nothing                      all or none of the part is stored
//
// A part is atomic, except on a stream with one replica. There the server stores the records
// one by one, and stops at a storage limit, usually without a reply. The client counts the
// stored records by their batch ID, and sends the rest on the condition that they directly follow. If
// that fails too, BatchError.Stored has the count. BatchError.Unknown is then set, because a server
// that restarts stores the rest of the batch if no other message has followed it. An older server skips
// the records that do not fit and continues, so the client also checks for a gap.
//
// AppendAtomic therefore first compares the batch with the free storage of the account. A client cannot
// see the free storage of the server, so the server's max_file_store can still split the batch.
//
// # Failures of an append with a key
//
// The server has no transaction across streams. A second stream has one message for each idempotency
// key, and that message changes only by compare-and-set. Before a writer sends its batch, it lists
// itself in the key's intent, which announces the writes that are about to be sent. The intent names a
// subject of the log and a sequence number, called the floor. Each listed write has the condition that
// it is the first message on that subject above the floor. So at most one is stored, nobody waits for a
// lock, and any client can read the outcome from the log.
//
//	failure                             the next client finds        result
//	killed before the intent            no intent                    it stores a new intent
//	killed or paused before the batch   nothing above the floor      it joins the intent, and sends its batch
//	killed after the batch              a write of the intent        that write's entry counts
//	another writer was first            another write                it stores a new intent
//	a storage limit split the batch     the first records            each lookup counts them again
//	the log was created again           no message for the new log   the key is new
//	a purge passed the floor            no evidence                  the key is refused
//
// A lost reply is handled in the same way. So that a trim does not destroy the evidence, it first
// stores the outcome of each intent, or raises the floor of one that has no outcome yet. It misses an
// intent that is stored later with an older floor.
//
// A trim can empty a subject, and so make the condition of a delayed copy of a batch true again. A
// batch on an empty subject therefore also requires that the log has not grown. The writer drops that
// requirement after three conflicts.
//
// docs/reference/format.md describes the streams.
package cluster
