package nginxdirectives

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/process/serverblock"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	headerVerify      = "ssl-client-verify"
	headerSubject     = "ssl-client-subject-dn"
	headerIssuer      = "ssl-client-issuer-dn"
	headerCertificate = "ssl-client-cert"

	maxVerdicts = 1000
	// verdictLifetime is how late the expiry of a certificate or CRL may be noticed.
	verdictLifetime = 5 * time.Second
)

var certificateHeaders = []string{headerVerify, headerSubject, headerIssuer, headerCertificate}

var (
	verifyModes = map[string]tls.ClientAuthType{
		"on":             tls.RequireAndVerifyClientCert,
		"optional":       tls.VerifyClientCertIfGiven,
		"optional_no_ca": tls.RequestClientCert,
	}

	subjectDN          = ops.Lookup("ssl_client_s_dn")
	issuerDN           = ops.Lookup("ssl_client_i_dn")
	escapedCertificate = ops.Lookup("ssl_client_escaped_cert")
)

type clientConfig struct {
	VerifyClient    string   `json:"verify_client"`
	ClientCAs       string   `json:"client_cas"`
	ClientCRL       string   `json:"client_crl"`
	ClientDepth     int      `json:"client_depth"`
	ClientSubject   string   `json:"client_subject"`
	ClientErrorPage string   `json:"client_error_page"`
	PassCertificate bool     `json:"pass_certificate"`
	NamedCAs        []string `json:"ca_certificates"`
}

type clientVerifier struct {
	trust    *serverblock.ClientAuth
	subject  *schema.Regex
	verdicts *auth.Results[verdict]
}

// verdict is the result of ClientAuth.Check.
type verdict struct {
	refusal int
	err     error
}

func newClientVerifier(c clientConfig) (*clientVerifier, error) {
	mode, ok := verifyModes[c.VerifyClient]
	if !ok {
		return nil, schema.Violate("config.verify_client", "expected on, optional, optional_no_ca or off")
	}
	trust, err := serverblock.ParseClientAuth(mode, c.ClientDepth, c.ClientCAs, c.ClientCRL)
	if err != nil {
		return nil, schema.Violate("config.client_cas", err.Error())
	}
	subject, err := schema.CompileRegex(c.ClientSubject)
	if err != nil {
		return nil, schema.Violate("config.client_subject", err.Error())
	}
	return &clientVerifier{trust, subject, auth.NewResults[verdict](maxVerdicts, 0)}, nil
}

func (c *clientVerifier) verify(chain []*x509.Certificate) (verdict, error) {
	parts := make([]string, 0, 4)
	for _, certificate := range chain {
		parts = append(parts, string(certificate.Raw))
	}
	return c.verdicts.Find(c.verdicts.Key(parts...), func() (verdict, time.Time, error) {
		var v verdict
		v.refusal, v.err = c.trust.Check(chain)
		return v, time.Now().Add(verdictLifetime), nil
	})
}

// checkClient verifies the certificate for each request, whichever host the handshake was for.
func (p *plugin) checkClient(x *pdk.Exchange) error {
	if p.VerifyClient != "" {
		auth.StripHeaders(x, certificateHeaders...)
	}
	if p.clients == nil {
		return nil
	}

	q := &x.Request
	if q.SNI != "" && !strings.EqualFold(q.SNI, strings.TrimSuffix(pdk.HostName(q.Host), ".")) {
		return x.WithReason("the TLS server name differs from the host").Fail(http.StatusMisdirectedRequest, "Misdirected request")
	}

	v, err := p.clients.verify(q.ClientChain)
	switch {
	case err != nil:
		return err
	case v.refusal != 0 && p.ClientErrorPage != "":
		err = x.WithReason(v.err.Error()).ExitStatus(http.StatusFound)
		x.Response.Header.Set("Location", p.ClientErrorPage)
		return err
	case v.refusal != 0:
		return x.WithReason(v.err.Error()).Fail(http.StatusBadRequest, pdk.StatusMessage(v.refusal))
	}

	subject, _ := subjectDN(x)
	if v.err == nil && len(q.ClientChain) > 0 {
		x.LabelCaller(cmp.Or(q.ClientChain[0].Subject.CommonName, subject))
	}
	if match, err := p.clients.subject.Search(subject); err != nil || match == nil {
		return x.WithReason("the certificate's subject does not match").Fail(http.StatusForbidden, "client certificate unauthorized")
	}

	q.ClientVerified = v.err == nil
	q.Header.Set(headerVerify, record.ClientVerify(q))
	if len(q.ClientChain) == 0 {
		return nil
	}

	x.DistinguishCaller(headerCertificate, string(q.ClientChain[0].Raw))
	issuer, _ := issuerDN(x)
	q.Header.Set(headerSubject, subject)
	q.Header.Set(headerIssuer, issuer)
	if p.PassCertificate {
		certificate, _ := escapedCertificate(x)
		q.Header.Set(headerCertificate, certificate)
	}
	return nil
}
