package topic

import "example.com/jlq/internal/storage/offsets"

// ErrName reports an invalid topic name.
var ErrName = offsets.ErrName

// CheckName returns an error matching [ErrName] unless name matches
// [a-z0-9][a-z0-9._-]{0,62}. A valid name cannot be mistaken for a path, a hidden
// file or a flag.
func CheckName(name string) error { return offsets.CheckName(name) }
