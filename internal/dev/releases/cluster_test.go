package releases

import (
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

// startServer starts a NATS server and returns its URL.
func (s *site) startServer() string {
	testplan.From(s.t, testplan.CI)
	return natstest.Start(s.t, 1).Address()
}

// writeCluster stores a trimmed log, a topic, their groups, a dead letter and the copy of a trimmed audit log
// on a server, and saves its streams. The names have dots, which a stream's name cannot hold.
func writeCluster(s *site) {
	server := s.startServer()
	app, orders := server+"/app.v2", server+"/orders"

	s.feed(records(0, 2), "append "+app)
	s.feed(records(2, 5), s.keyedAppend("0.4.0")+" "+app)
	s.prints(records(0, 3), "consume -g billing.eu -n 3 "+app)
	if s.since("0.3.0") {
		s.jlq("trim --before 1 --execute " + app)
		s.jlq("config --keep-records 1000 " + app)
	}
	if s.since("0.4.0") {
		s.prints(records(1, 4), "cat -n 3 --cursor-file app.cursor "+app)
	}

	s.jlq("topic create -p 2 " + orders)
	s.feed(records(0, 1), "append --key user "+orders)
	s.makeLetters("consume -g billing.eu -n 1 --max-attempts 1 --exec false " + orders)
	s.feed(records(1, 4), "append --key user "+orders)
	s.jlq("mirror " + orders + " backup")

	s.jlq("audit keygen example.com/shop shop.key")
	s.feed(records(0, 4), "append --segment-records 2 --signing-key shop.key ledger")
	if s.since("0.3.0") {
		s.jlq("trim --before 2 --execute --signing-key shop.key ledger")
	} else {
		s.jlq("trim --before 2 --execute ledger")
	}
	s.jlq("mirror ledger " + server + "/ledger")

	if s.since("0.12.0") {
		s.write("spaced.jsonl", pick(0)+"\n"+pick(1))
		s.jlq("mirror spaced.jsonl " + server + "/spaced")
	}

	s.write(streamsFile, dumpStreams(s.t, server))
}

func checkCluster(s *site) {
	server := s.startServer()
	loadStreams(s.t, server, s.read(streamsFile))
	app, orders := server+"/app.v2", server+"/orders"

	start := 0
	if s.since("0.3.0") {
		start = 1
		s.hasSettings(settings{KeepRecords: 1000}, app)
	}
	if s.since("0.4.0") {
		s.feed(records(2, 5), "append --idempotency-key load "+app)
	}
	s.feed(records(5, 6), "append --expect-offset 5 "+app)
	s.prints(records(start, 6), "cat "+app)
	s.prints(records(3, 6), "consume -g billing.eu "+app)
	if s.since("0.4.0") {
		s.prints(records(4, 6), "cat --cursor-file app.cursor "+app)
	}

	require.Contains(s.t, s.jlq("topic list --json "+server+"/"), "orders")
	require.Contains(s.t, s.jlq("group list --json "+orders), "billing.eu")
	s.hasLetters(orders, failed("billing.eu", 0, 0))
	s.feed(records(4, 8), "append --key user "+orders)
	s.printsUnordered(records(1, 8), "consume -g billing.eu "+orders)
	s.jlq("dead redrive -g billing.eu --all " + orders)
	s.prints(pick(0), "consume -g billing.eu "+orders)
	s.jlq("mirror --groups " + orders + " backup")
	s.printsUnordered(records(0, 8), "cat backup")

	if s.since("0.12.0") {
		s.prints("2\n", "count "+server+"/spaced")
	}

	// The first restore has only what the release stored, and the second follows an update.
	verify := "verify --public-key shop.key.pub --strict=false "
	if s.since("0.3.0") {
		verify = "verify --public-key shop.key.pub --strict "
	}
	s.jlq("mirror --groups " + server + "/ledger restored")
	s.jlq(verify + "restored")
	s.prints(s.jlq("audit checkpoint ledger"), "audit checkpoint restored")
	s.feed(records(4, 5), "append --signing-key shop.key ledger")
	s.jlq("mirror --groups ledger " + server + "/ledger")
	s.jlq("mirror --groups " + server + "/ledger restored")
	s.jlq(verify + "restored")
	s.prints(records(2, 5), "cat restored")
}
