package vfs

// For the tests in package vfs_test, which import vfstest.
const MaxTemps = maxTemps

var Whole = writeBytes
