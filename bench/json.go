package bench

import (
	"math/rand/v2"
	"strconv"
	"time"
)

// MeanRecord is the mean length of the JSON records. It is exact for an even
// number of them: they come in pairs, one as much longer as the other is
// shorter.
const MeanRecord = 255

// maxSpread bounds how much longer or shorter than the mean a record is.
const maxSpread = 100

// jsonSeed makes the records the same ones in every run on every machine.
const jsonSeed = 20260101

var (
	levels = []string{"debug", "info", "info", "info", "info", "info", "warn", "error"}
	names  = []string{"alice", "bob", "carol", "dave", "erin", "frank", "grace", "heidi", "ivan", "judy", "mallory", "niaj", "olivia", "peggy", "rupert", "sybil"}
	words  = []string{"request", "completed", "after", "retry", "of", "upstream", "connection", "pool", "cache", "miss", "for", "order", "payment", "accepted", "by", "the", "gateway", "in", "region", "eu-central-1", "with", "status", "200", "latency", "budget", "left", "shard", "rebalanced"}
)

// JSON returns n JSON records as a service logs them: time, level, message,
// user, amount and trace, 155 to 355 bytes long, about one in 64 with escapes
// and one in 16 with letters beyond ASCII.
func JSON(n int) *Set {
	g := newGenerator()
	lines := make([]byte, 0, (n+1)*(MeanRecord+1))
	ends := make([]int64, n)
	for i := range n {
		lines = append(g.standard(lines), '\n')
		ends[i] = int64(len(lines))
	}
	return newSet(lines, ends)
}

// generator produces the same pseudo-random records in every run. It calls only Uint64 of its source, because
// only that sequence is the same in every release of Go.
type generator struct {
	src   *rand.PCG
	at    time.Time // the timestamp of the current record
	count int       // the number of records begun so far
	// spread is the length of the current record of the method standard, minus MeanRecord. It may be negative.
	spread int
}

func newGenerator() *generator {
	return &generator{src: rand.NewPCG(jsonSeed, 0), at: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
}

func (g *generator) below(n int) int { return int(g.src.Uint64() % uint64(n)) }

func (g *generator) pick(from []string) string { return from[g.below(len(from))] }

// tick starts the next record.
func (g *generator) tick() {
	g.count++
	g.at = g.at.Add(time.Duration(1+g.below(20_000)) * time.Microsecond)
}

// standard appends the next record of JSON.
func (g *generator) standard(dst []byte) []byte {
	if g.count%2 == 0 {
		g.spread = g.below(2*maxSpread+1) - maxSpread
	} else {
		g.spread = -g.spread
	}
	end := len(dst) + MeanRecord + g.spread
	g.tick()
	tail := strconv.AppendInt(append(make([]byte, 0, 128), `","user":{"id":`...), int64(g.below(1_000_000)), 10)
	tail = append(append(tail, `,"name":"`...), g.pick(names)...)
	if g.below(16) == 0 {
		tail = append(tail, " Müller"...)
	}
	tail = g.end(append(tail, `"}`...))
	dst = g.head(dst)
	return append(g.message(dst, end-len(dst)-len(tail)), tail...)
}

// head appends the start of a record, up to the opening quote of its message.
func (g *generator) head(dst []byte) []byte {
	dst = g.at.AppendFormat(append(dst, `{"ts":"`...), "2006-01-02T15:04:05.000000Z")
	dst = append(append(dst, `","level":"`...), g.pick(levels)...)
	return append(dst, `","msg":"`...)
}

// amount appends a field whose value is uniform from 0 to 999.99.
func (g *generator) amount(dst []byte) []byte {
	return strconv.AppendFloat(append(dst, `,"amount":`...), float64(g.below(100_000))/100, 'f', 2, 64)
}

// end appends the amount and the trace, and closes the record.
func (g *generator) end(dst []byte) []byte {
	dst = append(g.amount(dst), `,"trace":"`...)
	for range 16 {
		dst = append(dst, "0123456789abcdef"[g.below(16)])
	}
	return append(dst, `"}`...)
}

// message appends words that fill n bytes exactly.
func (g *generator) message(dst []byte, n int) []byte {
	const quote = `said \"no\": `
	end := len(dst) + n
	// A message that ends inside an escape would not be JSON.
	if g.below(64) == 0 && n > len(quote) {
		dst = append(dst, quote...)
	}
	for len(dst) < end {
		dst = append(append(dst, g.pick(words)...), ' ')
	}
	return dst[:end]
}
