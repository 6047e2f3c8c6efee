package jwtsigner

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// nodeWait is how long a change waits for the data planes to apply it.
const nodeWait = 5 * time.Second

var endpoints = []pdk.Endpoint{
	{
		Method:    http.MethodGet,
		Path:      "/jwt-signer/jwks",
		Scope:     pdk.GatewayScope,
		Handle:    listKeysets,
		Responses: map[int]any{http.StatusOK: schema.Object{"data": []listedKeyset{}, "next": nil}},
	},
	keysetEndpoint(http.MethodGet, "", showKeyset),
	keysetEndpoint(http.MethodDelete, "", deleteKeyset),
	keysetEndpoint(http.MethodPost, "/rotate", rotateKeyset),
}

// jwksBody and listedKeyset describe the responses. A key is a JWK, whose members depend on its type.
type (
	jwksBody struct {
		Keys     []map[string]any `json:"keys"`
		Previous []map[string]any `json:"previous"`
	}
	listedKeyset struct {
		jwksBody
		ID        string `json:"id"`
		Name      string `json:"name"`
		UpdatedAt int64  `json:"updated_at"`
	}
)

// keysetEndpoint returns an endpoint for the keyset whose name or ID is in the path.
func keysetEndpoint(method, suffix string, handle func(context.Context, pdk.Fleet, *keyset) (int, any, error)) pdk.Endpoint {
	e := pdk.Endpoint{Method: method, Path: "/jwt-signer/jwks/{keyset}" + suffix, Timeout: time.Minute, Scope: pdk.GatewayScope}
	e.Responses = map[int]any{http.StatusOK: jwksBody{}}
	if method == http.MethodDelete {
		e.Responses = map[int]any{http.StatusNoContent: nil}
	}

	e.Handle = func(ctx context.Context, fleet pdk.Fleet, params map[string]string, _ *http.Request) (int, any, error) {
		sets, err := storedKeysets(ctx, fleet)
		if err != nil {
			return 0, nil, err
		}
		i := slices.IndexFunc(sets, func(s keyset) bool { return s.Name == params["keyset"] || s.ID == params["keyset"] })
		if i < 0 {
			return http.StatusNotFound, schema.Object{"message": "Not found"}, nil
		}
		status, body, err := handle(ctx, fleet, &sets[i])
		if lostRace(err) {
			return http.StatusConflict, schema.Object{"message": "the keyset was changed at the same time; try again"}, nil
		}
		return status, body, err
	}
	return e
}

func storedKeysets(ctx context.Context, fleet pdk.Fleet) ([]keyset, error) {
	bodies, err := fleet.List(ctx, keysets.Kind())
	if err != nil {
		return nil, err
	}
	sets := make([]keyset, len(bodies))
	for i, body := range bodies {
		if err := json.Unmarshal(body, &sets[i]); err != nil {
			return nil, fmt.Errorf("decode keyset: %w", err)
		}
	}
	return sets, nil
}

func (s *keyset) publicJWKS() (schema.Object, error) {
	ring, err := s.keyring()
	return schema.Object{"keys": publicKeys(ring.Keys), "previous": publicKeys(ring.Previous)}, err
}

func listKeysets(ctx context.Context, fleet pdk.Fleet, _ map[string]string, _ *http.Request) (int, any, error) {
	sets, err := storedKeysets(ctx, fleet)
	if err != nil {
		return 0, nil, err
	}
	rows := []any{}
	for _, set := range sets {
		row, err := set.publicJWKS()
		if err != nil {
			return 0, nil, err
		}
		maps.Copy(row, schema.Object{"id": set.ID, "name": set.Name, "updated_at": set.RotatedAt})
		rows = append(rows, row)
	}
	return http.StatusOK, schema.Object{"data": rows, "next": nil}, nil
}

func showKeyset(_ context.Context, _ pdk.Fleet, set *keyset) (int, any, error) {
	jwks, err := set.publicJWKS()
	return http.StatusOK, jwks, err
}

func deleteKeyset(ctx context.Context, fleet pdk.Fleet, set *keyset) (int, any, error) {
	return http.StatusNoContent, nil, fleet.Write(ctx, nodeWait, set.deletion())
}

func rotateKeyset(ctx context.Context, fleet pdk.Fleet, set *keyset) (int, any, error) {
	next, err := set.rotated(time.Now())
	if err != nil {
		return 0, nil, err
	}
	if err := fleet.Write(ctx, nodeWait, set.replacement(next)...); err != nil {
		return 0, nil, err
	}
	return showKeyset(ctx, fleet, next)
}
