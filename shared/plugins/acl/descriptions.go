package acl

import "github.com/sluice-gateway/sluice/shared/schema"

var aclsDescriptions = schema.Descriptions{
	"consumer": "Consumer that belongs to the group.",
	"group":    "Name of the ACL group.",
}
