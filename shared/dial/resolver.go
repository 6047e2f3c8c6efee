package dial

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// ErrNotFound is wrapped by a Resolver's error if the name has no addresses.
var ErrNotFound = errors.New("name does not exist")

// Resolver resolves names for this package.
type Resolver interface {
	// Addresses returns the addresses of host:port in the order to try them, in a new slice.
	// With refresh, it does not rely on cached records.
	Addresses(ctx context.Context, host string, port uint16, refresh bool) ([]netip.AddrPort, error)
	// IPs returns the current A and AAAA records of host.
	IPs(ctx context.Context, host string) ([]netip.Addr, error)
}

// resolvers holds the resolvers passed to Use, oldest first. When both planes run in one process, each
// registers one.
var resolvers struct {
	sync.RWMutex
	list []Resolver
}

// Use makes r the resolver of the process until remove is called. Each plane calls it when it
// starts. Without one, as in unit tests, the system resolver is used.
func Use(r Resolver) (remove func()) {
	resolvers.Lock()
	defer resolvers.Unlock()
	resolvers.list = append(resolvers.list, r)
	return func() {
		resolvers.Lock()
		defer resolvers.Unlock()
		resolvers.list = slices.DeleteFunc(resolvers.list, func(other Resolver) bool { return other == r })
	}
}

func currentResolver() Resolver {
	resolvers.RLock()
	defer resolvers.RUnlock()
	if len(resolvers.list) == 0 {
		return nil
	}
	return resolvers.list[len(resolvers.list)-1]
}

// NameServers returns the servers that the process's resolver asks, as ip:port, for a caller that needs
// other records than addresses. It returns nil unless that resolver has a method NameServers.
func NameServers() []string {
	if r, ok := currentResolver().(interface{ NameServers() []string }); ok {
		return r.NameServers()
	}
	return nil
}

// LookupHost is like net.LookupHost. It is for callers that choose among the addresses
// themselves, and ignores SRV records.
func LookupHost(ctx context.Context, host string) ([]string, error) {
	if err := Blocked(host); err != nil {
		return nil, lookupError(host, err)
	}
	r := currentResolver()
	if r == nil {
		return net.DefaultResolver.LookupHost(ctx, host)
	}
	ips, err := r.IPs(ctx, host)
	if err != nil {
		return nil, lookupError(host, err)
	}
	out := make([]string, len(ips))
	for i, ip := range ips {
		out[i] = ip.String()
	}
	return out, nil
}

// lookupError wraps err in a *net.DNSError, as callers of the standard library expect.
func lookupError(host string, err error) error {
	return &net.DNSError{
		Name:       host,
		Err:        err.Error(),
		UnwrapErr:  err,
		IsNotFound: errors.Is(err, ErrNotFound),
		IsTimeout:  errors.Is(err, context.DeadlineExceeded),
	}
}
