package syntax

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// HostKind distinguishes DNS names, IPv4 addresses and IPv6 addresses.
type HostKind uint8

// Kinds of hosts.
const (
	HostName HostKind = iota + 1
	HostIPv4
	HostIPv6
)

// HostPort is a parsed host with its port; Port is -1 when there is none.
type HostPort struct {
	Kind HostKind
	// Host is the canonical form: an IPv4 address without leading zeros, a fully expanded lower-case
	// IPv6 address without brackets, or the DNS name as given.
	Host string
	Port int
}

// String returns host:port, with an IPv6 address in brackets.
func (h HostPort) String() string {
	host := h.Host
	if h.Kind == HostIPv6 {
		host = "[" + host + "]"
	}
	if h.Port < 0 {
		return host
	}
	return host + ":" + strconv.Itoa(h.Port)
}

// ErrPortNumber is returned by ParseHostPort for a port above 65535.
var ErrPortNumber = errors.New("invalid port number")

// ParseHostPort parses "name", "name:80", "1.2.3.4:80", "::1" and "[::1]:80".
func ParseHostPort(s string) (HostPort, error) {
	colons := strings.Count(s, ":")
	switch {
	case colons > 1:
		return parseIPv6(s)
	case AllBytes(strings.Replace(s, ":", "", 1), func(c byte) bool { return IsDigit(c) || c == '.' }):
		return parseIPv4(s)
	}
	return parseHostName(s)
}

func parseIPv4(s string) (HostPort, error) {
	host, rest, hasPort := strings.Cut(s, ":")
	parts := strings.Split(host, ".")
	if len(parts) != 4 {
		return HostPort{}, fmt.Errorf("invalid ipv4 address: %s", s)
	}

	for i, p := range parts {
		n, err := strconv.Atoi(p)
		if err != nil || len(p) > 3 || n > 255 {
			return HostPort{}, fmt.Errorf("invalid ipv4 address: %s", s)
		}
		parts[i] = strconv.Itoa(n)
	}

	h := HostPort{Kind: HostIPv4, Host: strings.Join(parts, "."), Port: -1}
	if !hasPort {
		return h, nil
	}
	if rest == "" {
		return HostPort{}, fmt.Errorf("invalid ipv4 address: %s", s)
	}

	var err error
	h.Port, err = parsePort(rest)
	return h, err
}

func parseIPv6(s string) (HostPort, error) {
	address := s
	port := -1
	if strings.HasPrefix(s, "[") {
		inside, rest, ok := strings.Cut(s[1:], "]")
		if !ok {
			return HostPort{}, fmt.Errorf("invalid ipv6 address: %s", s)
		}

		address = inside
		if rest != "" {
			if rest[0] != ':' || len(rest) < 2 || !AllBytes(rest[1:], IsDigit) {
				return HostPort{}, fmt.Errorf("invalid ipv6 address: %s", s)
			}
			var err error
			if port, err = parsePort(rest[1:]); err != nil {
				return HostPort{}, err
			}
		}
	}

	a, err := netip.ParseAddr(address)
	if err != nil || !a.Is6() || a.Zone() != "" || strings.Contains(address, ".") {
		return HostPort{}, fmt.Errorf("invalid ipv6 address: %s", s)
	}
	return HostPort{Kind: HostIPv6, Host: a.StringExpanded(), Port: port}, nil
}

func parseHostName(s string) (HostPort, error) {
	name := s
	port := -1
	if i := strings.LastIndexByte(s, ':'); i >= 0 && i+1 < len(s) && AllBytes(s[i+1:], IsDigit) {
		var err error
		if port, err = parsePort(s[i+1:]); err != nil {
			return HostPort{}, err
		}
		name = s[:i]
	}
	if name == "" || !AllBytes(name, func(c byte) bool { return IsAlnum(c) || c == '-' || c == '.' || c == '_' }) {
		return HostPort{}, fmt.Errorf("invalid hostname: %s", s)
	}

	labels := strings.Split(name, ".")
	for i, label := range labels {
		afterTrailingDot := i > 0 && i == len(labels)-1
		missing := label == "" && !afterTrailingDot
		// A leading dash is allowed, because punycode labels may have one.
		if missing || strings.HasSuffix(label, "-") {
			return HostPort{}, fmt.Errorf("invalid hostname: %s", s)
		}
	}
	return HostPort{Kind: HostName, Host: name, Port: port}, nil
}

func parsePort(s string) (int, error) {
	n, err := strconv.Atoi(s)
	if err != nil || n > 65535 {
		return -1, ErrPortNumber
	}
	return n, nil
}

// CheckHost accepts a DNS name or an IP address without a port.
func CheckHost(s string) error {
	h, err := ParseHostPort(s)
	switch {
	case errors.Is(err, ErrPortNumber), err == nil && h.Port >= 0:
		return errors.New("must not have a port")
	case err != nil:
		return errors.New("invalid value: " + s)
	}
	return nil
}

// CheckHostPort accepts a DNS name or an IP address with an optional port.
func CheckHostPort(s string) error {
	_, err := ParseHostPort(s)
	return err
}

// CheckWildcardHost validates a host whose wildcard position has already been checked.
func CheckWildcardHost(s string) error {
	if !strings.Contains(s, "*") {
		return CheckHostPort(s)
	}
	if _, err := ParseHostPort(strings.Replace(s, "*", "wildcard", 1)); err != nil {
		if errors.Is(err, ErrPortNumber) {
			return err
		}
		return errors.New("invalid hostname: " + s)
	}
	return nil
}

// CheckSNI accepts a DNS name without a port.
func CheckSNI(s string) error {
	h, err := ParseHostPort(s)
	switch {
	case err != nil && !errors.Is(err, ErrPortNumber):
		return errors.New("invalid value: " + s)
	case err == nil && h.Kind != HostName:
		return errors.New("must not be an IP")
	case err != nil || h.Port >= 0:
		return errors.New("must not have a port")
	}
	return nil
}

// CheckWildcardSNI accepts a DNS name that may start or end with "*".
func CheckWildcardSNI(s string) error {
	if i := strings.IndexByte(s, '*'); i >= 0 {
		if i != 0 && i != len(s)-1 {
			return errors.New("wildcard must be leftmost or rightmost character")
		}
		if strings.Count(s, "*") > 1 {
			return errors.New("only one wildcard must be specified")
		}
		if s == "*" {
			return nil
		}
		s = strings.Replace(s, "*", "wildcard", 1)
	}
	return CheckSNI(s)
}

// CheckIP accepts an IP address without a zone.
func CheckIP(s string) error {
	if _, err := netip.ParseAddr(s); err != nil || strings.Contains(s, "%") {
		return errors.New("not an ip address: " + s)
	}
	return nil
}

// CheckIPOrCIDR accepts an IP address or a range in CIDR notation.
func CheckIPOrCIDR(s string) error {
	if CheckIP(s) == nil {
		return nil
	}
	if _, err := netip.ParsePrefix(s); err != nil {
		return errors.New("invalid ip or cidr range: '" + s + "'")
	}
	return nil
}

// CheckCIDR accepts a range in CIDR notation.
func CheckCIDR(s string) error {
	if _, err := netip.ParsePrefix(s); err != nil {
		return errors.New("invalid cidr range: " + s)
	}
	return nil
}
