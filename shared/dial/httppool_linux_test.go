package dial

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestDistantServerHasTimeToAcknowledge(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	socket, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()

	// Nobody reads, so some of this stays unacknowledged without being sent again.
	_ = socketOf(socket).Control(func(fd uintptr) {
		for err == nil {
			_, err = unix.Write(int(fd), make([]byte, 1<<20))
		}
	})

	synctest.Test(t, func(t *testing.T) {
		c := &httpConn{Conn: socket, pool: &httpPool{epoch: time.Now()}, dialTime: 70 * time.Millisecond}
		c.written.Store(1)
		for waited, want := range map[time.Duration]bool{60 * time.Millisecond: false, 200 * time.Millisecond: true} {
			c.waitingSince.Store(c.pool.now())
			time.Sleep(waited)
			if got := c.maybeSilent(); got != want {
				t.Errorf("maybeSilent() = %t after %v, want %t", got, waited, want)
			}
		}
	})
}
