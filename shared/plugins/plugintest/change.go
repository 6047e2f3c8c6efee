package plugintest

// Change is a setup in which a plugin changes alice's upstream request or its destination, and changes bob's
// differently or not at all. Neither user is authenticated; each sends their name in X-User.
//
// $PEER is a second upstream, and $SERVICE is the ID of the service. Setup.With is not used, and Setup.Entities
// are not templates.
type Change struct {
	Setup `yaml:",inline"`

	// Body is the request's body, if it needs one. $USER stands for the user.
	Body string
	// OnlyAlice gives the config a condition that only alice meets.
	OnlyAlice bool `yaml:"only_alice"`
	// Global makes the config a global one.
	Global bool
	// Cached is "apart" (the default), "together" if the change has no effect on the response, or "never".
	Cached string
	// Skip says why the plugin has no such setup.
	Skip string
}
