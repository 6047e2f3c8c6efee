package entity

import (
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// TargetMark is a typed target_marks entity: an operator's manual override of a target's health.
type TargetMark struct {
	ID     string `json:"id"`
	Target *Ref   `json:"target"`
	// Address is ip:port when the mark is for one address of the target only.
	Address string `json:"address"`
	Healthy bool   `json:"healthy"`
	// At is the time of the mark, in Unix milliseconds. It increases with each mark of a target, so
	// that a node applies each mark once.
	At        int64   `json:"at"`
	CreatedAt float64 `json:"created_at"`
	UpdatedAt float64 `json:"updated_at"`
}

// TargetMarks is the kind "target_marks". The Admin API writes it at
// /upstreams/{upstream}/targets/{target}/healthy and unhealthy.
var TargetMarks = &Def{
	New: func() any { return new(TargetMark) },
	Schema: schema.Describe(nil, &schema.Schema{
		Name:          "target_marks",
		PrimaryKey:    []string{"id"},
		Workspaceable: true,
		NoAdmin:       true,
		NotExported:   true,
		Runtime:       true,
		Fields: []schema.Field{
			schema.ID(),
			schema.TimestampMillis().Named("created_at"),
			schema.TimestampMillis().Named("updated_at"),
			schema.ForeignTo("targets", "cascade").Named("target").AsRequired().Described("The target that was marked."),
			{
				Name:        "address",
				Type:        schema.String,
				Visibility:  schema.Public,
				Description: "Marked address, as ip:port. Unset marks all addresses of the target.",
			},
			{Name: "healthy", Type: schema.Boolean, Required: true, Description: "Whether the target was marked as healthy."},
			{Name: "at", Type: schema.Integer, Required: true, Description: "Time of the mark, in Unix milliseconds."},
		},
	}),
	Traits: trait.Entity{Additive: true},
}
