package testkit

import (
	"errors"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Silence makes a socket drop every packet that it receives, without acknowledging it. It needs no privileges.
func Silence(t testing.TB, socket syscall.Conn) {
	t.Helper()
	raw, err := socket.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	failure := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	})
	if err := errors.Join(failure, err); err != nil {
		t.Fatalf("attach a socket filter: %v", err)
	}
}
