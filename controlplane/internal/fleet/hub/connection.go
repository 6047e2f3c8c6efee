package hub

// NodeID returns the id that the node is listed under.
func (s *Session) NodeID() string { return s.nodeID }

// Process identifies the node's current process by node ID and boot ID. Rate-limit leases are keyed by
// it, so quota leased by an earlier process stays consumed.
func (s *Session) Process() string { return s.process }

// Connection returns a number that orders a node's sessions across control planes; see nodelist.Row.Connection.
func (s *Session) Connection() int64 { return s.connection }
