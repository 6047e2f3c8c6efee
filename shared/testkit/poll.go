package testkit

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// Timeout bounds the wait for something that takes milliseconds on an idle machine. It only ends a test
// that hangs, and asserts nothing about speed.
const Timeout = 30 * time.Second

const maxPollInterval = 10 * time.Millisecond

// Eventually polls check until it returns nil. After Timeout, it fails the test with the last error.
func Eventually(t testing.TB, check func() error) {
	t.Helper()
	// The test's own context is already canceled when cleanup functions run.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), Timeout)
	defer cancel()
	if err := Poll(ctx, check); err != nil {
		t.Fatalf("after %v: %v", Timeout, err)
	}
}

// WaitFor is Eventually for a boolean condition. The failure says "still waiting for " and what.
func WaitFor(t testing.TB, what string, condition func() bool) {
	t.Helper()
	Eventually(t, func() error {
		if condition() {
			return nil
		}
		return fmt.Errorf("still waiting for %s", what)
	})
}

// Poll calls check until it returns nil, at intervals that grow from 1 to 10 ms. It returns the last
// error if ctx is done first.
func Poll(ctx context.Context, check func() error) error {
	for interval := time.Millisecond; ; interval = min(2*interval, maxPollInterval) {
		err := check()
		if err == nil {
			return nil
		}
		timer := time.NewTimer(interval)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return err
		}
	}
}
