package codec

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/jsonl"
)

// BenchmarkMarshal compares Marshal with its encoder and record check alone.
func BenchmarkMarshal(b *testing.B) {
	text := `{"ts":"2024-03-01T12:00:00.123Z","level":"info","service":"checkout","id":184467,` +
		`"user":{"id":4711,"name":"alice","admin":false},"amount":129.95,"items":[1,2,3,4],` +
		`"message":"order accepted and queued","pad":"` + strings.Repeat("x", 45) + `"}`
	var generic map[string]any
	var typed struct {
		TS, Level, Service, Message, Pad string
		Items                            []int
	}
	for name, v := range map[string]any{"map": &generic, "struct": &typed} {
		require.NoError(b, Unmarshal([]byte(text), v))
		b.Run(name+"/Marshal", func(b *testing.B) {
			for b.Loop() {
				if _, err := Marshal(v); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(name+"/encoder", func(b *testing.B) {
			for b.Loop() {
				if rec, err := encode(v); err != nil || jsonl.CheckStrict(rec, -1) != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
