package dns01

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/sluice-gateway/sluice/shared/dial"
)

const (
	// tsigFudge is the difference between the clocks that a signature allows, in seconds.
	tsigFudge = 300
	// updateTimeout bounds an update, which the server writes to disk.
	updateTimeout = 20 * time.Second
)

// RFC2136Config is the field dns.rfc2136.
type RFC2136Config struct {
	// Server is a host with an optional port.
	Server        string `json:"server"`
	TSIGKeyName   string `json:"tsig_key_name"`
	TSIGAlgorithm string `json:"tsig_algorithm"`
	TSIGSecret    string `json:"tsig_secret"`
}

// CheckTSIGSecret returns an error, which does not quote the secret, unless it is in base64.
func CheckTSIGSecret(secret string) error {
	if _, err := base64.StdEncoding.DecodeString(strings.TrimSpace(secret)); err != nil {
		return errors.New("must be in base64, as tsig-keygen prints it")
	}
	return nil
}

type rfc2136Provider struct{ RFC2136Config }

func (p rfc2136Provider) Add(ctx context.Context, r Record) error {
	m := new(dns.Msg).SetUpdate(r.Zone)
	m.Insert(r.resourceRecords())
	return p.update(ctx, m)
}

func (p rfc2136Provider) Remove(ctx context.Context, r Record) error {
	m := new(dns.Msg).SetUpdate(r.Zone)
	m.Remove(r.resourceRecords())
	return p.update(ctx, m)
}

func (r Record) resourceRecords() []dns.RR {
	header := dns.RR_Header{Name: r.Name, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: uint32(recordTTL.Seconds())}
	return []dns.RR{&dns.TXT{Hdr: header, Txt: []string{r.Value}}}
}

// update signs an update and sends it over TCP.
func (p rfc2136Provider) update(ctx context.Context, m *dns.Msg) error {
	if err := CheckTSIGSecret(p.TSIGSecret); err != nil {
		return fmt.Errorf("dns.rfc2136.tsig_secret %w", err)
	}
	server := p.Server
	if _, _, err := net.SplitHostPort(server); err != nil {
		server = net.JoinHostPort(strings.Trim(server, "[]"), "53")
	}

	key := dns.CanonicalName(p.TSIGKeyName)
	m.SetTsig(key, dns.Fqdn(p.TSIGAlgorithm), tsigFudge, time.Now().Unix())
	client := &dns.Client{Net: "tcp", Timeout: updateTimeout, TsigSecret: map[string]string{key: strings.TrimSpace(p.TSIGSecret)}}
	response, err := exchange(ctx, dial.Context, client, server, m)

	switch {
	case response != nil && response.Rcode != dns.RcodeSuccess: // a server cannot sign that it rejects the key
		return fmt.Errorf("%s responded %s", server, describeRefusal(response))
	case err != nil:
		return fmt.Errorf("update %s: %w", server, err)
	case response.IsTsig() == nil:
		return fmt.Errorf("%s did not sign its response", server)
	}
	return nil
}

// describeRefusal returns the code of a failed update with its usual cause.
func describeRefusal(response *dns.Msg) string {
	code := response.Rcode
	if signature := response.IsTsig(); signature != nil && signature.Error != 0 {
		code = int(signature.Error)
	}
	causes := map[int]string{
		dns.RcodeBadKey:  ": check tsig_key_name and tsig_algorithm",
		dns.RcodeBadSig:  ": check tsig_secret",
		dns.RcodeBadTime: ": the clocks differ by more than 5 minutes",
		dns.RcodeRefused: ": the key may not update this name",
		dns.RcodeNotAuth: ": it does not serve this zone",
	}
	return dns.RcodeToString[code] + causes[code]
}
