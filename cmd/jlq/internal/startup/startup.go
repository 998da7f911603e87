// Package startup postpones the first garbage collection of a program that imports it.
//
// The initialization of jlq's libraries fills nearly all of the 4 MiB at which the runtime first
// collects, and that collection would take a sixth of the time of a command as short as get.
// The function main runs too late to prevent it. This package is initialized before most libraries,
// as long as it imports only basic packages.
package startup

import (
	"os"
	"runtime"
	"runtime/debug"
)

func init() {
	if os.Getenv("GOGC") != "" {
		return
	}
	usual := debug.SetGCPercent(200) // The first collection is then due at 8 MiB.
	// The first collection frees this pointer, so a long command keeps the usual setting.
	runtime.AddCleanup(new(*byte), func(percent int) {
		if !steady.Load() {
			debug.SetGCPercent(percent)
		}
	}, usual)
}
