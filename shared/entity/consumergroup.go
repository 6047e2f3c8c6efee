package entity

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ConsumerGroup is a typed consumer_groups entity.
type ConsumerGroup struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Tags      []string `json:"tags"`
	CreatedAt int64    `json:"created_at"`
	UpdatedAt int64    `json:"updated_at"`
}

// ConsumerGroups is the kind "consumer_groups": sets of consumers that share plugin configs. It follows
// the documentation of Kong Enterprise.
var ConsumerGroups = &Def{
	New: func() any { return new(ConsumerGroup) },
	Schema: schema.Describe(consumerGroupsDescriptions, &schema.Schema{
		Name:          "consumer_groups",
		PrimaryKey:    []string{"id"},
		EndpointKey:   "name",
		Workspaceable: true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.UpdatedAt(),
			{
				Name:       "name",
				Type:       schema.String,
				Visibility: schema.Public,
				Required:   true,
				Unique:     true,
				Check:      checkGroupName,
				CheckName:  "group_name",
			},
			schema.Tags(),
		},
	}),
	Traits: trait.Entity{Additive: true},
}

// checkGroupName rejects ASCII control characters.
func checkGroupName(v any) error {
	name, _ := v.(string)
	if strings.ContainsFunc(name, func(c rune) bool { return c < ' ' || c == 0x7f }) {
		return fmt.Errorf("invalid value %q: control characters are not accepted", name)
	}
	return nil
}

// NameInHeader returns the name for X-Consumer-Groups. It is percent-encoded if it has a comma, or a space at
// either end, because an upstream would read that as the name of another group.
func (g *ConsumerGroup) NameInHeader() string {
	if strings.Contains(g.Name, ",") || strings.Trim(g.Name, " ") != g.Name {
		return url.PathEscape(g.Name)
	}
	return g.Name
}

// GroupMember is a typed consumer_group_consumers entity: a consumer in a group.
type GroupMember struct {
	ID            string `json:"id"`
	Consumer      *Ref   `json:"consumer"`
	ConsumerGroup *Ref   `json:"consumer_group"`
	CreatedAt     int64  `json:"created_at"`
	UpdatedAt     int64  `json:"updated_at"`
}

// GroupMembers is the kind "consumer_group_consumers". The Admin API shows its entities
// as consumers of a group and groups of a consumer.
var GroupMembers = &Def{
	New: func() any { return new(GroupMember) },
	Schema: schema.Describe(consumerGroupConsumersDescriptions, &schema.Schema{
		Name:          "consumer_group_consumers",
		PrimaryKey:    []string{"id"},
		CacheKey:      []string{"consumer", "consumer_group"},
		NoAdmin:       true,
		Workspaceable: true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.UpdatedAt(),
			schema.ForeignTo("consumers", "cascade").Named("consumer").AsRequired(),
			schema.ForeignTo("consumer_groups", "cascade").Named("consumer_group").AsRequired(),
			schema.Tags().AsExtra(),
		},
	}),
	Traits: trait.Entity{FollowsParent: true},
}
