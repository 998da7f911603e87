package releases

import (
	"encoding/json"

	"github.com/stretchr/testify/require"
)

// letter has the keys of dead list --json that tell what failed.
type letter struct {
	Group    string
	Offset   int
	Attempts int
	Error    string
	Record   json.RawMessage
}

// failed returns the dead letter of a record on which the command false failed once.
func failed(group string, offset, n int) letter {
	line := pick(n)
	return letter{group, offset, 1, "exit status 1", json.RawMessage(line[:len(line)-1])}
}

func (s *site) hasLetters(log string, want ...letter) {
	s.t.Helper()
	require.ElementsMatch(s.t, want, decode[letter](s.t, s.jlq("dead list --json "+log)))
}

// makeLetters runs a consume command that makes dead letters. Its exit code is 4, or 0 in releases up to 0.11.0.
func (s *site) makeLetters(command string) {
	s.t.Helper()
	r := s.try("", command)
	require.Contains(s.t, []int{0, 4}, r.code, "the exit code of jlq %s\n%s", command, r.stderr)
}

// writeTopic writes a topic with keyed records and a group. Partition 2 is hidden from producers, and 3 is deleted.
func writeTopic(s *site) {
	s.jlq("topic create -p 4 orders")
	s.jlq("topic hide orders 3")
	s.jlq("topic delete --execute orders 3")
	s.jlq("topic hide --from producers orders 2")
	s.feed(records(0, 4), "append --key user orders")
	s.printsUnordered(records(0, 4), "consume -g billing orders")
	s.feed(records(4, 8), "append --key user orders")
}

func checkTopic(s *site) {
	s.jlq("verify orders")
	s.printsUnordered(records(0, 8), "cat orders")
	s.feed(records(8, 12), "append --key user orders")
	s.printsUnordered(records(4, 12), "consume -g billing orders")

	// Each key has stayed in its partition.
	s.prints(pick(3, 7, 11), "cat orders/0")
	s.prints(pick(0, 1, 2, 4, 5, 6, 8, 9, 10), "cat orders/1")
	s.prints("0\n", "count orders/2")
	require.NoDirExists(s.t, s.path("orders/3"))
	s.jlq("verify orders")
}

// writeGroups writes three groups. billing has a committed offset. mail has a dead letter that is
// redriven, one that is skipped and one that is pending. The consumer of crashed was killed at offset 4.
func writeGroups(s *site) {
	s.feed(records(0, 6), "append log")
	s.prints(records(0, 4), "consume -g billing -n 4 log")
	s.makeLetters("consume -g mail -n 3 --max-attempts 1 --exec false log")
	s.jlq("dead redrive -g mail log 0")
	s.jlq("dead skip -g mail log 1")
	s.prints(records(0, 4), "consume -g crashed -n 4 log")
	s.exits(-1, "", "consume -g crashed log --exec", "kill -9 $PPID")
}

func checkGroups(s *site) {
	s.jlq("verify log log/dead/mail/0")
	s.hasLetters("log", failed("mail", 0, 0), failed("mail", 2, 2))
	s.feed(records(6, 7), "append log")
	s.prints(records(4, 7), "consume -g billing log")
	s.prints(records(4, 7), "consume -g crashed log")
	s.printsUnordered(pick(0)+records(3, 7), "consume -g mail log")
	s.hasLetters("log", failed("mail", 2, 2))
	s.jlq("dead redrive -g mail --all log")
	s.prints(pick(2), "consume -g mail log")
}

// writeOrdered writes a group that remembers its order.
func writeOrdered(s *site) {
	s.feed(records(0, 3), "append log")
	s.prints(records(0, 1), "consume -g replica --ordered -n 1 log")
}

func checkOrdered(s *site) {
	s.exits(4, "", "consume -g replica --max-attempts 1 log --exec", "false")
	s.prints(records(1, 3), "consume -g replica log")
}

// writeUnjudged writes dead letters of records that a filter could not judge.
func writeUnjudged(s *site) {
	s.feed(`{"ms":"12ms"}`+"\n"+`{"ms":"500ms"}`+"\n", "append log")
	s.exits(4, "", "consume -g slow log --where", ".ms > 100")
}

func checkUnjudged(s *site) {
	s.jlq("dead redrive -g slow --all log")
	require.Equal(s.t, `{"ms":"500ms"}`+"\n", s.jlq("consume -g slow log --where", `duration(.ms) > "100ms"`))
}
