package http2

import "runtime"

// growStack grows a new goroutine's stack to 8 KiB, which a request needs to write to a TLS connection.
// Growing a stack adjusts each of its frames, so doing it there, 20 calls deep, costs several times as
// much.
//
//go:noinline
func growStack() {
	var frame [4 << 10]byte
	runtime.KeepAlive(&frame)
}
