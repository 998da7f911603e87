package jsonl

import "testing"

func BenchmarkTime(b *testing.B) {
	const rest = `"service":"checkout","msg":"order placed","trace_id":"d78262b005e3c2d8",` +
		`"user":{"id":57,"address":{"country":"JP","city":"Kyoto"}},"items":[{"name":"lamp","n":1}],"latency_ms":60.6`
	const stamp = `"2026-03-02T08:00:00.701Z"`
	for _, c := range []struct{ name, members string }{
		{"ts", `"ts":` + stamp + `,` + rest},
		{"offset", `"time":"2026-03-02T08:00:00.701+01:00",` + rest},
		{"@timestamp", `"@timestamp":` + stamp + `,` + rest},
		{"unix", `"level":30,"time":1772438400701,` + rest},
		{"slog", `"time":` + stamp + `,"level":"INFO",` + rest},
		{"zap", `"level":"info","ts":1772438400.701,"caller":"shop/order.go:17","msg":"m",` + rest},
		{"pino", `"level":30,"time":1772438400701,"pid":1,` + rest},
		{"python", `"asctime":"2026-03-02 08:00:00,701",` + rest},
		{"two", `"level":"info",` + rest + `,"time":` + stamp + `,"ts":1700000000`},
		{"last", rest + `,"time":` + stamp},
		{"counter", `"ts":5,` + rest},
		{"none", rest},
	} {
		rec := []byte("{" + c.members + "}")
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Time(rec, TimeField{})
			}
		})
	}
}
