package releases

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"
)

// longAge is the age limit that logs store. No record reaches it while this test exists.
const (
	longAge     = "36500d"
	longAgeTime = 36500 * 24 * time.Hour
)

// settings are the keys of config --json that the logs use.
type settings struct {
	SegmentRecords int           `json:"segment_records"`
	KeepRecords    int           `json:"keep_records"`
	MaxAge         time.Duration `json:"max_age_ns"`
	Compress       bool          `json:"compress"`
}

func (s *site) hasSettings(want settings, log string) {
	s.t.Helper()
	require.Equal(s.t, []settings{want}, decode[settings](s.t, s.jlq("config --json "+log)))
}

// writePlain writes a plain file whose index lacks the last line, and a group that has followed a rotation.
func writePlain(s *site) {
	s.logTo("app.jsonl", 0, 4)
	s.jlq("index app.jsonl")
	s.logTo("app.jsonl", 4, 5)
	s.prints(records(0, 2), "consume -g billing -n 2 app.jsonl")
	if s.since("0.3.0") {
		s.logTo("web.log", 0, 2)
		s.prints(records(0, 1), "consume -g billing -n 1 web.log")
		s.rename("web.log", "web.log.1")
		s.logTo("web.log", 2, 5)
		s.prints(records(1, 3), "consume -g billing -n 2 web.log")
	}
}

func checkPlain(s *site) {
	s.exits(1, "", "index --check app.jsonl") // A wrong index has another exit code.
	s.prints(pick(3, 4), "get app.jsonl 3 4")
	s.feed(records(5, 6), "append app.jsonl")
	s.jlq("verify app.jsonl")
	s.prints(records(2, 6), "consume -g billing app.jsonl")
	if s.since("0.3.0") {
		s.rename("web.log.1", "web.log.2")
		s.rename("web.log", "web.log.1")
		s.logTo("web.log", 5, 7)
		s.prints(records(3, 7), "consume -g billing web.log")
	}
}

// writeRolled writes a trimmed log with a compressed segment, a sealed one, an active one and stored settings.
func writeRolled(s *site) {
	s.feed(records(0, 11), "append --segment-records 3 log")
	s.jlq("trim --before 3 --execute log")
	if s.since("0.2.0") {
		s.jlq("compress --before 6 log")
		require.FileExists(s.t, s.path("log/00000000000000000003.jsonl.zst"))
		s.jlq("config --segment-records 3 --keep-records 1000 --max-age " + longAge + " log")
	}
}

func checkRolled(s *site) {
	s.jlq("verify log")
	s.prints(records(3, 11), "cat log")
	s.prints(pick(4, 7, 10), "get log 4 7 10")
	s.exits(1, "", "get log 2")
	s.feed(records(11, 13), "append --expect-offset 11 log")
	if s.since("0.2.0") {
		s.hasSettings(settings{SegmentRecords: 3, KeepRecords: 1000, MaxAge: longAgeTime}, "log")
	}
	s.prints(records(3, 13), "cat log")
	s.jlq("trim --before 6 --execute log")
	s.prints(records(6, 13), "cat log")
	s.jlq("verify log")
}

// writeRepaired writes a log in which a repair has replaced a lost record, and which then got a torn tail.
func writeRepaired(s *site) {
	const segment = "log/00000000000000000000.jsonl"
	s.feed(records(0, 4), "append log")
	s.write(segment, pick(0)+strings.Repeat("\x00", len(pick(1))-1)+"\n"+pick(2, 3))
	s.jlq("repair --execute log")
	s.write(segment, s.read(segment)+`{"ts":`)
}

func checkRepaired(s *site) {
	s.prints(pick(0, 2, 3), "cat --where true log")
	s.feed(records(4, 5), "append --expect-offset 4 log")
	s.prints(pick(0, 2, 3, 4), "get log 0 2 3 4")
	s.jlq("verify log")
}

// writeKeys writes two batches with idempotency keys, and trims the first.
func writeKeys(s *site) {
	s.feed(records(0, 2), "append --atomic --idempotency-key first log")
	s.jlq("roll log")
	s.feed(records(2, 4), "append --idempotency-key second log")
	s.jlq("trim --before 2 --execute log")
}

func checkKeys(s *site) {
	s.jlq("verify log")
	s.feed(records(0, 2), "append --atomic --idempotency-key first log")
	s.feed(records(2, 4), "append --idempotency-key second log")
	s.prints(records(2, 4), "cat log")
	s.feed(records(4, 6), "append --atomic --idempotency-key third log")
	s.prints(records(2, 6), "cat log")
	s.jlq("verify log")
}

// writeErased writes a log with an erased record and a masked name.
func writeErased(s *site) {
	s.feed(records(0, 4), "append log")
	s.jlq("erase --execute --reason ticket-1 log 1")
	s.jlq("erase --execute --reason ticket-2 --text eve log")
}

func checkErased(s *site) {
	masked := strings.Replace(pick(2), "eve", "***", 1)
	notes := s.jlq("verify --json log")
	require.Contains(s.t, notes, "ticket-1")
	s.prints(pick(0)+masked+pick(3), "cat --where true log")
	s.feed(records(4, 5), "append --expect-offset 4 log")
	s.jlq("erase --execute --fail-on-warning log 3")
	s.prints(pick(0)+masked+pick(4), "cat --where true log")
	require.Contains(s.t, s.jlq("verify --json log"), "ticket-1")
}

// writeSearch writes the search indexes of a partition with two segments, and of a plain file.
func writeSearch(s *site) {
	s.feed(records(0, 4), "append --segment-records 2 log")
	s.jlq("index --search log")
	s.logTo("app.jsonl", 0, 2)
	s.jlq("index --search app.jsonl")
}

func checkSearch(s *site) {
	// An index is ignored if it was built with the Unicode tables of another version of Go.
	header := []byte(s.read("log/00000000000000000000.search"))
	sameUnicode := binary.BigEndian.Uint32(header[12:]) == crc32.Checksum([]byte(unicode.Version), crc32.MakeTable(crc32.Castagnoli))

	r := s.exits(0, "", `cat --explain --where .user=="eve" log`)
	require.Equal(s.t, pick(2), r.stdout)
	if sameUnicode {
		require.Contains(s.t, r.stderr, "skipped 1 of 2 blocks")
	}
	if sameUnicode && s.since("0.3.0") {
		s.jlq("index --search --check log app.jsonl")
	}
	s.prints(records(1, 4), "cat --since 2026-03-02T08:00:01Z log")
	s.prints(pick(1), `cat --where .user=="bob" app.jsonl`)

	s.feed(records(4, 7), "append log")
	s.logTo("app.jsonl", 2, 7)
	s.jlq("index --search log app.jsonl")
	s.jlq("index --search --check log app.jsonl")
	s.prints(pick(2, 6), `cat --where .user=="eve" log`)
	s.prints(pick(2, 6), `cat --where .user=="eve" app.jsonl`)
}
