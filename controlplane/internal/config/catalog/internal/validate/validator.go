// Package validate checks one entity by itself, and converts it to its stored form: the schema must accept it, and
// a data plane must be able to load it. Slow validations run outside the transaction, which is then retried.
package validate

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Options configures a Validator. The fields are those of catalog.Options.
type Options struct {
	Kinds            *entity.Kinds
	Plugins          *pluginset.Set
	Dialect          *dialect.Dialect
	Check            func(plugins *pluginset.Set, plugin schema.Object) error
	Mistakes         func(plugins *pluginset.Set, def *entity.Def, o schema.Object, proof string) []reject.Mistake
	Clashes          func(*pluginset.Set, reject.Retained) reject.Clashes
	RequireTLSVerify bool
	HashAPIKeys      bool
}

// Validator validates entities. It is safe for concurrent use.
type Validator struct {
	o Options
	// slots is a semaphore that limits concurrent expensive validations across all writes.
	slots chan struct{}
	// previewSlots is the same for previews.
	previewSlots chan struct{}
	// deferred caches the expensive validations of one write. It is nil outside Retry.
	deferred *deferredValidator
}

// New returns a validator that runs expensive validations at once; see Retry.
func New(o Options) *Validator {
	// One slot more than there are CPUs, so that a large document cannot starve other writes.
	slots := runtime.GOMAXPROCS(0) + 1
	return &Validator{o: o, slots: make(chan struct{}, slots), previewSlots: make(chan struct{}, slots)}
}

// ForPreview returns a validator that uses a separate semaphore, so that writes never wait for a preview's expensive validations.
func (v *Validator) ForPreview() *Validator {
	preview := *v
	preview.slots = v.previewSlots
	return &preview
}

// With returns a validator for other definitions of plugins.
func (v *Validator) With(kinds *entity.Kinds, plugins *pluginset.Set) *Validator {
	other := *v
	other.o.Kinds = kinds
	other.o.Plugins = plugins
	return &other
}

// WithoutDialect returns a validator with the defaults of Kong 3.9.
func (v *Validator) WithoutDialect() *Validator {
	plain := *v
	plain.o.Dialect = nil
	return &plain
}

// Entity validates an entity, converts it to its stored form and checks that a data plane could load
// it.
func (v *Validator) Entity(k *model.Kind, in schema.Object, op schema.Op, stored schema.Object) (schema.Object, error) {
	validate := func() (schema.Object, error) {
		o, err := v.o.Dialect.Input(k.Schema, op).Process(in, op, stored)
		if err != nil {
			return nil, err
		}
		return o, v.checkLoadable(k, o)
	}
	if v.deferred == nil || !isExpensive(k, in, op, stored) {
		return validate()
	}
	return v.deferred.cachedResultOrQueue(validate, v.definitionsKey(), k.Name, int64(op), in, stored)
}

// Stored checks that the schema and the data planes still accept an entity.
func (v *Validator) Stored(k *model.Kind, o schema.Object) error {
	in := schema.Clone(o)
	delete(in, schema.WorkspaceID)
	delete(in, schema.ExpiresAt)
	compute := func() (schema.Object, error) {
		if _, err := k.Schema.Process(in, schema.DeclareStored, nil); err != nil {
			return nil, err
		}
		return nil, v.checkLoadable(k, o)
	}
	if v.deferred == nil || !isExpensive(k, in, schema.DeclareStored, nil) {
		_, err := compute()
		return err
	}
	_, err := v.deferred.cachedResultOrQueue(compute, v.definitionsKey(), k.Name, o)
	return err
}

// definitionsKey identifies the defined plugins, which may change between two attempts at a write.
func (v *Validator) definitionsKey() string {
	return fmt.Sprintf("%x", v.o.Plugins.Defined().Digest())
}

// Standalone validates a new entity without resolving its references.
func (v *Validator) Standalone(k *model.Kind, in schema.Object) error {
	in, _, err := v.ExpandInput(k, in, schema.Upsert, nil, v.placeholderPartials(in))
	if err != nil {
		return err
	}

	o, err := v.o.Dialect.Input(k.Schema, schema.Insert).Process(in, schema.Insert, nil)
	if err == nil && k.Schema.TTL && in["ttl"] != nil {
		return schema.Violate("ttl", "unknown field") // ttl is a write option, not a field
	}
	if err != nil {
		return v.o.Kinds.Explain(k.Def, in, err)
	}
	if err := Unmasked(k, in, o, nil); err != nil {
		return err
	}
	if err := RouteSize(k, o, nil); err != nil {
		return err
	}

	if err := NotExpired(k, o, nil); err != nil {
		return err
	}
	if err := v.Mistakes(k, in, o, nil); err != nil {
		return err
	}
	return v.checkLoadable(k, o)
}

// SettleKey converts the API key in out to its stored form, plain or hashed. out is the result of validating in.
func (v *Validator) SettleKey(k *model.Kind, op schema.Op, in, out, stored schema.Object) error {
	if !k.HoldsAPIKeys() {
		return nil
	}
	return k.Declared.Traits.APIKey.Settle(op, in, out, stored, v.o.HashAPIKeys)
}

// checkLoadable rejects a valid entity that a data plane could not load. It may run outside the transaction.
func (v *Validator) checkLoadable(k *model.Kind, o schema.Object) error {
	switch k.Name {
	case model.Plugins:
		return v.checkPluginBuilds(o)
	case model.Services:
		return v.checkServiceTLS(o)
	}
	return nil
}

// checkServiceTLS rejects a service that turns off the TLS verification that the settings require.
func (v *Validator) checkServiceTLS(o schema.Object) error {
	if v.o.RequireTLSVerify && o["tls_verify"] == false {
		return schema.Violate("tls_verify", "cannot be false while the setting tls_certificate_verify is on")
	}
	return nil
}

// checkPluginBuilds rejects a plugin config that a data plane could not build.
func (v *Validator) checkPluginBuilds(o schema.Object) error {
	if v.o.Check == nil {
		return nil
	}
	if err := v.o.Check(v.o.Plugins, o); err != nil {
		if violation, ok := errors.AsType[*schema.Violation](err); ok {
			return violation.Bounded()
		}
		return schema.Violate("config", schema.Shorten(err.Error()))
	}
	return nil
}

// maxTTL is the largest allowed time to live, in seconds.
const maxTTL = 100_000_000

// TTL rejects an invalid time to live. It runs before schema validation because ttl is a write
// option, not a field.
func TTL(k *model.Kind, in schema.Object) error {
	ttl := in["ttl"]
	if !k.Schema.TTL || ttl == nil {
		return nil
	}

	switch n := ttl.(type) {
	case int:
		if n >= 0 && n <= maxTTL {
			return nil
		}
	case int64:
		if n >= 0 && n <= maxTTL {
			return nil
		}
	}

	reason := fmt.Sprintf("must be an integer between 0 and %d", maxTTL)
	return &reject.Error{
		Code:    reject.CodeInvalidOptions,
		Name:    "invalid options",
		Message: "invalid option (ttl: " + reason + ")",
		Fields:  schema.Object{"ttl": reason},
	}
}
