package vfs

import (
	"runtime"
	"runtime/debug"
)

// Guard makes a fault on mapped memory panic in this goroutine instead of killing the process. A
// fault occurs when the file no longer has the page. Pass the result to [Unguard]:
//
//	defer vfs.Unguard(vfs.Guard(), &fault)
func Guard() (was bool) { return debug.SetPanicOnFault(true) }

// Unguard undoes [Guard], and must be deferred. It recovers from a memory fault and sets *fault.
// Any other panic continues.
func Unguard(was bool, fault *bool) {
	debug.SetPanicOnFault(was)
	if r := recover(); r != nil {
		if !isFault(r) {
			panic(r)
		}
		*fault = true
	}
}

// isFault distinguishes a memory fault from other panics, such as a nil dereference or an index out
// of range.
func isFault(r any) bool {
	e, ok := r.(runtime.Error)
	if !ok {
		return false
	}
	_, ok = e.(interface{ Addr() uintptr })
	return ok
}
