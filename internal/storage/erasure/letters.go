package erasure

import "time"

// Letters selects what to erase in the dead letters of one partition. Package group carries it out.
type Letters struct {
	// Source holds the erasures of the partition that the records came from. A dry run includes the planned ones.
	Source *List
	// Where, if set, selects further dead letters by their record, which the partition may no longer have.
	Where func(offset uint64, record []byte) bool
	// Text, if set, returns the bytes to mask in a JSON value. The offsets of the masks are ignored.
	Text func(value []byte) []Mask

	Time    time.Time // zero means now
	Reason  string
	Execute bool // otherwise the dead letters are only counted

	AllowNetwork bool // the dead letters may be on a network file system
}

// LetterCount is the outcome of [Letters].
type LetterCount struct {
	Erased uint64 // dead letters that become blank lines
	Masked uint64 // dead letters in which some bytes become asterisks
}
