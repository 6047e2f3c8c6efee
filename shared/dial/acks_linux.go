package dial

import (
	"time"

	"golang.org/x/sys/unix"
)

// isSilent reports whether the peer ignores retransmissions, or has ignored the probes of its closed window for
// probeTime. The kernel's timeout cannot be used for the probes, because it counts from when the window closed.
func isSilent(fd uintptr, probeTime time.Duration) bool {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return false
	}
	// Both times count backward from now. A live peer with a full buffer replies to each retransmission.
	ignoresData := info.Retransmits > 0 && info.Last_ack_recv > info.Last_data_sent
	// The probes back off, so three unanswered ones span over a third of the time since the last reply.
	sinceReply := time.Duration(info.Last_ack_recv) * time.Millisecond
	ignoresProbes := info.Notsent_bytes > 0 && info.Probes >= 3 && sinceReply >= 3*probeTime
	return ignoresData || ignoresProbes
}

func unacknowledged(fd uintptr) int {
	n, _ := unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ)
	return int(n)
}

func hasUserTimeout(fd uintptr) bool {
	ms, _ := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
	return ms > 0
}

func setUserTimeout(fd uintptr, timeout time.Duration) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
}
