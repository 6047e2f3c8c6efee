package ratelimitingadvanced

import "github.com/sluice-gateway/sluice/shared/schema"

var consumerGroupPluginsDescriptions = schema.Descriptions{
	"consumer_group": "Consumer group that the override applies to.",
	"name":           "Name of the plugin to override.",
	"config":         "Limits that replace the plugin's own for this group.",
}
