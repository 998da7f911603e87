package bench

import (
	"bufio"
	"io"
	"strconv"
	"strings"
)

// shape is a kind of record for the benchmarks of whole commands. Every shape
// has the top-level fields ts, level, msg, amount and trace, so the same
// commands run on all of them. A trace is 64 random bits in hexadecimal.
type shape struct {
	name   string
	bytes  int // approximate mean length of a line
	record func(g *generator, dst []byte) []byte
}

// shapes starts with the standard records, which JSON returns.
var shapes = []shape{
	{"standard", MeanRecord + 1, (*generator).standard},
	{"flat", 110, (*generator).flat},
	{"nested", 480, (*generator).nested},
	{"long", 2000, (*generator).long},
}

// write streams the first n records to w. They are the same in every run.
func (s shape) write(w io.Writer, n int) error {
	g, out := newGenerator(), bufio.NewWriterSize(w, 1<<20)
	var line []byte
	for range n {
		line = append(s.record(g, line[:0]), '\n')
		if _, err := out.Write(line); err != nil {
			return err
		}
	}
	return out.Flush()
}

// flat appends a short record that has only the common fields.
func (g *generator) flat(dst []byte) []byte {
	g.tick()
	dst = append(g.head(dst), g.pick(words)...)
	return g.end(append(dst, '"'))
}

// escaped is text as it appears inside a JSON string.
var escaped = []string{
	`said \"no\"`, `C:\\data\\orders`, `line one\nline two`, `\tat pool.get`, `caf\u00e9`, `\ud83d\ude80`,
	`a\/b`, `\u003cb\u003e`, "Größe überschritten", "支払いが完了しました", "заказ принят", "🙂",
}

// nested appends a record with objects and arrays four levels deep. The array
// items repeat the key amount, and a string holds an encoded JSON object.
func (g *generator) nested(dst []byte) []byte {
	g.tick()
	dst = g.head(dst)
	for range 3 {
		dst = append(dst, g.pick(words)+" "+g.pick(escaped)+" "...)
	}
	dst = append(dst, `","http":{"method":"POST","status":`+g.pick([]string{"200", "200", "404", "503"})...)
	dst = append(dst, `,"headers":{"accept":["text\/html","*\/*"],"referer":null},"body":"{\"user\":\"`+g.pick(names)...)
	dst = append(dst, `\",\"retry\":false}"},"order":{"paid":true,"items":[`...)
	for i := range 1 + g.below(3) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendInt(append(dst, `{"sku":`...), int64(g.below(5000)), 10)
		dst = g.amount(append(dst, `,"note":"`+g.pick(escaped)+`"`...))
		dst = append(dst, `,"size":[1,2.5]}`...)
	}
	return g.end(append(dst, "]}"...))
}

// long appends a record whose message is 1 to 3 kB of text. Word frequencies are
// skewed as in natural language, over a vocabulary of 4,096 words.
func (g *generator) long(dst []byte) []byte {
	g.tick()
	dst = g.head(dst)
	for end := len(dst) + 900 + g.below(2000); len(dst) < end; {
		for rank := g.below(2 << g.below(12)); ; rank /= len(syllables) {
			dst = append(dst, syllables[rank%len(syllables)]...)
			if rank < len(syllables) {
				break
			}
		}
		if g.below(16) == 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, ' ')
	}
	return g.end(append(dst, '"'))
}

var syllables = strings.Fields("the con ter ing pro ment ra lo sta ver tion mi ble un or est")
