package openidconnect

import "github.com/sluice-gateway/sluice/shared/schema"

var oicRecordsDescriptions = schema.Descriptions{
	"name":   "Lookup key of the record.",
	"secret": "Secret shared by the data planes, if the record has one.",
}
