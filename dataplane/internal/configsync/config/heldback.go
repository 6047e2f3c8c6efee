package config

import (
	"maps"
	"slices"
)

// Key identifies an entity.
type Key struct{ Kind, ID string }

// Outcome is what a node does instead of serving an entity that it holds back.
type Outcome string

// The outcomes, as the status API and the stream name them.
const (
	// Previous keeps the last good version of the entity active.
	Previous Outcome = "previous"
	// Omitted runs without the entity.
	Omitted Outcome = "omitted"
	// Blocking fails the requests that the entity applies to with status 503.
	Blocking Outcome = "blocking"
)

// Held is an entity whose current version the node does not serve, with the reason.
type Held struct {
	EntityError

	// Revision is the revision at which the node began to hold back this version.
	Revision uint64
	Outcome  Outcome
	// Workspace is the entity's workspace, or "" for the default one.
	Workspace string
}

const (
	// MaxHeld bounds the entities that a HeldBack lists.
	MaxHeld = 1000
	// MaxHeldShown bounds those that a node logs and shows in its status.
	MaxHeldShown = 100
)

// HeldBack describes everything that a node holds back. It is immutable.
type HeldBack struct {
	// Entities lists the most recently held-back entities, newest first. It has at most MaxHeld
	// elements.
	Entities []Held
	Total    int
	// UnlistedWorkspaces has the workspace of every entity that Entities omits, each once.
	UnlistedWorkspaces []string
	// Unready is the entity that makes the node unfit for traffic, or nil.
	Unready *Held
}

// WorkspacesOf returns the workspaces of entities, sorted and each once.
func WorkspacesOf(entities []Held) []string {
	set := map[string]bool{}
	for i := range entities {
		set[entities[i].Workspace] = true
	}
	return slices.Sorted(maps.Keys(set))
}

// Holder is an Applier that holds back single entities instead of refusing an update.
type Holder interface {
	// HeldBack returns what is held back now, and a channel that is closed when that changes.
	// It is safe for concurrent use.
	HeldBack() (*HeldBack, <-chan struct{})
}

// Suspects are entities that may have crashed the process, and must be held back.
type Suspects struct {
	// Previous holds the earlier body of each suspect entity, or nil if the entity is new.
	Previous map[Key][]byte
	Reason   string
}
