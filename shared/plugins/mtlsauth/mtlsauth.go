// Package mtlsauth implements the mtls-auth plugin, which authenticates consumers by TLS client
// certificate. It verifies the chain, checks revocation by OCSP and CRL, and maps subject names to
// consumers. The listener only requests the certificate.
package mtlsauth

import (
	"cmp"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/logincache"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// Plugin is the mtls-auth plugin.
var Plugin = &pdk.Plugin{
	Name:     "mtls-auth",
	Priority: 1600,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Entities: []*entity.Def{Credentials},
	Traits: trait.Plugin{
		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Blind,
		Anonymous:    "config.anonymous",
		NamesGroups:  trait.ConfigSets("skip_consumer_lookup"),
	},
}

const (
	headerDN  = "X-Client-Cert-Dn"
	headerSAN = "X-Client-Cert-San"
)

type config struct {
	revocationConfig
	CAs             []string `json:"ca_certificates"`
	PartialChain    bool     `json:"allow_partial_chain"`
	SendCADN        bool     `json:"send_ca_dn"`
	ConsumerBy      []string `json:"consumer_by"`
	DefaultConsumer string   `json:"default_consumer"`
	Anonymous       string   `json:"anonymous"`
	SkipConsumer    bool     `json:"skip_consumer_lookup"`
	GroupBy         string   `json:"authenticated_group_by"`
	CacheTTL        float64  `json:"cache_ttl"`
}

type plugin struct {
	config
	log        hclog.Logger
	verified   *logincache.Cache[*identity]
	revocation *revocationChecker // nil if revocation_check_mode is SKIP
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, log: env.Logger(), verified: logincache.New(logincache.SharedTable[*identity](env, "certificates"))}
	if c.Mode != modeSkip {
		p.revocation = newRevocationChecker(env, c.revocationConfig, c.CAs)
	}
	request := &pdk.CertificateRequest{}
	if c.SendCADN {
		request.CAs = c.CAs
	}
	return pdk.Phases{Access: p.access, ClientCertificate: request}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	auth.StripHeaders(x, headerDN, headerSAN)
	return auth.Access(x, p.Anonymous, p.authenticate)
}

func (p *plugin) authenticate(x *pdk.Exchange) (auth.Failure, error) {
	if len(x.Request.ClientChain) == 0 {
		return auth.Failure{Status: 401, Message: "No required TLS certificate was sent", Reason: p.describeMissing(x)}, nil
	}

	id, err := p.identifyClient(x)
	if err != nil {
		return auth.Failure{}, err
	}
	if id.refusal != "" {
		return auth.Failure{Status: 401, Message: "TLS certificate failed verification", Reason: id.refusal}, nil
	}

	if p.SkipConsumer {
		x.LabelCaller(id.label())
		x.Request.Header.Set(headerDN, id.dn)
		if id.sanHeader != "" {
			x.Request.Header.Set(headerSAN, id.sanHeader)
		}
		x.Groups = []string{id.commonName}
		if p.GroupBy == "DN" {
			x.Groups[0] = id.dn
		}

		if x.Credential == (pdk.Credential{}) {
			auth.Succeed(x, nil, pdk.Credential{ID: cmp.Or(id.dn, id.sanHeader), Authority: id.ca})
		}
		x.DistinguishCaller("ca", id.ca)
		x.DistinguishCaller(headerDN, id.dn)
		x.DistinguishCaller(headerSAN, id.sanHeader)
		return auth.Failure{}, nil
	}

	consumer, credential := p.findConsumer(x, id)
	if consumer == nil {
		why := reason.Format(&x.Text,
			"no consumer matches the client certificate: its names are %v, which no credential for its CA has as subject_name, and no consumer in %v",
			id.names, p.ConsumerBy)
		return auth.Failure{Status: 401, Message: "Unauthorized", Reason: why}, nil
	}

	credential.ConsumerID = consumer.ID
	auth.Succeed(x, consumer, credential)
	return auth.Failure{}, nil
}

// describeMissing returns the reason for a request without a certificate. The server name decides whether the
// listener requests one.
func (p *plugin) describeMissing(x *pdk.Exchange) string {
	switch q := &x.Request; {
	case q.Scheme == "http" || q.Scheme == "grpc":
		return "the client sent no certificate: the connection to this node has no TLS"
	case p.Anonymous != "" && !x.KeepsNotes(): // most such requests succeed
		return "the client sent no certificate"
	case q.SNI == "":
		return "the client sent no certificate, and no server name, in the TLS handshake"
	}
	return reason.Format(&x.Text, "the client sent no certificate in the TLS handshake for the server name %v", x.Request.SNI)
}

// findConsumer maps a certificate's identity to a consumer. It tries, in order: credentials restricted
// to an issuing CA, credentials for any CA, consumer_by and default_consumer. The result is not cached,
// so deleting a credential takes effect immediately.
func (p *plugin) findConsumer(x *pdk.Exchange, id *identity) (*entity.Consumer, pdk.Credential) {
	for _, key := range id.lookupKeys {
		if c, _ := x.View.ByKey(Credentials, "lookup_key", key).(*Credential); c != nil {
			return auth.Consumer(x, entity.RefID(c.Consumer)), pdk.Credential{ID: c.ID, Key: c.SubjectName, Entity: c}
		}
	}
	for _, name := range id.names {
		if consumer := auth.ConsumerBy(x, name, p.ConsumerBy...); consumer != nil {
			return consumer, pdk.Credential{ID: name, Authority: id.ca, Key: name}
		}
	}
	x.LabelCaller(id.label()) // the default consumer stands for many clients
	return auth.ConsumerBy(x, p.DefaultConsumer, "id", "username"), pdk.Credential{ID: cmp.Or(id.dn, id.sanHeader), Authority: id.ca}
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

// earlier returns the earlier of a and b, ignoring a zero b.
func earlier(a, b time.Time) time.Time {
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
