package server

import (
	"bufio"
	"bytes"
	"net/netip"
	"strconv"
	"strings"

	"github.com/pires/go-proxyproto"
)

// maxProxyLine is the longest version 1 header, including its CRLF.
const maxProxyLine = 107

// parseProxyHeader reads a PROXY header. The library accepts only the specification's exact grammar, so
// harmless deviations are normalized first.
func parseProxyHeader(r *bufio.Reader) (*proxyproto.Header, error) {
	switch {
	case hasSignature(r, proxyproto.SIGV1):
		start, _ := r.Peek(min(r.Buffered(), maxProxyLine))
		length := bytes.IndexByte(start, '\n') + 1
		if line, ok := strings.CutSuffix(string(start[:length]), "\r\n"); ok {
			_, _ = r.Discard(length)
			r = bufio.NewReaderSize(strings.NewReader(normalizeProxyLine(line)+"\r\n"), maxProxyLine)
		}
	case hasSignature(r, proxyproto.SIGV2):
		start, err := r.Peek(len(proxyproto.SIGV2) + 2)
		if err != nil {
			return nil, err
		}
		markLocalUnlessTCP(start[len(proxyproto.SIGV2):])
	}
	return proxyproto.Read(r)
}

// hasSignature reports whether r starts with signature. It waits for no byte past the first mismatch.
func hasSignature(r *bufio.Reader, signature []byte) bool {
	for i, want := range signature {
		start, err := r.Peek(i + 1)
		if err != nil || start[i] != want {
			return false
		}
	}
	return true
}

// normalizeProxyLine removes IPv6 zones, the padding of ports and extra fields from a version 1 header.
func normalizeProxyLine(line string) string {
	fields := strings.Split(line, " ")
	if len(fields) < 6 {
		return line
	}
	addresses := fields[2:4]
	for i, text := range addresses {
		if address, err := netip.ParseAddr(text); err == nil {
			addresses[i] = address.WithZone("").String()
		}
	}
	ports := fields[4:6]
	for i, text := range ports {
		if port, err := strconv.Atoi(text); err == nil {
			ports[i] = strconv.Itoa(port)
		}
	}
	return strings.Join(fields[:6], " ")
}

// markLocalUnlessTCP rewrites the command and protocol bytes of a version 2 header in the read buffer, so
// that the addresses of any protocol but TCP are skipped, as in nginx.
func markLocalUnlessTCP(b []byte) {
	protocol := proxyproto.AddressFamilyAndProtocol(b[1])
	if protocol == proxyproto.TCPv4 || protocol == proxyproto.TCPv6 {
		return
	}
	if b[0] == byte(proxyproto.PROXY) {
		b[0] = byte(proxyproto.LOCAL)
	}
	b[1] = byte(proxyproto.UNSPEC)
}
