package rpc

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
)

// alpnConfigured is offered, and never selected, by a node that serves a configuration. It is all that
// the control plane learns from a node that does not trust its certificate.
const alpnConfigured = "sluice-configured"

// handshake runs the TLS handshake, and tells the hub if it fails with a node that serves a configuration.
func (s *Server) handshake(ctx context.Context, raw net.Conn) (*tls.Conn, error) {
	var offered []string
	config := s.tls.Clone()
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offered = hello.SupportedProtos
		if s.tls.GetConfigForClient == nil {
			return nil, nil
		}
		return s.tls.GetConfigForClient(hello)
	}
	secure := tls.Server(raw, config)
	err := secure.HandshakeContext(ctx)
	if err != nil && slices.Contains(offered, alpnConfigured) {
		s.sync.hub.NoteUnreachableNode(offeredLineage(offered))
	}
	return secure, err
}
