package vfs

// Labeler is an open file that can store a short text as metadata. The label is not part of the
// content. A copy of the file, or a file that replaces it, normally does not have the label.
type Labeler interface {
	// Label returns the label, or "" if there is none. If the file system does not store labels,
	// errors match [errors.ErrUnsupported].
	Label() (string, error)

	// SetLabel replaces the label with a text of at most 255 bytes. The file need not be open for
	// writing, but the process must have write permission. A power loss leaves the old label, the
	// new one or none, even after a sync.
	SetLabel(text string) error
}
