//go:build !amd64 || purego

package rare

const hasVector = false

func findAVX2(_ *byte, _ int, _ *Probes) int { return 0 }

func findEscapeAVX2(_ *byte, _ int, _ *Escapes) int { return 0 }

func countLinesAVX2(_ *byte, _ int) (int, bool) { return 0, false }

func skipToNULAVX2(_ *byte, _ int) int { return 0 }
