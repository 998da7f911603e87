package bench

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"strconv"
	"testing"

	"github.com/bytedance/sonic"
	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// eventShape has records of one size: eleven fields in 247 bytes.
var eventShape = shape{"event", 248, (*generator).event}

// event appends a record of eventShape.
func (g *generator) event(dst []byte) []byte {
	end := len(dst) + 247
	g.tick()
	tail := fmt.Appendf(nil, `","service":"checkout","id":%d,"user":%q,"status":%d,"paid":%t,"items":[%d,%d]`,
		g.count, g.pick(names), 200+g.below(4), g.below(2) == 0, g.below(100), g.below(100))
	tail = g.end(tail)
	dst = g.head(dst)
	return append(g.message(dst, end-len(dst)-len(tail)), tail...)
}

// These types have all the fields of a shape.
type (
	flatValue struct {
		TS     string  `json:"ts"`
		Level  string  `json:"level"`
		Msg    string  `json:"msg"`
		Amount float64 `json:"amount"`
		Trace  string  `json:"trace"`
	}
	eventValue struct {
		flatValue
		Service string `json:"service"`
		ID      int64  `json:"id"`
		User    string `json:"user"`
		Status  int    `json:"status"`
		Paid    bool   `json:"paid"`
		Items   []int  `json:"items"`
	}
	standardValue struct {
		flatValue
		User struct {
			ID   int    `json:"id"`
			Name string `json:"name"`
		} `json:"user"`
	}
	nestedValue struct {
		flatValue
		HTTP struct {
			Method  string              `json:"method"`
			Status  int                 `json:"status"`
			Headers map[string][]string `json:"headers"`
			Body    string              `json:"body"`
		} `json:"http"`
		Order struct {
			Paid  bool `json:"paid"`
			Items []struct {
				SKU    int       `json:"sku"`
				Note   string    `json:"note"`
				Amount float64   `json:"amount"`
				Size   []float64 `json:"size"`
			} `json:"items"`
		} `json:"order"`
	}
)

// summable is a pointer to a decoded record. Every way of decoding adds up the amounts, which shows that they agree.
type summable[T any] interface {
	*T
	amount() float64
}

func (v *flatValue) amount() float64 { return v.Amount }

// BenchmarkDecode reads a log into Go values, on two cores and on one. Each of jlq's results also has its time as a ratio
// to that of the peers.
func BenchmarkDecode(b *testing.B) {
	f := newFixtures(b)
	b.Run(eventShape.name, decodeBenchmark[eventValue](dataset{f, eventShape, *queryRecords}))
	byShape := map[string]func(dataset) func(*testing.B){
		"standard": decodeBenchmark[standardValue],
		"flat":     decodeBenchmark[flatValue],
		"nested":   decodeBenchmark[nestedValue],
		"long":     decodeBenchmark[flatValue],
	}
	for _, s := range shapes {
		b.Run(s.name, byShape[s.name](newDataset(f, s, *queryRecords)))
	}
}

// BenchmarkDecodeMemory decodes ten million records in a process of its own, and fails if that takes 100 MB.
func BenchmarkDecodeMemory(b *testing.B) {
	if !*big {
		b.Skip("needs -big and 5 GB of disk")
	}
	d := dataset{newFixtures(b), eventShape, 10 * *queryRecords}
	self, err := os.Executable()
	require.NoError(b, err)
	args := []string{childJob + "=values " + strconv.Itoa(d.records), childDir + "=" + d.partition(b), self}
	var m Meter
	for b.Loop() {
		took, peak := runMeasured(b, "env", args)
		require.Less(b, peak, int64(100e6))
		m.add("ns/rec", float64(took.Nanoseconds())/float64(d.records))
		m.add("MiB", float64(peak)/(1<<20))
	}
	m.Report(b)
}

// childValues decodes the n records of eventShape in dir.
func childValues(dir string, n int) error {
	p, err := partition.OpenReader(dir, nil)
	if err != nil {
		return err
	}
	var last int64
	for rec, err := range reader.Values[eventValue](p, partition.Earliest) {
		if err != nil {
			return errors.Join(err, p.Close())
		}
		last = rec.Value.ID
	}
	return errors.Join(mustBe(int(last), n), p.Close())
}

// decodeBenchmark returns the benchmark that decodes d into values of type T.
func decodeBenchmark[T any, P summable[T]](d dataset) func(*testing.B) {
	return func(b *testing.B) {
		file, dir := d.file(b), d.partition(b)
		want, err := sumScanner[T, P](file, sonic.Unmarshal)
		require.NoError(b, err)
		loadIntoCache(b, dir)
		sides := []struct {
			name   string
			isPeer bool
			sum    func() (float64, error)
		}{
			{"json", true, func() (float64, error) { return sumScanner[T, P](file, json.Unmarshal) }},
			{"sonic", true, func() (float64, error) { return sumScanner[T, P](file, sonic.Unmarshal) }},
			{"jlq", false, func() (float64, error) { return sumValues[T, P](dir) }},
			{"jlq-records", false, func() (float64, error) { return sumRecords[T, P](dir) }},
			{"jlq-file", false, func() (float64, error) { return sumValues[T, P](file) }},
		}
		for _, cores := range []int{2, 1} {
			peers := map[string]float64{}
			for _, side := range sides {
				b.Run(fmt.Sprintf("cores=%d/%s", cores, side.name), func(b *testing.B) {
					defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
					var m Meter
					for b.Loop() {
						m.Measure(d.records, func() {
							got, err := side.sum()
							require.NoError(b, err)
							require.Equal(b, want, got)
						})
					}
					m.Report(b)
					took := median(m.parts["ns/rec"])
					if side.isPeer {
						peers[side.name] = took
						return
					}
					for name, peer := range peers {
						b.ReportMetric(took/peer, "x-"+name)
					}
				})
			}
		}
	}
}

// sumScanner decodes a plain file with bufio.Scanner and unmarshal.
func sumScanner[T any, P summable[T]](path string, unmarshal func([]byte, any) error) (sum float64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	lines := bufio.NewScanner(f)
	lines.Buffer(make([]byte, 256<<10), math.MaxInt)
	for lines.Scan() {
		var v T
		if err := unmarshal(lines.Bytes(), &v); err != nil {
			return 0, err
		}
		sum += P(&v).amount()
	}
	return sum, lines.Err()
}

// sumRecords decodes a log with Records and Decode.
func sumRecords[T any, P summable[T]](path string) (sum float64, err error) {
	log, err := reader.Open(path, nil)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	for rec, err := range log.Records(reader.Earliest) {
		if err != nil {
			return 0, err
		}
		var v T
		if err := rec.Decode(&v); err != nil {
			return 0, err
		}
		sum += P(&v).amount()
	}
	return sum, nil
}

// sumValues decodes a log with the typed scan.
func sumValues[T any, P summable[T]](path string) (sum float64, err error) {
	log, err := reader.Open(path, nil)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	var v T // A variable of the loop would be allocated for each call of amount, because P hides the method.
	for rec, err := range reader.Values[T](log, reader.Earliest) {
		if err != nil {
			return 0, err
		}
		v = rec.Value
		sum += P(&v).amount()
	}
	return sum, nil
}
