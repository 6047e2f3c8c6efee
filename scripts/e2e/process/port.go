package process

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// FreePort takes ports from 20000 to 31999, in blocks. A process reserves a block by listening on its first
// port, so the reservation holds against other users too, and ends when the process exits.
const (
	firstPort  = 20000
	blockSize  = 100
	blockCount = 120
)

var ports struct {
	sync.Mutex
	reservations []net.Listener // kept, because the garbage collector would close them
	next, end    int            // the unused part of the newest block
}

// FreePort returns an unused port that no other call returns, in any process, while this process runs.
// It is below the ephemeral port range, so it stays free while a child restarts. FreePort panics if
// no port is left.
func FreePort() int { return FreePorts(1) }

// FreePorts is like FreePort for a few consecutive ports, of which it returns the first.
func FreePorts(count int) int {
	ports.Lock()
	defer ports.Unlock()
	for found := 0; found < count; ports.next++ {
		if ports.next == ports.end {
			reserveBlockLocked()
			found = 0
		}
		found++
		if CheckFree("0.0.0.0:"+strconv.Itoa(ports.next)) != nil {
			found = 0
		}
	}
	return ports.next - count
}

func reserveBlockLocked() {
	var last error
	for i := range blockCount {
		// The PID makes it unlikely that a process gets the ports of one that has just exited.
		first := firstPort + (os.Getpid()+i)%blockCount*blockSize
		listener, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(first))
		if err != nil {
			last = err
			continue
		}
		ports.reservations = append(ports.reservations, listener)
		ports.next = first + 1
		ports.end = first + blockSize
		return
	}
	panic(fmt.Errorf("reserve a block of ports: %w", last))
}

// FreeAddress returns a loopback address with a port from FreePort.
func FreeAddress() string { return "127.0.0.1:" + strconv.Itoa(FreePort()) }

// CheckFree returns an error if address is in use. The error names the listening process if it can be
// found.
func CheckFree(address string) error {
	listener, err := net.Listen("tcp", address)
	if err == nil {
		return release(listener.(*net.TCPListener))
	}
	_, port, splitErr := net.SplitHostPort(address)
	if splitErr != nil {
		return splitErr
	}
	if owner := portOwner(port); owner != "" {
		return fmt.Errorf("%s is taken by %s", address, owner)
	}
	return fmt.Errorf("%s is not free: %w", address, err)
}

// release frees a listener's port at once. Closing it is not enough: a child process that is being started
// holds a copy of the socket until it executes its program.
func release(listener *net.TCPListener) error {
	if socket, err := listener.SyscallConn(); err == nil {
		// Linux stops all copies from listening. Other systems may refuse to shut down a listener.
		_ = socket.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	}
	return listener.Close()
}

// portOwner names the process that listens on a TCP port, or returns "" if /proc does not show it.
func portOwner(port string) string {
	number, err := strconv.Atoi(port)
	if err != nil {
		return ""
	}

	inodes := map[string]bool{}
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		data, err := os.ReadFile(table)
		if err != nil {
			continue
		}
		suffix := fmt.Sprintf(":%04X", number)
		for line := range strings.Lines(string(data)) {
			// The fields are: slot, local address, remote address, state, five others and the inode.
			// State 0A is LISTEN.
			fields := strings.Fields(line)
			if len(fields) > 9 && strings.HasSuffix(fields[1], suffix) && fields[3] == "0A" {
				inodes["socket:["+fields[9]+"]"] = true
			}
		}
	}

	links, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range links {
		target, err := os.Readlink(link)
		if err != nil || !inodes[target] {
			continue
		}
		pid := strings.Split(link, "/")[2]
		name, err := os.ReadFile("/proc/" + pid + "/comm")
		if err != nil {
			continue
		}
		return fmt.Sprintf("%s (process %s)", strings.TrimSpace(string(name)), pid)
	}
	return ""
}
