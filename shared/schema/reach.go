package schema

// Reach is the set of resources outside its workspace that a field gives access to.
type Reach uint8

// Resources that a field can reach.
const (
	// ReachFiles is the node's file system, including Unix sockets.
	ReachFiles Reach = 1 << iota
	// ReachEnvironment is the node's environment, including its cloud credentials.
	ReachEnvironment
	// ReachAllTraffic is the traffic of other workspaces.
	ReachAllTraffic
)

// Reaching returns the field as one that gives access to resources outside its workspace.
func (f Field) Reaching(r Reach) Field { f.Reach |= r; return f }
