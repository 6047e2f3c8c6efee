package dial

import (
	"time"

	"golang.org/x/sys/unix"
)

func isSilent(fd uintptr) bool {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return false
	}
	// Both times count backward from now. A live peer with a full buffer replies to each retransmission.
	ignoresData := info.Retransmits > 0 && info.Last_ack_recv > info.Last_data_sent
	// The probes of a closed window count, but not keep-alives. The reply to the last one may be on its way.
	ignoresProbes := info.Notsent_bytes > 0 && info.Probes > 1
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
