package basicauth

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// WithKongHashes returns a copy of Plugin that stores passwords as Kong's salted SHA-1 hashes and does
// not upgrade them, for Lua plugins that compare these hashes themselves.
func WithKongHashes() *pdk.Plugin {
	p := *Plugin
	def := *Credentials
	s := Credentials.Schema
	def.Schema = &schema.Schema{
		Name:            s.Name,
		PrimaryKey:      s.PrimaryKey,
		EndpointKey:     s.EndpointKey,
		CacheKey:        s.CacheKey,
		Workspaceable:   s.Workspaceable,
		AdminName:       s.AdminName,
		AdminNestedName: s.AdminNestedName,
		Fields:          s.Fields,
		Rules:           s.Rules,
		Normalize:       s.Normalize,
		TransformOn:     s.TransformOn,
		TransformFor:    kongHashPasswordField,
		Outdated:        s.Outdated, // keeps the credentials indexed, so that they are upgraded if Plugin is used again
	}
	p.Entities = []*entity.Def{&def}
	return &p
}

// kongHashPasswordField is like hashPasswordField, but always produces Kong's hash. Writing a password
// again therefore replaces its Argon2id hash.
func kongHashPasswordField(o schema.Object, op schema.Op, stored schema.Object) error {
	if err := checkLookalike(o, op, stored); err != nil {
		return err
	}
	if o["password"] == stored["password"] {
		return hashPasswordField(o, op, stored)
	}
	if op != schema.DeclareStored {
		op = schema.Declare
	}
	return hashPasswordField(o, op, nil)
}

// needsConsumerID reports whether a password is one of Kong's hashes, or an upgrade of one.
func needsConsumerID(password string, stored bool) bool {
	if stored {
		return !strings.HasPrefix(password, "$argon2")
	}
	return strings.HasPrefix(password, KongMark) || strings.Contains(password, "+argon2id$")
}
