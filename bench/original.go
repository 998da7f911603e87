package bench

import "example.com/jlq/internal/service/workload"

// OriginalCount and OriginalBytes are the shape of the original's workload:
// the Haskell queue that jlq descends from was measured with 10,000 records of
// 11 bytes.
const (
	OriginalCount = workload.Count
	OriginalBytes = workload.RecordBytes
)

// SHA-256 of the files that a log of the original's records consists of.
const (
	OriginalRecordsSum = "e0180ea2a77ba76b89b711420c17599adacab116ebadf926c1f8955d4d99c942"
	OriginalIndexSum   = "d5c02eb958f5787afa86eca512c3ff9ff5463a8edc157e1134e2f57c98e20a2f"
)

// Original returns the records of the original workloads. They are not JSON, so a
// log accepts them only with framing checks.
func Original() *Set {
	lines := make([]byte, 0, OriginalCount*(OriginalBytes+1))
	ends := make([]int64, 0, OriginalCount)
	for _, record := range workload.Records() {
		lines = append(append(lines, record...), '\n')
		ends = append(ends, int64(len(lines)))
	}
	return newSet(lines, ends)
}
