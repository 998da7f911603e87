package jsonl

import "testing"

func BenchmarkLevel(b *testing.B) {
	for name, members := range map[string]string{
		"slog": `"time":$T,"level":"INFO","msg":"order placed","service":"shop","user":{"id":7},"took":12.5`,
		"pino": `"level":30,"time":$S000,"pid":25475,"hostname":"vm","service":"shop","took":12.5,"msg":"order placed"`,
	} {
		rec := expand(members)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if level := Detect(rec).Level; level != LevelInfo {
					b.Fatal(level)
				}
			}
		})
	}
}
