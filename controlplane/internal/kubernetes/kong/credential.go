package kong

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// credentialType describes a value of the label konghq.com/credential.
type credentialType struct {
	kind string
	// required and optional list the Secret's keys. The first required one identifies the credential.
	required, optional []string
}

var credentialTypes = map[string]credentialType{
	"key-auth":   {"keyauth_credentials", []string{"key"}, nil},
	"basic-auth": {"basicauth_credentials", []string{"username", "password"}, nil},
	"hmac-auth":  {"hmacauth_credentials", []string{"username", "secret"}, nil},
	"jwt":        {"jwt_secrets", []string{"key"}, []string{"algorithm", "secret", "rsa_public_key"}},
	"oauth2":     {"oauth2_credentials", []string{"client_id", "name"}, []string{"client_secret", "client_type", "hash_secret", "redirect_uris"}},
	"acl":        {"acls", []string{"group"}, nil},
	"mtls-auth":  {"mtls_auth_credentials", []string{"subject_name"}, []string{"ca_certificate"}},
}

// credentialKey identifies a Secret in the credentials of a consumer.
type credentialKey struct {
	consumer           graph.Name
	consumerID, secret string
}

// claim is one credential's use of a unique value. The oldest claim wins.
type claim struct {
	created int64
	key     credentialKey
}

func (c claim) compare(other claim) int {
	return cmp.Or(cmp.Compare(c.created, other.created), c.key.consumer.Compare(other.key.consumer), cmp.Compare(c.key.secret, other.key.secret))
}

var claims graph.Fact[uniqueValue, claim]

// credential translates one credential in a unit of its own, so that a rejected credential cannot
// delay the revocation of another.
var credential = graph.NewFunc("credential",
	func(k credentialKey) graph.Ref { return graph.Ref{Kind: kinds.KongConsumer.Kind, Name: k.consumer} },
	addCredential)

func addCredential(v *graph.View, k credentialKey) error {
	secret := kinds.Secret.Get(v, k.consumer.Namespace, k.secret)
	consumer := kinds.KongConsumer.Get(v, k.consumer.Namespace, k.consumer.Name)
	if secret == nil || consumer == nil {
		return errors.New("the Secret does not exist")
	}

	WarnUnread(v, kinds.Secret.Ref(secret), secret.Annotations)
	t, ok := credentialTypes[secret.Labels[Prefix+"credential"]]
	if !ok {
		return fmt.Errorf("the label %scredential must be one of %s", Prefix, strings.Join(slices.Sorted(maps.Keys(credentialTypes)), ", "))
	}
	e, err := credentialEntity(v, t, secret)
	if err != nil {
		return err
	}
	e.Fields["consumer"] = graph.Reference(k.consumerID)
	if err := v.Validate(e); err != nil {
		return err
	}

	identity := uniqueValue{t.kind, string(secret.Data[t.required[0]])}
	switch t.kind {
	case "acls": // unique per consumer
		identity.field += k.consumerID
	case "mtls_auth_credentials": // unique per CA
		identity.field += schema.GetString(e.Fields, "ca_certificate.id")
	}
	mine := claim{max(secret.CreationTimestamp.Unix(), consumer.CreationTimestamp.Unix()), k}
	claims.Publish(v, identity, mine)
	for other := range claims.Values(v, identity) {
		if other.key != k && other.compare(mine) < 0 {
			return fmt.Errorf("an older credential has the same %s", t.required[0])
		}
	}
	if v.Rejection() != nil { // its text can quote the value
		return fmt.Errorf("the catalog refused it; another credential may have the same %s", t.required[0])
	}
	v.Add("", e)
	return nil
}

func credentialEntity(v *graph.View, t credentialType, secret *corev1.Secret) (e graph.Entity, err error) {
	e = graph.Entity{Kind: t.kind, Fields: schema.Object{}, Tenant: true}
	for _, key := range t.required {
		if len(secret.Data[key]) == 0 {
			return e, fmt.Errorf("the Secret has no key %q", key)
		}
	}

	if t.kind == "jwt_secrets" && len(secret.Data["secret"])+len(secret.Data["rsa_public_key"]) == 0 {
		return e, errors.New(`the Secret needs the key "secret" or "rsa_public_key"`)
	}

	for _, key := range slices.Sorted(maps.Keys(secret.Data)) {
		// kongCredType preceded the label, and the controller chooses all IDs.
		if key == "kongCredType" || key == "id" {
			continue
		}
		if !slices.Contains(t.required, key) && !slices.Contains(t.optional, key) {
			return e, fmt.Errorf("the Secret's key %q is not supported", key)
		}
		if e.Fields[key], err = credentialField(v, secret, key); err != nil {
			return e, fmt.Errorf("the Secret's key %q: %w", key, err)
		}

		if _, text := e.Fields[key].(string); text {
			e.Sensitive = append(e.Sensitive, key)
		}
	}

	setTags(secret.Annotations, e.Fields)
	return e, nil
}

func credentialField(v *graph.View, secret *corev1.Secret, key string) (any, error) {
	text := string(secret.Data[key])
	switch key {
	case "redirect_uris":
		return Array(Split(text)), nil
	case "hash_secret":
		hash, err := strconv.ParseBool(text)
		if err != nil {
			return nil, errors.New("expected true or false")
		}
		return hash, nil
	case "ca_certificate":
		ids, err := labeledCA(v, kinds.Secret.Ref(secret), strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		if len(ids) > 1 {
			return nil, errors.New("expected one CA, not a bundle")
		}
		return graph.Reference(ids[0]), nil
	}

	return text, nil
}
