// Package awslambda implements the aws-lambda plugin, which invokes an AWS Lambda function instead of
// proxying to the upstream.
package awslambda

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/protocols/awsauth"
)

// Plugin is the aws-lambda plugin.
var Plugin = &pdk.Plugin{
	Name:         "aws-lambda",
	Priority:     750,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits:       trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, Stage: trait.InStage(trait.Serve)},
}

type plugin struct {
	config
	log      hclog.Logger
	function *function
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	keys := awsauth.Keys{ID: c.Key, Secret: c.Secret, Role: c.RoleARN}
	err := keys.Check()
	if err != nil {
		return pdk.Phases{}, err
	}
	p := &plugin{config: c, log: env.Logger()}
	if p.function, err = newFunction(env, &p.config, keys); err != nil {
		return pdk.Phases{}, err
	}
	return pdk.Phases{Serve: p.serve}, nil
}

func (p *plugin) serve(x *pdk.Exchange) error {
	event, err := p.buildEvent(x)
	if err != nil || x.Exited() {
		return err
	}
	if len(event) > maxEvent {
		return refuseTooLarge(x)
	}

	var charge pdk.Reservation // memory for the event, and later for the response body
	if err := charge.Update(x, int64(cap(event))); err != nil {
		return err
	}
	x.ReleaseTemporary()

	start := time.Now()
	resp, err := p.function.invoke(x, event)
	x.Waited = max(time.Since(start), 1)
	if resp != nil && resp.Status == http.StatusRequestEntityTooLarge {
		return refuseTooLarge(x)
	}
	if err != nil && resp != nil && p.PreserveAPIError {
		p.log.Error("Lambda API error", "request_id", strings.Clone(x.ID), "error", awsauth.SanitizeError(err))
		return x.Fail(resp.Status, "")
	}
	if err != nil {
		return awsauth.SanitizeError(err)
	}

	// Reserve memory for up to four copies of the body: it may be unquoted twice and then decoded from
	// base64.
	x.ReleaseAfterPhase(int64(cap(resp.Body)))
	if err := x.ReserveTemporary(4 * int64(len(resp.Body))); err != nil {
		return err
	}
	defer func() { _ = charge.Update(x, int64(cap(x.Response.Buffered))) }() // the data plane handles a failed reservation

	resp.Header.Del("X-Amz-Log-Result")
	if resp.Header.Get("X-Amz-Function-Error") != "" {
		if p.UnhandledStatus == 0 || p.IsProxyIntegration {
			return failAfterCrash(x, resp)
		}
		resp.Status = p.UnhandledStatus
	}

	if p.IsProxyIntegration {
		if err := applyProxyResponse(resp); err != nil {
			p.log.Error("the function's response is not in the format that is_proxy_integration requires", "request_id", strings.Clone(x.ID), "error", err)
			return x.ExitJSON(502, badGatewayBody{"Bad Gateway", "could not JSON decode Lambda function response: " + err.Error()})
		}
		return resp.Exit(x)
	}

	if isJSON(resp.Header.Get("Content-Type")) {
		resp.Body = unwrapJSON(resp.Body)
	}
	return resp.Exit(x)
}

func refuseTooLarge(x *pdk.Exchange) error {
	const why = "the event is larger than Lambda takes, which is 6 MiB, or 1 MiB with invocation_type Event; upload large bodies to S3 instead"
	return x.WithReason(why).Fail(http.StatusRequestEntityTooLarge, "")
}

// failAfterCrash responds to a function's error. Its message and stack trace may hold anything, so they stay in the function's log.
func failAfterCrash(x *pdk.Exchange, resp *relay.Response) error {
	var crash struct {
		ErrorType string `json:"errorType"`
	}
	_ = json.Unmarshal(resp.Body, &crash) // some errors have no type

	what := "the function failed"
	if crash.ErrorType != "" {
		what = reason.Format(&x.Text, "the function failed with the error type %v", crash.ErrorType)
	}
	advice := "; see its log"
	if id := resp.Header.Get("X-Amzn-Requestid"); id != "" {
		advice = reason.Format(&x.Text, "; search its log for the request %v", id)
	}
	return x.WithReason(what+advice).Fail(http.StatusBadGateway, "")
}

type badGatewayBody struct {
	Message string `json:"message"`
	Error   string `json:"error"`
}
