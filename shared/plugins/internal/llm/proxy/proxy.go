// Package proxy implements the phases of ai-proxy and ai-proxy-advanced. It picks a target,
// rewrites the request for it, fails over, and translates and counts the response. The data
// plane makes the connections.
//
// Terms:
//   - A target is one configured model, with its provider and credentials. It is not a target of a Kong upstream.
//   - An attempt is one try of a request at one target. A failover starts another attempt.
//   - A tier is a list of the targets that may serve a request. Tier 0 has the preferred targets, and tier 1 the fallbacks.
//   - A lease is an attempt's use of its target, through which the balancer learns the result. To demote a target is to rank it last.
//   - The meter is the token or cost limit that an earlier plugin has attached to the request; see [llm.Meter].
//   - To translate is to convert a body between the client's API format and the provider's.
//   - An object is something that the provider stores, such as a file or a response of OpenAI's Responses API.
//   - An account is the provider account behind a target's API key. An account tag is a suffix on a response's ID that names the
//     account; see account.go.
package proxy

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm/balancer"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm/tree"
)

// Options configures a proxy.
type Options struct {
	Settings
	// Targets must not be empty.
	Targets []Target
	// Balancing is nil for a single target with the service's timeouts and retries.
	Balancing *Balancing
	// ClientSampling lets a request's temperature, top_p and top_k override the config's.
	ClientSampling bool
}

// Target is a model that requests may be sent to.
type Target struct {
	llm.Config
	Weight int `json:"weight"`

	identity *llm.Identity
	// account is the tag of the target's provider account.
	account string
}

type proxy struct {
	Options
	balancer *balancer.Balancer
	id       string
	slot     int
	log      hclog.Logger
	// credentialHeaders and credentialParameters are where a client's credentials may be.
	credentialHeaders, credentialParameters []string
	// hasCredentials is set if any target has its own, and lacksCredentials if any has none.
	hasCredentials, lacksCredentials bool
	// warnedAt is the time of the last warning about omitted members, in Unix nanoseconds.
	warnedAt atomic.Int64
	// accountsDiffer is set once an object is found in one provider account but not in another. Until then, IDs are not
	// tagged with their account: the API keys may share one, and neither older nodes nor the provider can read a tagged ID.
	accountsDiffer atomic.Bool
}

// New builds the phases of a plugin config.
func New(env pdk.Env, o Options) (pdk.Phases, error) {
	p := &proxy{Options: o, id: env.PluginID(), log: env.Logger()}
	p.LLMFormat = cmp.Or(p.LLMFormat, llm.OpenAI)
	p.MaxRequestBodySize = llm.BodyLimit(env, p.MaxRequestBodySize)
	var err error
	for i := range p.Targets {
		t := &p.Targets[i]
		if t.identity, err = llm.NewIdentity(env, &t.Config); err != nil {
			return pdk.Phases{}, err
		}
	}
	if p.balancer, err = p.newBalancer(env); err != nil {
		return pdk.Phases{}, err
	}
	p.findCredentialNames()
	p.nameAccounts()
	p.slot = env.Slot()
	return pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter, SkipsCacheHits: true, Log: p.logPhase}, nil
}

// request is a client's request, kept unchanged for every attempt.
type request struct {
	*proxy
	meter     llm.Meter
	operation llm.Operation
	affinity  affinity

	// body is the decoded request body. It is set only while an attempt is being prepared.
	// raw is the encoded body. It is kept afterwards only if a failover is possible.
	body        *tree.Value
	bodyErr     error
	raw         []byte
	contentType string
	path        string // without an account tag
	query       string
	model       string
	stream      bool
	gzip        bool
	// decorations are kept for a failover, because the exchange has them only in the access phase.
	decorations []*tree.Value
	// listsModels is set if the request is for the provider's list of models, or for modelID in it.
	listsModels bool
	modelID     string

	hashKey string
	// tiers are the eligible targets: the preferred ones, then the fallbacks.
	tiers [2][]int
	// untried holds the targets in tiers that have not been tried yet. It is refilled once all have
	// been tried.
	untried [2][]int
	retries int
	current *attempt
	// reservation covers the memory that the request holds in addition to the exchange's body.
	reservation pdk.Reservation
}

func (p *proxy) access(x *pdk.Exchange) error {
	operation := llm.Classify(x)
	if operation == llm.OpTunnel && !p.AllowWebSocket {
		return llm.RefuseWebSocket(x, p.LLMFormat)
	}

	r := &request{
		proxy:       p,
		meter:       llm.MeterOf(x),
		gzip:        acceptsGzip(x),
		query:       x.Upstream.RawQuery,
		contentType: x.Request.Header.Get("Content-Type"),
		operation:   operation,
		path:        x.Request.Path,
	}

	r.modelID, r.listsModels = p.modelsRequest(x)
	if r.listsModels {
		if models := p.configuredModels(x); len(models) > 0 {
			id := r.modelID
			x.Serve = func(x *pdk.Exchange) error { return p.serveModels(x, models, id) }
			return nil
		}
	}

	r.body, r.bodyErr = llm.ReadRequest(x, p.MaxRequestBodySize)
	r.raw = x.Request.Buffered
	r.removeTag()
	r.model, r.stream = llm.RequestedModel(p.LLMFormat, x, r.body)
	if p.Balancing != nil {
		r.enableFailover(x)
	} else if operation == llm.OpGenerate {
		allowSlowModel(x)
	}

	err := r.selectTargets(x)
	if err == nil {
		r.current, err = r.pickTarget(x)
	}
	x.ParsedBody = nil
	r.body = nil // also after a refusal: with failover, the exchange refers to r until it ends
	switch {
	case errors.Is(err, errOverBudget):
		return llm.RejectOverBudget(x, p.LLMFormat)
	case errors.Is(err, errUnhealthy):
		return llm.RefuseAs(x, p.LLMFormat, 500, err.Error())
	case errors.Is(err, llm.ErrIdentity):
		return llm.RefuseAs(x, p.LLMFormat, 500, "LLM request failed before proxying")
	case err != nil:
		return llm.RefuseRequest(x, p.LLMFormat, err)
	}

	*x.Slot(p.slot) = r
	reads := x.Upstream.Method == "GET" || x.Upstream.Method == "HEAD"
	if x.PromptsOnly && reads && !r.current.Translated() && operation != llm.OpListModels {
		return llm.RefuseStoredObject(x, p.LLMFormat) // the provider would ignore the prompt that was checked
	}

	r.current.rewriteRequest(x, nil)
	return r.releaseBodies(x)
}

// serviceReadTimeout is the default of a service's read_timeout, in milliseconds.
const serviceReadTimeout = 60_000

// allowSlowModel replaces the default read_timeout of a service, which every stored service spells out. A model may think
// for longer before it sends a byte, and the provider bills an answer that the gateway gave up on.
func allowSlowModel(x *pdk.Exchange) {
	if x.Service == nil || x.Service.ReadTimeout == serviceReadTimeout {
		x.Upstream.ReadTimeout = cmp.Or(x.Upstream.ReadTimeout, milliseconds(DefaultReadTimeout))
	}
}

// releaseBodies frees the buffers that are not needed while waiting for the model, which may take
// minutes.
func (r *request) releaseBodies(x *pdk.Exchange) error {
	a := r.current
	a.body = nil
	mayRetry := r.Balancing != nil && r.retries < r.Balancing.Retries
	if !mayRetry && !r.affinity.searches() {
		r.raw = nil
	}
	if !a.Logging.LogPayloads {
		a.logged = nil
	}
	return r.reserveRetained(x)
}

// reserveRetained resizes the reservation to what the request still holds.
func (r *request) reserveRetained(x *pdk.Exchange) error {
	a := r.current
	// the model name counts three times, because the URL has copies of it
	return r.reservation.Update(x, int64(cap(r.raw)+cap(a.logged)+a.RetainedBytes+3*len(r.model)))
}

var (
	errOverBudget = errors.New("the meter refused every target")
	errUnhealthy  = errors.New("no healthy target: the circuit breaker of every model is open")
)

// pickTarget prepares an attempt for the best untried target that accepts the request.
func (r *request) pickTarget(x *pdk.Exchange) (*attempt, error) {
	var refusal error
	for tier := range r.untried {
		for len(r.untried[tier]) > 0 {
			lease := r.balancer.Pick(r.untried[tier], r.hashKey)
			if lease == nil {
				break
			}

			r.untried[tier] = slices.DeleteFunc(slices.Clone(r.untried[tier]), func(i int) bool { return i == lease.Index })
			a, err := r.prepareAttempt(x, lease)
			if err == nil {
				return a, nil
			}

			if errors.Is(err, llm.ErrIdentity) {
				r.log.Error("cannot get credentials for the provider", "provider", r.Targets[lease.Index].Model.Provider, "error", err)
				if !dial.IsShortage(err) {
					lease.Report(true)
				}
			}

			lease.Release()
			if refusal == nil || errors.Is(err, errOverBudget) {
				refusal = err
			}
		}
	}

	return nil, cmp.Or(refusal, errUnhealthy)
}
