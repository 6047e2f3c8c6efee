// Package staging names the entities that a staged configuration has on top of a rollout's changes.
// They let a data plane rebuild the stable configuration of the same revision. Plans ignore them.
package staging

// A configuration is staged if it has this entity. Its body is a Marker.
const (
	MarkerKind = "rollout"
	MarkerID   = "staged"
)

// StableKind holds the stable body of each entity that the rollout changes, under the id "kind/id".
const StableKind = "rollout_stable"

// Absent is the body in StableKind of an entity that the stable configuration does not have.
const Absent = "{}"

// Marker identifies a rollout and the configuration that it is applied to.
type Marker struct {
	ID string `json:"id"`
	// StableRoot is the root of the stable configuration, in hex.
	StableRoot string `json:"stable_root"`
}
