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

func TestAwaitLateSignal(t *testing.T) {
	s := shutdown{first: make(chan os.Signal, 1), arrived: make(chan struct{})}
	require.NoError(t, s.await(time.Hour), "a file needs no wait")
	s.pipes = []*pipeInput{{}}
	require.NoError(t, s.await(0))
	time.AfterFunc(time.Millisecond, func() {
		s.first <- syscall.SIGTERM
		close(s.arrived)
	})
	require.Equal(t, signalError{syscall.SIGTERM}, s.await(time.Hour))
}
