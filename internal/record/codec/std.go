//go:build (!amd64 && !arm64) || go1.28 || jlq_nosonic

package codec

// sonic does not compile for 32-bit machines, and prints a warning at startup on
// other architectures without native code, and under Go versions that it does not
// know. The jlq_nosonic tag selects encoding/json everywhere, which avoids sonic's
// startup time and its need for executable memory.

func encode(v any) ([]byte, error) { return encodeStd(v) }

func decodeZero(rec []byte, v any, _ traits) error { return decodeStd(rec, v) }
