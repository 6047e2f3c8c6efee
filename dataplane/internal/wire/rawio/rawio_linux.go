package rawio

import (
	"syscall"
	"unsafe"
)

// Read reads the available bytes without blocking. It returns 0, nil at the end of the stream. p must
// not be empty.
func Read(fd uintptr, p []byte) (int, error) {
	for {
		// Unlike read, recvfrom bypasses the file layer and its permission checks.
		n, _, errno := syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), 0, 0, 0)
		if errno == syscall.EINTR {
			continue
		}
		return syscallResult(int(n), errno)
	}
}

// Write writes what fits into the socket's buffer. p must not be empty.
func Write(fd uintptr, p []byte) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall6(syscall.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)),
			syscall.MSG_DONTWAIT|syscall.MSG_NOSIGNAL, 0, 0)
		if errno == syscall.EINTR {
			continue
		}
		return syscallResult(int(n), errno)
	}
}

// Peek checks for a byte without consuming it. It returns 1 if there is one, and 0, nil at the end of
// the stream.
func Peek(fd uintptr) (int, error) {
	var b [1]byte
	for {
		n, _, errno := syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&b)), 1,
			syscall.MSG_PEEK|syscall.MSG_DONTWAIT, 0, 0)
		if errno == syscall.EINTR {
			continue
		}
		return syscallResult(int(n), errno)
	}
}

// unackedBytes returns the number of written bytes that the peer has not acknowledged.
func unackedBytes(raw syscall.RawConn) int32 {
	if raw == nil {
		return 0
	}

	left := int32(0)
	err := raw.Control(func(fd uintptr) {
		_, _, _ = syscall.RawSyscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&left)))
	})
	if err != nil {
		return 0
	}
	return left
}
