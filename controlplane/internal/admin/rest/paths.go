package rest

import "time"

// CommandTimeout limits how long nodes may take to reply to a command.
const CommandTimeout = 10 * time.Second

// Route patterns that more than one package refers to.
const (
	PathSync     = "/config/sync"
	PathBatch    = "/batch"
	PathRollouts = "/rollouts"
	PathRollout  = PathRollouts + "/{rollout}"
	PathTraffic  = "/clustering/traffic"
	PathAuth     = "/auth"
	PathWhoami   = "/whoami"

	PathUnhealthyTargets = "/clustering/unhealthy-targets"
	PathRouteCollisions  = "/clustering/route-collisions"
)
