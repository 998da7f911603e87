package releases

import (
	"fmt"

	"github.com/stretchr/testify/require"
)

// tile is the number of records whose hashes a trimmed audit log keeps as one.
const tile = 256

// writeAudit writes an audit log, and what its auditor keeps. The log is trimmed past its first tile, and its
// key is rotated. As far as the release can, it has a signed policy, a signed trim and a signed erasure.
func writeAudit(s *site) {
	s.jlq("audit keygen example.com/shop first.key")
	s.jlq("audit keygen example.com/shop second.key")
	s.feed(records(0, tile+1), "append --signing-key first.key ledger")
	s.write("trimmed.proof", s.jlq("audit prove ledger 7"))
	s.jlq("roll ledger")
	s.feed(records(tile+1, tile+4), "append --signing-key first.key ledger")
	s.write("first.checkpoint", s.jlq("audit checkpoint ledger"))
	s.write("handover.checkpoint", s.jlq("audit rotate --signing-key first.key --new-key second.key ledger"))
	s.feed(records(tile+4, tile+6), "append --signing-key second.key ledger")

	trim := fmt.Sprintf("trim --before %d --execute ledger", tile+1)
	if s.since("0.3.0") {
		s.jlq("config --signing-key second.key --keep-records 1000 --max-age " + longAge + " ledger")
		s.jlq(trim + " --signing-key second.key")
		s.write("plain.checkpoint", s.jlq("audit checkpoint --plain ledger"))
		s.write("consistency.proof", s.jlq("audit consistency ledger first.checkpoint"))
	} else {
		s.jlq(trim)
	}
	if s.since(bundlesSince) {
		s.write("bundle.proof", s.jlq(fmt.Sprintf("audit prove ledger %d:%d", tile+2, tile+6)))
	}
	if s.since("0.5.0") {
		s.jlq(fmt.Sprintf("erase --execute --reason ticket-1 --signing-key second.key ledger %d", tile+1))
	}
	if s.since("0.10.0") {
		s.jlq(monitor)
	}
}

const (
	bundlesSince = "0.11.0"
	monitor      = "audit monitor --public-key second.key.pub --checkpoint monitor.checkpoint ledger"
)

func checkAudit(s *site) {
	s.feed(pick(7), "audit check --public-key first.key.pub trimmed.proof")
	s.exits(4, pick(8), "audit check --public-key first.key.pub trimmed.proof")
	if s.since(bundlesSince) {
		s.feed(records(tile+2, tile+6), "audit check --public-key second.key.pub bundle.proof")
	}

	verify := "verify ledger --public-key second.key.pub --checkpoint first.checkpoint --checkpoint handover.checkpoint"
	if s.since("0.3.0") {
		s.jlq("audit check --public-key first.key.pub --public-key second.key.pub consistency.proof first.checkpoint")
		verify += " --checkpoint plain.checkpoint"
		require.Contains(s.t, s.jlq("config --json ledger"), fmt.Sprintf(`"signed_policy":{"max_age_ns":%d,"keep_records":1000`, longAgeTime))
	} else {
		// This release could not sign its trim, so the key holder has to accept it.
		s.jlq(verify + " --strict=false")
		s.exits(4, "", verify+" --strict")
		s.jlq("audit accept --execute --signing-key second.key ledger")
	}
	s.jlq(verify + " --strict")

	first := tile + 1
	if s.since("0.5.0") {
		require.Contains(s.t, s.jlq(verify+" --strict --json"), "ticket-1")
		first++
	}
	s.feed(records(tile+6, tile+7), "append --signing-key second.key ledger")
	s.prints(records(first, tile+7), "cat --where true ledger")
	s.jlq(verify + " --strict")
	s.write("new.proof", s.jlq(fmt.Sprintf("audit prove ledger %d:", first)))
	s.feed(records(first, tile+7), "audit check --public-key second.key.pub new.proof")

	if s.since("0.10.0") {
		saved := s.read("monitor.checkpoint")
		s.prints("", monitor) // The release has reported the erasure.
		require.Equal(s.t, saved+s.jlq("audit checkpoint ledger"), s.read("monitor.checkpoint"))
	}
}

// writeAdopted writes an audit log whose writer has adopted an unsigned record, and the proof of a signed one.
func writeAdopted(s *site) {
	const segment = "ledger/00000000000000000000.jsonl"
	s.jlq("audit keygen example.com/shop shop.key")
	s.feed(records(0, 2), "append --signing-key shop.key ledger")
	s.write(segment, s.read(segment)+pick(2))
	s.feed(records(3, 4), "append --signing-key shop.key ledger")
	s.write("signed.proof", s.jlq("audit prove ledger 3"))
	s.write("saved.checkpoint", s.jlq("audit checkpoint ledger"))
	require.Contains(s.t, s.read("saved.checkpoint"), "\nadopted 1 2 3\n")
}

func checkAdopted(s *site) {
	const verify = "verify ledger --public-key shop.key.pub --checkpoint saved.checkpoint"
	s.feed(pick(3), "audit check --public-key shop.key.pub signed.proof")
	s.feed(records(4, 5), "append --signing-key shop.key ledger")
	s.prints(records(0, 5), "cat ledger")
	s.jlq(verify + " --strict=false")
	s.exits(4, "", verify+" --strict")

	s.jlq("audit accept --execute --signing-key shop.key ledger")
	s.jlq(verify + " --strict")
	s.write("new.proof", s.jlq("audit prove ledger 0:5"))
	s.feed(records(0, 5), "audit check --public-key shop.key.pub new.proof")
}
