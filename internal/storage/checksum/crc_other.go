//go:build !amd64 || purego

package checksum

const hasVector = false

func updateAVX2(_ uint32, _ *byte, _ int) uint32 { return 0 }
