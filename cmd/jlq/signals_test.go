package main

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEchoOfSignalDoesNotEndDrain(t *testing.T) {
	for _, test := range []struct {
		next   os.Signal
		delay  time.Duration
		second bool
	}{
		{syscall.SIGTERM, time.Millisecond, false},
		{syscall.SIGTERM, 2 * echoWindow, true},
		{syscall.SIGHUP, time.Millisecond, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			signals := make(chan os.Signal, 1)
			time.AfterFunc(test.delay, func() { signals <- test.next })
			require.Equal(t, test.second, awaitSecondSignal(t.Context(), signals, time.Now().Add(echoWindow), time.Minute), test)
		})
	}
}
