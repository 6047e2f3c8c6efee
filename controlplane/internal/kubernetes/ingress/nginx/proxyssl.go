package nginx

import (
	"cmp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// VerifiesBackend reports whether an Ingress asks to verify the certificates of its backends.
func VerifiesBackend(ing *networkingv1.Ingress) bool {
	return annotation(ing, "proxy-ssl-verify") == "on"
}

// proxySSL reads the annotations for TLS to the backend.
func (r *reader) proxySSL(o *backend.Options) {
	secret := r.proxySSLSecret(o)
	o.TLS.ServerName = r.proxySSLName()
	depth := cmp.Or(r.number("proxy-ssl-verify-depth", 0, 64, 0), 1)
	switch verify := r.text("proxy-ssl-verify"); {
	case verify == "", verify == "off", verify == "false":
	case verify != "on":
		r.refuse("proxy-ssl-verify", `expected "on" or "off"`)
	case secret.Name == "":
		r.refuse("proxy-ssl-verify", "needs the CAs of proxy-ssl-secret")
	default:
		if _, err := backend.CACertificates(r.v, kinds.Secret.Kind, secret); err != nil {
			r.refuseFor("proxy-ssl-secret", err)
		}
		o.TLS.CASecret = secret
		o.TLS.VerifyDepth = depth
		if annotation(r.ing, "proxy-ssl-name") == "" {
			o.TLS.AltName = entity.IngressNginxBackend // nginx's default is the host of proxy_pass
		}
	}
}

// proxySSLSecret returns the name of the Secret, if any. It sets the client certificate, unless the Secret
// has only CAs.
func (r *reader) proxySSLSecret(o *backend.Options) graph.Name {
	if r.text("proxy-ssl-secret") == "" {
		return graph.Name{}
	}
	name, ok := r.reference("proxy-ssl-secret", kinds.Secret.Kind)
	if !ok {
		return graph.Name{}
	}
	secret := kinds.Secret.Get(r.v, name.Namespace, name.Name)
	if secret != nil && len(secret.Data["ca.crt"]) > 0 && len(secret.Data[corev1.TLSPrivateKeyKey]) == 0 {
		return name
	}
	id, err := backend.Certificate(r.v, name)
	if err != nil {
		r.refuseFor("proxy-ssl-secret", err)
	}
	o.ClientCertificate = id
	return name
}

// proxySSLName returns the backend's server name, or "" for that of the Host header.
func (r *reader) proxySSLName() string {
	sni := r.text("proxy-ssl-server-name")
	if sni != "" && sni != "on" {
		r.ignore("proxy-ssl-server-name", "the server name is always sent")
	}

	name := strings.ToLower(r.text("proxy-ssl-name"))
	isUsed := sni == "on" || VerifiesBackend(r.ing)
	isHostHeader := (name == "$host" || name == "$http_host") && annotation(r.ing, "upstream-vhost") == ""
	if name == "" || isHostHeader || !isUsed {
		return ""
	}

	const expected = "expected a DNS name, or $host without upstream-vhost"
	fields := schema.Object{"protocol": "https", "host": "validation", "tls_server_name": name}
	switch {
	case r.v.Validate(graph.Entity{Kind: "services", Fields: fields}) == nil:
		return name
	case VerifiesBackend(r.ing):
		r.refuse("proxy-ssl-name", expected)
	default:
		r.ignore("proxy-ssl-name", expected)
	}
	return ""
}
