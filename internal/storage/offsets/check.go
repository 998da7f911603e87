package offsets

import (
	"crypto/sha256"
	"encoding/hex"
)

// CheckDigits is the length of [Entry.Check].
const CheckDigits = 16

// Check returns the [Entry.Check] of a record. It detects a log that was
// rewritten below the committed offset.
func Check(record []byte) string {
	sum := sha256.Sum256(record)
	return hex.EncodeToString(sum[:CheckDigits/2])
}
