package entity

import (
	"errors"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Target is a typed targets entity: a host:port of an upstream.
type Target struct {
	ID        string   `json:"id"`
	Upstream  *Ref     `json:"upstream"`
	Target    string   `json:"target"`
	Weight    int      `json:"weight"`
	Tags      []string `json:"tags"`
	CreatedAt float64  `json:"created_at"`
	UpdatedAt float64  `json:"updated_at"`
	// Failover targets receive requests only while no regular target is available, or all have been tried.
	Failover bool `json:"failover"`
}

// Targets is the kind "targets": the servers of an upstream.
var Targets = &Def{
	New: func() any { return new(Target) },
	Schema: schema.Describe(targetsDescriptions, &schema.Schema{
		Name:          "targets",
		PrimaryKey:    []string{"id"},
		EndpointKey:   "target",
		CacheKey:      []string{"upstream", "target"},
		Workspaceable: true,
		NoTopLevel:    true,
		KeepsExtras:   true,
		Fields: []schema.Field{
			schema.ID(),
			schema.TimestampMillis().Named("created_at"),
			schema.TimestampMillis().Named("updated_at"),
			schema.ForeignTo("upstreams", "cascade").Named("upstream").AsRequired(),
			{Name: "target", Type: schema.String, Visibility: schema.Public, Required: true, Check: checkTarget, CheckName: "target"},
			{Name: "weight", Type: schema.Integer, Default: 100, Between: []float64{0, 65535}},
			schema.Tags(),
			extraField(schema.Field{Name: "failover", Type: schema.Boolean, Default: false},
				"Use this target only while no regular target is available, or once a request has tried them all."),
		},
		Transform: func(o schema.Object) error {
			s, _ := o["target"].(string)
			o["target"] = CanonicalTarget(s)
			return nil
		},
	}),
	Traits: trait.Entity{Additive: true},
}

// defaultTargetPort is used for a target without a port.
const defaultTargetPort = 8000

// CanonicalTarget returns the stored form of a target: with a port, and with an IPv6 address expanded
// and in brackets. An invalid target is returned unchanged.
func CanonicalTarget(s string) string {
	h, err := schema.ParseHostPort(s)
	if err != nil {
		return s
	}
	if h.Port < 0 {
		h.Port = defaultTargetPort
	}
	return h.String()
}

func checkTarget(v any) error {
	s, _ := v.(string)
	if _, err := schema.ParseHostPort(s); err != nil {
		return errors.New("Invalid target; not a valid hostname or ip address") //nolint:staticcheck // Kong's exact message
	}
	return nil
}
