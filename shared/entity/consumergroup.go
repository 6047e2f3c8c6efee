package entity

import (
	"fmt"
	"strings"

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
				Name: "name", Type: schema.String, Visibility: schema.Public, Required: true, Unique: true,
				Check: checkGroupName, CheckName: "group_name",
			},
			schema.Tags(),
		},
	}),
}

// checkGroupName accepts names with spaces between their words. A space at either end would get lost in
// X-Consumer-Groups.
func checkGroupName(v any) error {
	name, _ := v.(string)
	if strings.Trim(name, " ") != name || schema.Name().Check(strings.ReplaceAll(name, " ", "-")) != nil {
		return fmt.Errorf("invalid value '%s': the only accepted ascii characters are alphanumerics or ., -, _, ~ and inner spaces", name)
	}
	return nil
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
}
