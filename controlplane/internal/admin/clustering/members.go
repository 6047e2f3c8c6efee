package clustering

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Members manages the identities of data planes and the join tokens that enroll them. It is safe for
// concurrent use.
type Members interface {
	// Sync makes the writes of all control planes visible to the other methods.
	Sync(ctx context.Context) error
	Tokens() []*identity.Token
	Token(id string) *identity.Token
	CreateToken(ctx context.Context, r identity.TokenRequest) (known *identity.Token, secret string, err error)
	RevokeToken(ctx context.Context, id string) error
	// JoinLine returns the join token and the value of the --join flag with which a data plane joins
	// the cluster. An empty address means the control plane's advertised address.
	JoinLine(known *identity.Token, secret, address string) (token, line string, err error)
	// Node returns the stored identity of a node, or nil.
	Node(id string) *identity.Node
	// Revoke bans a node permanently.
	// Forget removes a node from the node list until it joins again. It returns ErrSharedCertificate if
	// the node would reappear by itself.
	// Both return identity.ErrNotFound for an unknown node.
	Revoke(ctx context.Context, id string) error
	Forget(ctx context.Context, id string) error
	// Drain starts or stops draining a node's traffic.
	Drain(ctx context.Context, id string, on bool) error
}

// ErrSharedCertificate means that a node cannot be removed from the node list because it is connected
// with the shared cluster certificate.
var ErrSharedCertificate = errors.New("the node is connected with a shared certificate and would be listed again: stop or revoke it")

// joinTokenSchema is the schema of a request for a join token.
var joinTokenSchema = &schema.Schema{
	Name: identity.KindTokens,
	Fields: []schema.Field{
		{Name: "ttl", Type: schema.Integer, Gt: new(float64), Description: "Token lifetime in seconds. Defaults to one hour."},
		{
			Name:        "uses",
			Type:        schema.Integer,
			Between:     []float64{0, 1 << 30},
			Description: "Maximum number of nodes that can join; 0 is unlimited. Defaults to 1.",
		},
		{Name: "comment", Type: schema.String, Description: "Free text."},
		{
			Name:        "address",
			Type:        schema.String,
			Description: "Comma-separated host:port addresses at which nodes reach the control planes. Defaults to cluster_advertise.",
		},
	},
}

func (a *api) addMemberRoutes() {
	a.router.Add("/clustering/tokens", map[string]rest.Handler{http.MethodGet: a.withSync(a.listJoinTokens), http.MethodPost: a.createJoinToken})
	a.router.Add("/clustering/tokens/{join_tokens}", map[string]rest.Handler{http.MethodGet: a.withSync(a.getJoinToken), http.MethodDelete: a.revokeJoinToken})
	a.router.Add("/clustering/data-planes/{data_planes}", map[string]rest.Handler{http.MethodGet: a.getDataPlane, http.MethodDelete: a.withSync(a.forgetNode)})
	a.router.Add("/clustering/data-planes/{data_planes}/revoke", map[string]rest.Handler{http.MethodPost: a.withSync(a.revokeNode)})
	a.router.Add("/clustering/data-planes/{data_planes}/drain", map[string]rest.Handler{
		http.MethodPost:   a.drainHandler(true),
		http.MethodDelete: a.drainHandler(false),
	})
}

// withSync syncs tokens and nodes before running a handler.
func (a *api) withSync(h rest.Handler) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		if err := a.o.Members.Sync(c.Ctx); err != nil {
			return rest.Response{}, err
		}
		return h(c)
	}
}

func renderJoinToken(t *identity.Token) schema.Object {
	out := schema.Object{
		"id": t.ID, "created_at": t.CreatedAt, "expires_at": t.ExpiresAt, "uses": t.Uses, "used": t.Used,
		"state": string(t.State(time.Now())), "comment": nil, "created_by": nil,
	}
	for name, value := range map[string]string{"comment": t.Comment, "created_by": t.CreatedBy} {
		if value != "" {
			out[name] = value
		}
	}
	return out
}

func (a *api) listJoinTokens(c *rest.Call) (rest.Response, error) {
	list := []any{}
	for _, t := range a.o.Members.Tokens() {
		list = append(list, renderJoinToken(t))
	}
	return c.FilteredRows(list, "id", "state", "comment", "created_by")
}

func (a *api) getJoinToken(c *rest.Call) (rest.Response, error) {
	t := a.o.Members.Token(c.Params[0])
	if t == nil {
		return rest.Response{}, rest.ErrNotFound
	}
	return rest.OK(renderJoinToken(t))
}

// createJoinToken creates a join token. Its secret appears only in this response.
func (a *api) createJoinToken(c *rest.Call) (rest.Response, error) {
	in, err := c.DecodeBody(joinTokenSchema, nil)
	if err != nil {
		return rest.Response{}, err
	}
	o, err := joinTokenSchema.Process(in, schema.Insert, nil)
	if err != nil {
		return rest.Response{}, err
	}

	request := identity.TokenRequest{By: c.Caller.Request.UserName}
	request.Comment, _ = o["comment"].(string)
	if seconds, given := o["ttl"].(int64); given {
		request.Life = time.Duration(min(seconds, 1<<32)) * time.Second // the cap prevents an overflow
	}
	if uses, given := o["uses"].(int64); given {
		request.Uses = int(uses)
		if uses == 0 {
			request.Uses = -1
		}
	}
	if field, err := request.Check(); err != nil {
		return rest.Response{}, schema.Violate(field, err.Error())
	}

	address, _ := o["address"].(string)
	_, _, err = a.o.Members.JoinLine(&identity.Token{}, "", address)
	if errors.Is(err, identity.ErrNoAddress) {
		return rest.Response{}, rest.NewError(http.StatusConflict, err.Error())
	}
	if err != nil {
		return rest.Response{}, schema.Violate("address", err.Error())
	}

	known, secret, err := a.o.Members.CreateToken(c.Ctx, request)
	if err != nil {
		return rest.Response{}, err
	}

	body := renderJoinToken(known)
	if body["token"], body["join"], err = a.o.Members.JoinLine(known, secret, address); err != nil {
		return rest.Response{}, err
	}
	body["command"] = identity.JoinCommand(schema.GetString(body, "join"))
	return rest.Response{Status: http.StatusCreated, Body: body, Header: [][2]string{{"Cache-Control", "no-store"}}}, nil
}

func (a *api) revokeJoinToken(c *rest.Call) (rest.Response, error) {
	err := a.o.Members.RevokeToken(c.Ctx, c.Params[0])
	if err != nil && !errors.Is(err, identity.ErrNotFound) {
		return rest.Response{}, err
	}
	c.ReportDeletionByKey(err == nil, "id")
	return rest.Response{Status: http.StatusNoContent}, nil
}

// renderNode returns a node's row, with its revocation state.
func (a *api) renderNode(n *nodelist.NodeInfo) schema.Object {
	row := n.JSON()
	row["revoked_at"] = nil
	if a.o.Members == nil {
		return row
	}
	if member := a.o.Members.Node(n.ID); member != nil && member.RevokedAt != 0 {
		row["revoked_at"] = member.RevokedAt
		row["state"] = "revoked"
	}
	return row
}

func (a *api) getDataPlane(c *rest.Call) (rest.Response, error) {
	for _, n := range a.o.Fleet.Nodes() {
		if n.ID == c.Params[0] {
			return rest.OK(a.renderNode(n))
		}
	}
	return rest.Response{}, rest.ErrNotFound
}

func (a *api) forgetNode(c *rest.Call) (rest.Response, error) {
	err := a.o.Members.Forget(c.Ctx, c.Params[0])
	switch {
	case errors.Is(err, ErrSharedCertificate):
		return rest.Response{}, rest.NewError(http.StatusConflict, err.Error())
	case errors.Is(err, identity.ErrNotFound):
		return rest.Response{}, rest.ErrNotFound
	case err != nil:
		return rest.Response{}, err
	}
	return rest.Response{Status: http.StatusNoContent}, nil
}

func (a *api) revokeNode(c *rest.Call) (rest.Response, error) {
	err := a.o.Members.Revoke(c.Ctx, c.Params[0])
	if errors.Is(err, identity.ErrNotFound) {
		return rest.Response{}, rest.ErrNotFound
	}
	if err != nil {
		return rest.Response{}, err
	}
	return rest.Response{Status: http.StatusNoContent}, nil
}

func (a *api) drainHandler(draining bool) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		ctx, cancel := context.WithTimeout(c.Ctx, rest.CommandTimeout)
		defer cancel()
		err := a.o.Members.Drain(ctx, c.Params[0], draining)
		switch {
		case errors.Is(err, hub.ErrUnknown):
			return rest.Response{}, rest.ErrNotFound
		case errors.Is(err, hub.ErrNotConnected):
			return rest.Response{}, rest.NewError(http.StatusConflict, err.Error())
		case err != nil:
			return rest.Response{}, rest.NewError(http.StatusBadGateway, err.Error())
		}
		return rest.Response{Status: http.StatusNoContent}, nil
	}
}
