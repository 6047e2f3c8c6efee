//go:build !linux

package testkit

import (
	"syscall"
	"testing"
)

// Silence skips the test, because only Linux can make a socket drop its packets.
func Silence(t testing.TB, _ syscall.Conn) {
	t.Helper()
	t.Skip("needs Linux's socket filters")
}
