package sandbox

import (
	"context"
	"net"
	"strings"

	"github.com/miekg/dns"
)

// startDNS serves the names SERVICE.NAMESPACE.svc.cluster.local. No other name exists.
func (s *Sandbox) startDNS(ctx context.Context) error {
	conn, err := net.ListenPacket("udp", nodeIP+":53")
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		response := new(dns.Msg).SetReply(query)
		response.Authoritative = true
		response.RecursionAvailable = true
		response.Answer, response.Rcode = s.resolve(query.Question[0].Name, query.Question[0].Qtype, 0)
		_ = w.WriteMsg(response)
	})}
	s.tasks.Go(func() {
		err := server.ActivateAndServe()
		s.warn(ctx, "the DNS server stopped", err)
	})
	return nil
}

const maxAliases = 8

func (s *Sandbox) resolve(name string, recordType uint16, aliases int) (records []dns.RR, code int) {
	rest, _ := strings.CutSuffix(strings.ToLower(name), ".svc.cluster.local.")
	serviceName, namespace, _ := strings.Cut(rest, ".")
	service, ips := s.services.lookup(namespace + "/" + serviceName)
	if service == nil || aliases > maxAliases {
		return nil, dns.RcodeNameError
	}

	header := dns.RR_Header{Name: name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 5}
	if target := service.Spec.ExternalName; target != "" {
		header.Rrtype = dns.TypeCNAME
		records, code = s.resolve(dns.Fqdn(target), recordType, aliases+1)
		return append([]dns.RR{&dns.CNAME{Hdr: header, Target: dns.Fqdn(target)}}, records...), code
	}

	if recordType == dns.TypeA {
		for _, ip := range ips {
			records = append(records, &dns.A{Hdr: header, A: net.ParseIP(ip)})
		}
	}
	return records, dns.RcodeSuccess
}
