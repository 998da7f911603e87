package offsets

import "errors"

// Sentinel errors, for use with [errors.Is].
var (
	// ErrDamaged reports that neither offsets.json nor its previous version is
	// usable.
	ErrDamaged = errors.New("the committed offsets are lost")
	// ErrNewerFormat reports that a later version of jlq wrote the file.
	ErrNewerFormat = errors.New("written by a newer version of jlq")
	// ErrLeft reports an offsets file that lies beside a symbolic link to the log, instead of beside the log itself.
	// Ignoring that file would silently restart its groups.
	ErrLeft = errors.New("an offsets file next to a symbolic link is not used")
	// ErrName reports an invalid group name, topic name or partition number.
	ErrName = errors.New("invalid name")
	// ErrFenced reports that another member has claimed the partition.
	ErrFenced = errors.New("claimed by another member")
	// ErrBackwards reports a commit below the committed offset. Only a reset can
	// lower it.
	ErrBackwards = errors.New("commit is below the committed offset")
)
