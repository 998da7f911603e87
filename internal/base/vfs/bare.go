package vfs

import "os"

// OpenListed opens a file of [OS] for reading, with fewer system calls than [OpenRegular]. The caller must have seen that
// name is a regular file and no symbolic link, because opening a device can have side effects. If something else has
// taken the name since, OpenListed fails, except that Windows follows a link.
func OpenListed(name string) (File, Info, error) { return openBare(name) }

// Ration makes a result of [OpenListed] a file of [Rationed], so that any number of them can stay open. It takes over
// file, and closes it if it fails.
func Ration(file File, opened Info) (File, error) {
	return rationedFS{urlFS{}, descriptors}.admit(file, opened)
}

// ExpectFiles prepares the process for keeping n more files open. Linux pauses a process with several threads for some
// milliseconds each time that it doubles its table of descriptors, so ExpectFiles enlarges the table in one step.
func ExpectFiles(n int) {
	const initial = 64 // the size of the table in a new process
	if kept := min(descriptors.kept.Load()+int64(n), descriptors.most); kept > initial {
		growDescriptors(int(kept) + initial)
	}
}

// StatOS describes a file that package os has opened.
func StatOS(file *os.File) (Info, error) { return (&osFile{File: file}).Stat() }
