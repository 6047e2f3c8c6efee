package isolation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	msgNeedsOperatorRole  = ", which needs a role that covers all workspaces"
	msgForeignSecret      = "refers to a secret outside the vaults of this workspace"
	msgDefaultCertificate = "sets the default certificate"
)

// entityIdentity holds the fields that identify an entity and its workspace.
type entityIdentity struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Prefix    string `json:"prefix"`
	Workspace string `json:"ws_id"`
}

// decode unmarshals a body. It returns the zero value for a nil body.
func decode[T any](body []byte) (*T, error) {
	v := new(T)
	if body == nil {
		return v, nil
	}
	return v, json.Unmarshal(body, v)
}

// decodeChange decodes both sides of a change.
func decodeChange[T any](c *change) (before, after *T, err error) {
	if before, err = decode[T](c.before); err == nil {
		after, err = decode[T](c.after)
	}
	return before, after, err
}

// eachExisting calls fn for the entities of a kind as they were before the transaction.
func eachExisting[T any](t *tracker, kind string, fn func(*T)) error {
	var failed error
	visit := func(body []byte) bool {
		v, err := decode[T](body)
		failed = errors.Join(failed, err)
		if err == nil && body != nil {
			fn(v)
		}
		return failed == nil
	}

	for _, c := range t.changes {
		if c.kind == kind {
			visit(c.before)
		}
	}

	err := t.List(kind, "", math.MaxInt, func(id string, body []byte) bool { return t.byKey[entityKey{kind, id}] != nil || visit(body) })
	if err = errors.Join(err, failed); err != nil {
		return fmt.Errorf("read %s: %w", kind, err)
	}
	return nil
}

// checkChanges checks the changes recorded so far and clears them.
func (t *tracker) checkChanges(ctx context.Context) error {
	if len(t.changes) == 0 && t.isCallerConfined() {
		return nil
	}
	in, err := t.cachedConfinement(ctx) // an unconfined write clears the cache
	if err != nil {
		return err
	}

	var workspaces []access.WorkspaceChange
	for _, c := range t.changes {
		switch {
		case bytes.Equal(c.before, c.after): // no net change
		case c.kind == kindWorkspaces:
			var names access.WorkspaceChange
			names, err = t.checkWorkspaceChange(c)
			workspaces = append(workspaces, names)
		default:
			err = in.check(ctx, c)
		}

		if refused, ok := errors.AsType[*Error](err); ok {
			refused.Action = c.action()
			return &store.EntityError{Kind: c.kind, ID: c.id, Field: refused.Field, Err: err}
		}
		if err != nil {
			return err
		}
	}

	if err := in.checkRisks(); err != nil {
		return err
	}
	t.changes = nil
	t.byKey = nil
	return access.SyncWorkspacePermissions(t.WriteTx, workspaces...)
}

func (t *tracker) checkWorkspaceChange(c *change) (access.WorkspaceChange, error) {
	before, after, err := decodeChange[entityIdentity](c)
	if err != nil {
		return access.WorkspaceChange{}, err
	}
	if t.grant != nil && t.grant.Attributes.Area != access.Workspaces {
		use := access.Attributes{Action: c.action(), Area: access.Workspaces, Path: []string{kindWorkspaces}, Aliases: access.Aliases{Names: []string{c.id}}}
		if c.before != nil {
			use.Path = append(use.Path, before.Name)
		}
		if !t.grant.Principal.Allows(use) {
			return access.WorkspaceChange{}, &Error{Reason: fmt.Sprintf("the request would %s a workspace", use.Action)}
		}
	}
	return access.WorkspaceChange{ID: c.id, Before: before.Name, After: after.Name}, nil
}

// confinement checks the changes of a caller that is limited to one workspace.
type confinement struct {
	*tracker
	limits

	// workspace is the ws_id of the caller's entities, "" in the default workspace.
	workspace string
	// routes is loaded on first use.
	routes *routeTable
	// entities is loaded on first use, and accepted holds its risks.
	entities *Workspace
	accepted risks
}

func (t *tracker) newConfinement() (*confinement, error) {
	in := &confinement{tracker: t}
	if !t.isCallerConfined() {
		return in, nil
	}

	if name := t.grant.Attributes.Workspace; name != access.DefaultWorkspace {
		if err := eachExisting(t, kindWorkspaces, func(w *entityIdentity) {
			if w.Name == name {
				in.workspace = w.ID
			}
		}); err != nil {
			return nil, err
		}
		if in.workspace == "" {
			return nil, &Error{Action: t.grant.Attributes.Action, Reason: "the workspace no longer exists"}
		}
	}

	return in, eachExisting(t, entity.Vaults.Kind(), func(v *entityIdentity) {
		if v.Workspace == in.workspace {
			in.vaults = append(in.vaults, v.Prefix)
		}
	})
}

func (in *confinement) check(ctx context.Context, c *change) error {
	def := in.kinds.ByKind(c.kind)
	if def == nil && c.after == nil && schema.GetString(schema.Peek(c.before, schema.WorkspaceID), schema.WorkspaceID) == in.workspace {
		return nil // an entity of a plugin that is not installed is deleted with the entity that it depends on
	}
	if def == nil || !def.Schema.Workspaceable {
		if use := &in.grant.Attributes; def != nil && use.Area == access.Configuration && slices.Index(use.Path, def.Schema.Collection()) == 0 {
			return nil // the caller's RBAC rule explicitly allows this global collection
		}
		return &Error{Reason: "the request changes " + c.kind + msgNeedsOperatorRole}
	}

	var versions [2]schema.Object
	for i, body := range [][]byte{c.before, c.after} {
		if body == nil {
			continue
		}
		o, err := def.Schema.Decode(body)
		if err != nil {
			return fmt.Errorf("read %s %s: %w", c.kind, c.id, err)
		}
		if workspace, _ := o[schema.WorkspaceID].(string); workspace != in.workspace {
			return &Error{Reason: "the request changes another workspace" + msgNeedsOperatorRole}
		}
		versions[i] = o
	}

	before := versions[0]
	after := versions[1]
	if def == entity.Vaults {
		// Vault prefixes are shared by all workspaces, so even deleting a vault changes what other
		// workspaces' references resolve to.
		return &Error{Field: "name", Reason: "a vault reads secrets with the node's permissions" + msgNeedsOperatorRole}
	}

	if before != nil {
		if err := in.checkUnreserved(def.Schema, before); err != nil {
			return err
		}
	}
	if after == nil {
		return nil
	}

	if err := in.checkFields(def.Schema, after); err != nil {
		return err
	}
	switch c.kind {
	case kindRoutes:
		return in.checkRoute(ctx, c)
	case entity.SNIs.Kind():
		return in.checkSNI(c)
	}
	return nil
}

// checkFields rejects an entity whose fields give access to the node or to other workspaces. It checks
// all fields, not only the changed ones: changing only a URL could send an operator's existing secret
// to the caller.
func (l *limits) checkFields(s *schema.Schema, o schema.Object) error {
	unresolved, err := l.withoutReferences("", o)
	if err != nil {
		return err
	}
	// Also check the entity with its vault references set to null. A reference to a missing secret
	// leaves its field empty, which can make a plugin use the node's own credentials.
	for _, variant := range []schema.Object{o, unresolved.(schema.Object)} {
		if field, reach := s.Reaches(variant); reach != 0 {
			return &Error{Field: field, Reason: "gives access to " + reach.String() + msgNeedsOperatorRole}
		}
	}
	return nil
}

// withoutReferences checks the vault references in a value and returns a copy where they are null.
func (l *limits) withoutReferences(path string, v any) (_ any, err error) {
	switch v := v.(type) {
	case string:
		if schema.IsReference(v) {
			return nil, l.checkReference(strings.TrimPrefix(path, "."), v)
		}
	case []any:
		out := make([]any, len(v))
		for i := range v {
			if out[i], err = l.withoutReferences(path, v[i]); err != nil {
				return nil, err
			}
		}
		return out, nil
	case schema.Object:
		out := make(schema.Object, len(v))
		for name := range v {
			if out[name], err = l.withoutReferences(path+"."+name, v[name]); err != nil {
				return nil, err
			}
		}
		return out, nil
	}

	return v, nil
}

func (l *limits) checkReference(field, text string) error {
	r, err := schema.ParseReference(text)
	if err != nil || !slices.Contains(l.vaults, r.Vault) || slices.Contains(strings.Split(r.Path, "/"), "..") {
		return &Error{Field: field, Reason: msgForeignSecret + msgNeedsOperatorRole}
	}
	for option := range r.Options {
		if !slices.Contains([]string{"ttl", "neg_ttl", "resurrect_ttl", "base64_decode"}, option) {
			return &Error{Field: field, Reason: "overrides the vault's " + option + msgNeedsOperatorRole}
		}
	}
	return nil
}
