//go:build !amd64 || purego

package rare

const hasVector = false

func indexPairAVX2(_, _ *byte, _ int, _, _, _ byte) int { return 0 }

func countEitherAVX2(_ *byte, _ int, _, _ byte) int { return 0 }
