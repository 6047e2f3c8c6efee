package pdk

// HealthView is a View that knows this node's health check results. A data plane's views do.
type HealthView interface {
	// UpstreamHealthy is false if name is an upstream without a healthy target.
	UpstreamHealthy(name string) bool
}
