package record

import (
	"encoding/json"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Entities returns the exchange's entities as a log entry shows them. A missing one is nil.
func Entities(x *pdk.Exchange) (route, service, consumer json.RawMessage) {
	if x.Route != nil {
		route = appendRoute(nil, x.Route)
	}
	if x.Service != nil {
		service = appendService(nil, x.Service)
	}
	if x.Consumer != nil {
		consumer = appendConsumer(nil, x.Consumer)
	}
	return route, service, consumer
}
