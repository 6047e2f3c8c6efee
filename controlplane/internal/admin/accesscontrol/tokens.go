package accesscontrol

import (
	"errors"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// tokenSchema is the schema of a request for an admin token.
var tokenSchema = &schema.Schema{
	Name: access.KindTokens,
	Fields: []schema.Field{
		{Name: "name", Type: schema.String, Required: true, Description: "Unique token name, shown in authorization errors and the audit log."},
		{
			Name:        "role",
			Type:        schema.String,
			Required:    true,
			OneOf:       []any{string(access.Observer), string(access.ReadOnly), string(access.Editor), string(access.Admin)},
			Description: "Role granted to the token.",
		},
		{Name: "workspace", Type: schema.String, Description: "Workspace that the token is limited to; unset means all."},
		{Name: "comment", Type: schema.String, Description: "Free text."},
		{Name: "expires_at", Type: schema.Integer, Gt: new(float64), Description: "Expiry as Unix time in seconds; unset means never."},
		{Name: "ttl", Type: schema.Integer, Gt: new(float64), Description: "Expiry in seconds from now."},
	},
	Checks: []schema.EntityCheck{{MutuallyExclusive: []string{"expires_at", "ttl"}}},
}

func (a *api) addTokenRoutes() {
	a.router.Add("/admin-tokens", map[string]rest.Handler{http.MethodGet: a.listTokens, http.MethodPost: a.createToken})
	a.router.Add("/admin-tokens/{admin_tokens}", map[string]rest.Handler{http.MethodGet: a.getToken, http.MethodDelete: a.revokeToken})
}

func renderToken(t *access.Token) schema.Object {
	out := schema.Object{
		"id": t.ID, "name": t.Name, "role": string(t.Role), "created_at": t.CreatedAt, "prefix": t.Prefix, "expired": t.Expired(time.Now()),
		"workspace": nil, "comment": nil, "created_by": nil, "expires_at": nil,
	}
	for name, value := range map[string]string{"workspace": t.Workspace, "comment": t.Comment, "created_by": t.CreatedBy} {
		if value != "" {
			out[name] = value
		}
	}
	if t.ExpiresAt != 0 {
		out["expires_at"] = t.ExpiresAt
	}
	return out
}

func (a *api) listTokens(c *rest.Call) (rest.Response, error) {
	tokens, err := a.o.Tokens.Tokens(c.Ctx)
	if err != nil {
		return rest.Response{}, err
	}
	list := []any{}
	for _, t := range tokens {
		list = append(list, renderToken(t))
	}
	return c.FilteredRows(list, "id", "name", "role", "prefix", "expired", "workspace", "comment", "created_by")
}

func (a *api) getToken(c *rest.Call) (rest.Response, error) {
	t, err := a.o.Tokens.Token(c.Ctx, c.Params[0])
	if err != nil {
		return rest.Response{}, accessError(err, nil)
	}
	return rest.OK(renderToken(t))
}

// createToken creates an admin token. Its secret appears only in this response.
func (a *api) createToken(c *rest.Call) (rest.Response, error) {
	in, err := c.DecodeBody(tokenSchema, nil)
	if err != nil {
		return rest.Response{}, err
	}
	o, err := tokenSchema.Process(in, schema.Insert, nil)
	if err != nil {
		return rest.Response{}, err
	}

	text := func(name string) string { s, _ := o[name].(string); return s }
	request := access.TokenRequest{
		Name:      text("name"),
		Role:      access.Role(text("role")),
		Workspace: text("workspace"),
		Comment:   text("comment"),
		CreatedBy: c.Caller.Request.UserName,
		MustExist: true,
	}
	if at, given := o["expires_at"].(int64); given {
		request.ExpiresAt = time.Unix(at, 0)
	}
	if seconds, given := o["ttl"].(int64); given {
		request.ExpiresAt = time.Now().Add(time.Duration(seconds) * time.Second)
	}
	if field, err := request.Check(time.Now()); err != nil {
		return rest.Response{}, schema.Violate(field, err.Error())
	}

	record, token, err := a.o.Tokens.CreateToken(c.Ctx, request)
	if errors.Is(err, access.ErrNoWorkspace) {
		return rest.Response{}, schema.Violate("workspace", "there is no workspace '"+request.Workspace+"'")
	}
	if err != nil {
		return rest.Response{}, accessError(err, o)
	}

	body := renderToken(record)
	body["token"] = token
	return rest.Response{Status: http.StatusCreated, Body: body, Header: [][2]string{{"Cache-Control", "no-store"}}}, nil
}

func (a *api) revokeToken(c *rest.Call) (rest.Response, error) {
	err := a.o.Tokens.RevokeToken(c.Ctx, c.Params[0])
	if err != nil && !errors.Is(err, access.ErrNotFound) {
		return rest.Response{}, accessError(err, nil)
	}
	if err != nil {
		tokens, _ := a.o.Tokens.Tokens(c.Ctx) // without them, this is an ordinary miss
		if err := refuseNearMiss(c, tokens, renderToken); err != nil {
			return rest.Response{}, err
		}
	}
	c.ReportDeletionByKey(err == nil, "name or prefix")
	return rest.Response{Status: http.StatusNoContent}, nil
}
