package vfs

// openBare implements [OpenListed].
func openBare(name string) (File, Info, error) { return OpenRegular(OS, name) }

// growDescriptors does nothing, because Windows adds handles without a pause.
func growDescriptors(int) {}

// reopenLike opens a regular file. Windows has only one way to do that.
func reopenLike(_ File, fsys FS, name string) (File, Info, error) { return OpenRegular(fsys, name) }
