package releases

import (
	"io/fs"
	"os"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/s3test"
)

// writeBackup writes a log and its backup, which has an age limit of its own and keeps more records than the log's
// limit allows. As far as the release can, it also has a copy of that limit, a group, a dead letter, an
// idempotency key and an unapplied erasure.
func writeBackup(s *site) {
	s.feed(records(0, 2), "append log")
	s.jlq("roll log")
	s.feed(records(2, 4), s.keyedAppend("0.5.0")+" log")
	s.makeLetters("consume -g billing -n 1 --max-attempts 1 --exec false log")
	s.prints(records(1, 3), "consume -g billing -n 2 log")
	s.jlq("config --segment-records 2 --keep-records 2 log")
	update := "mirror log backup"
	if s.since("0.3.0") {
		update += " --groups"
	}
	s.jlq(update)
	s.jlq("trim --execute log")
	if s.since("0.6.0") {
		s.jlq("erase --execute log 2")
		s.jlq(update + " --erasures=false")
		require.FileExists(s.t, s.path("backup/partition.json.unapplied"))
	}
	s.jlq("config --max-age " + longAge + " backup")
	if s.since("0.8.0") { // Earlier releases would now trim the backup by the copied limit.
		s.jlq("mirror --groups=false --erasures=false log backup")
	}
}

// keyedAppend returns an append command, which has an idempotency key from the given release on.
func (s *site) keyedAppend(since string) string {
	if s.since(since) {
		return "append --idempotency-key load"
	}
	return "append"
}

func checkBackup(s *site) {
	s.jlq("verify backup")
	s.prints(records(0, 4), "cat backup")
	kept := records(0, 4)
	if s.since("0.6.0") {
		kept = pick(0, 1, 3)
	}

	s.jlq("mirror --groups --erasures backup restored")
	if s.since("0.5.0") {
		s.feed(records(2, 4), "append --idempotency-key load --keep-records 0 restored")
	}
	s.prints(kept, "cat --where true restored")
	if s.since("0.3.0") {
		s.hasSettings(settings{SegmentRecords: 2, KeepRecords: 2, MaxAge: longAgeTime}, "restored")
		s.hasLetters("restored", failed("billing", 0, 0))
		s.prints(pick(3), "consume -g billing restored")
	}

	// The update moves the copied group, and does not apply the copied limit.
	s.feed(records(4, 6), "append --keep-records 0 log")
	s.prints(records(3, 5), "consume -g billing -n 2 log")
	s.jlq("mirror --groups --erasures log backup")
	s.jlq("mirror --check --groups log backup")
	s.prints(kept+records(4, 6), "cat --where true backup")
	s.prints(pick(5), "consume -g billing backup")
	s.jlq("verify backup")
}

// newBucket creates a bucket, and makes its server the only one that the site's commands can reach.
func (s *site) newBucket() *s3test.Bucket {
	b := s3test.NewBucket(s.t, s3test.MinIO)
	s.env = b.Environ()
	return b
}

// writeBucket copies an audit topic to a bucket in two runs, and saves the objects as files.
func writeBucket(s *site) {
	b := s.newBucket()
	s.jlq("audit keygen example.com/shop shop.key")
	s.jlq("topic create -p 1 orders")
	s.jlq("audit init --signing-key shop.key orders")
	for from := 0; from < 4; from += 2 {
		s.feed(records(from, from+2), "append --signing-key shop.key orders")
		s.jlq("mirror orders " + b.Address + "/orders")
	}
	s.write("saved.checkpoint", s.jlq("audit checkpoint orders"))
	for _, key := range b.Keys() {
		s.write("objects/"+key, string(b.Get(key)))
	}
}

func checkBucket(s *site) {
	b := s.newBucket()
	require.NoError(s.t, fs.WalkDir(os.DirFS(s.path("objects")), ".", func(key string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			b.Put(key, []byte(s.read("objects/"+key)))
		}
		return err
	}))
	const verify = "verify --strict --public-key shop.key.pub --checkpoint saved.checkpoint "
	stored := b.Address + "/orders"
	s.jlq(verify + stored)
	s.prints(records(0, 4), "cat "+stored)
	s.prints(pick(2), `cat --where .user=="eve" `+stored)

	s.feed(records(4, 6), "append --signing-key shop.key orders")
	s.jlq("mirror --groups=false orders " + stored)
	s.jlq("mirror --groups=false " + stored + " restored")
	s.prints(records(0, 6), "cat restored")
	s.jlq(verify + "restored")
}
