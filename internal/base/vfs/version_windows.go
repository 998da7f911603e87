package vfs

// VersionOf returns the current state of the file at path.
func VersionOf(path string) (Version, error) {
	info, err := OS.Stat(path)
	if err != nil {
		return Version{}, err
	}
	return Version{info.Dev, info.Ino, info.Size, info.ModTime.UnixNano()}, nil
}
