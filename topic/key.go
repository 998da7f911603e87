package topic

import "hash/fnv"

// PartitionOf returns the partition in [0, n) for key. n must be at least 1. The
// result is (h ^ h>>32) % n, where h is the 64-bit FNV-1a hash of key. This
// formula is part of the on-disk format and will not change.
func PartitionOf(key []byte, n int) int {
	return int(foldedHash(key) % uint64(n))
}

// foldedHash folds the upper half of the hash into the lower one. A power of two as the
// modulus keeps only the low bits, which are badly skewed in FNV-1a.
func foldedHash(key []byte) uint64 {
	h := fnv.New64a()
	h.Write(key) // it never fails
	sum := h.Sum64()
	return sum ^ sum>>32
}

// routeKey returns the key's own partition if that is visible to producers. Otherwise the
// quotient of the hash selects one of targets, which must not be empty. The keys of a hidden
// partition are thus spread over all others, and no other key moves.
func routeKey(key []byte, n int, visible []bool, targets []int) int {
	m := foldedHash(key)
	own := int(m % uint64(n))
	if visible[own] {
		return own
	}
	return targets[m/uint64(n)%uint64(len(targets))]
}
