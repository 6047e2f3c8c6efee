package admin

import (
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const pathAlertTest = "/clustering/alerts/test"

// alertTestSchema has no fields, so that a caller who sends a URL or a text learns that it is not used.
var alertTestSchema = &schema.Schema{Name: "alert_test"}

// AlertTestResult is the response of POST /clustering/alerts/test.
type AlertTestResult struct {
	// ReceiverStatus is the 2xx status with which the receiver accepted the message.
	ReceiverStatus int `json:"receiver_status"`
}

// testAlerts posts a test message to alert_webhook_url.
func (a *API) testAlerts(c *rest.Call) (rest.Response, error) {
	in, err := c.DecodeBody(alertTestSchema, nil)
	if err != nil {
		return rest.Response{}, err
	}
	if _, err := alertTestSchema.Process(in, schema.Insert, nil); err != nil {
		return rest.Response{}, err
	}
	if a.o.Alerts == nil {
		return rest.Response{}, rest.NewError(http.StatusBadRequest, "alert_webhook_url is not set on this control plane: set it and restart")
	}

	status, err := a.o.Alerts.SendTest(c.Ctx)
	if err != nil {
		return rest.Response{}, rest.NewError(http.StatusBadGateway, err.Error())
	}
	return rest.OK(AlertTestResult{ReceiverStatus: status})
}
