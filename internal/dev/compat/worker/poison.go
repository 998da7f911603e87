package main

import "log"

// This file is also compiled with the queue example of each release.

var panics int // Handlers run one at a time.

// poison is the work of a handler whose job at offset 0 always panics. It calls stayedUp once that job can no longer end the
// worker: the process has outlived one of its panics, or the job has left the queue. No clock is needed to tell.
func poison(offset uint64, waiting func() (int, error), stayedUp func()) {
	if offset == 0 {
		if panics > 0 {
			stayedUp()
		}
		panics++
		panic("a bad job")
	}
	n, err := waiting()
	if err != nil {
		log.Fatal(err)
	}
	if n == 0 {
		stayedUp()
	}
}
