// Package staging defines the bookkeeping entities of a staged configuration, which is the stable
// configuration with a rollout's changes applied. A data plane uses them to rebuild the stable
// configuration of the same revision. They have no effect on proxying.
package staging

// MarkerKind and MarkerID identify the entity that marks a configuration as staged. Its body is a
// Marker.
const (
	MarkerKind = "rollout"
	MarkerID   = "staged"
)

// StableKind is the kind of the entities that keep the pre-rollout body of each entity that a rollout
// changes. Their IDs have the form "kind/id".
const StableKind = "rollout_stable"

// IsBookkeeping reports whether a kind is one of the above, which a data plane stores but does not serve.
func IsBookkeeping(kind string) bool { return kind == MarkerKind || kind == StableKind }

// Absent is the body of a StableKind entity if the rollout created the entity, so that it has no
// pre-rollout body.
const Absent = "{}"

// Marker identifies a rollout and the configuration that it is applied to.
type Marker struct {
	ID string `json:"id"`
	// StableRoot is the root of the stable configuration, in hex.
	StableRoot string `json:"stable_root"`
}
