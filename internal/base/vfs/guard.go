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
		// Only a memory fault has an address, unlike a nil dereference or a bad index.
		_, ofRuntime := r.(runtime.Error)
		if _, hasAddr := r.(interface{ Addr() uintptr }); !ofRuntime || !hasAddr {
			panic(r)
		}
		*fault = true
	}
}
