package reject

import (
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Mistake is a value that the schema accepts, but that cannot have been meant, and leaves something open. An example is
// the denial of one group named "banned,other".
type Mistake struct {
	// Field is the path of a top-level field, or of a member of one, such as config.deny.
	Field string
	// Message says what is wrong and what to write. It has no secret.
	Message string
	// IsOmission means that the field lacks a value, so a change of another field can make the mistake too.
	IsOmission bool
	// OtherPlugin is the ID of a plugin whose deletion would end the mistake, or "".
	OtherPlugin string
}

// Violation returns the error that refuses the write.
func (m *Mistake) Violation() error { return schema.Violate(m.Field, m.Message) }

// Clashes finds the mistakes that the entities of one write make only together with others. An example is a route's
// ip-restriction that lifts the global allow list. It is not safe for concurrent use.
type Clashes interface {
	// Note must get every entity of the write. stored is the version that out replaces, or nil. The result is nil if the
	// entity can have no such mistake, and must otherwise be called once all entities are noted.
	Note(kind string, out, stored schema.Object) Verdict
}

// Verdict returns the mistake that a write adds to an entity, or nil.
type Verdict func() (*Mistake, error)

// Find calls the verdict, which may be nil.
func (v Verdict) Find() (*Mistake, error) {
	if v == nil {
		return nil, nil
	}
	return v()
}

// Retained reads the stored entities that a write keeps. It may also return the earlier versions of those that it writes.
type Retained interface {
	// Entity returns nil if there is none.
	Entity(kind, id string) (schema.Object, error)
	// Referrers returns the entities of a kind whose foreign field has an ID.
	Referrers(kind, field, id string) ([]schema.Object, error)
	// Config returns the plugin of a name that has exactly this scope, or nil.
	Config(name string, scope entity.PluginScope) (schema.Object, error)
}
