// Package power simulates power loss and disk errors on real file systems and
// checks the log's durability guarantees. It contains only tests, which need
// Linux and root.
//
//	volume     ext4 and XFS on loop devices; the FS_IOC_SHUTDOWN ioctl discards
//	           everything that the kernel has not yet written
//	disk       a loop device on the FUSE file of ../fusedisk, which fails reads and
//	           writes on command; as with a real disk, fdatasync reports the error
//	           once and the kernel then treats the pages as clean
//	child      the processes that append and read until the power is cut
//	history    the records acknowledged or read, which the log must still contain
//
// The negative controls in control_linux_test.go check that these tests catch a
// log that violates the guarantees.
//
// Package testplan selects the file systems, the number of trials and the seed.
// The seed reproduces the random choices but not the kernel's scheduling.
package power
