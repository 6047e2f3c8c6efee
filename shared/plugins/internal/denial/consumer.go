package denial

import (
	"iter"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A deny list matches every name of a consumer, so that no entry is without effect. An allow list matches only the
// names that its config chooses.

// Kinds of a consumer's names. Group is the name of a consumer group.
const (
	Username = "username"
	CustomID = "custom_id"
	ID       = "consumer_id"
	Group    = "consumer_group"
)

// ConsumerNames yields the kind and the text of each name by which a deny list matches the request's consumer.
func ConsumerNames(x *pdk.Exchange) iter.Seq2[string, string] {
	return func(yield func(kind, name string) bool) {
		if c := x.Consumer; c != nil {
			for _, own := range [...][2]string{{Username, c.Username}, {CustomID, c.CustomID}, {ID, c.ID}} {
				if own[1] != "" && !yield(own[0], own[1]) {
					return
				}
			}
		}
		for _, g := range x.ConsumerGroups {
			if !yield(Group, g.Name) {
				return
			}
		}
	}
}

// ByConsumerNames declares that the space-separated fields deny by [ConsumerNames], so that they follow a rename.
func ByConsumerNames(fields string) schema.Rule {
	return schema.DeniesBy(fields, "consumers.username", "consumers.custom_id", "consumer_groups.name")
}
