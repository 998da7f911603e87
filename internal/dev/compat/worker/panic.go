package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"example.com/jlq/group"
)

// runPanicking handles jobs of which one always panics. The loop "handle" or "to-end" exits at
// a PanicError, and "handle-again" or "to-end-again" repeats its call.
func runPanicking(api, loop, retry string) {
	opts := group.Options{RetryDelay: 10 * time.Millisecond}
	if retry == "retry-for" {
		opts.RetryFor = 24 * time.Hour
	}
	c := open(api, opts)
	defer func() { check(c.close()) }()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	handle, stayedUp := c.handle, cancel
	if strings.HasPrefix(loop, "to-end") {
		handle, stayedUp = c.handleToEnd, func() {} // It has to end by itself.
	}
	work := func(_ context.Context, offset uint64, _ func()) error {
		poison(offset, c.waiting, stayedUp)
		return nil
	}
	err := handle(ctx, work)
	for strings.HasSuffix(loop, "-again") && errors.As(err, new(*group.PanicError)) {
		err = handle(ctx, work)
	}
	check(err)
}
