package migrate

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/verdict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Path is where a running control plane serves its Target, on the local socket only.
const Path = "/local/migrate"

// These warnings name data that no declarative file has, so they apply to every source.
const (
	keysetsWarning = `plugin "jwt-signer": keysets that Kong generated are not copied; upstreams must trust the new keys in /jwt-signer/jwks`
	adminsWarning  = "admin_gui_auth: Kong's admins, their passwords, groups and roles are not copied; create them again"
)

// Target is the control plane's side of a migration.
type Target struct {
	Declarative *declarative.Service
	Problems    *problems.Checker
	Kinds       *entity.Kinds
	Store       store.Store
	Settings    *settings.Settings
	// LuaPlugins names the enabled plugins that are written in Lua.
	LuaPlugins []string
}

// Opener opens the store of a stopped control plane and calls use with its Target. If dryRun is set, it
// must not create a store.
type Opener func(ctx context.Context, dryRun bool, use func(*Target) error) error

type request struct {
	DryRun      bool
	Replace     bool
	SkipPlugins []string
	// LuaModules is the source's untrusted_lua_sandbox_requires.
	LuaModules string
	// KongVersion is the source's version, or "" if unknown.
	KongVersion string
	// FromTables means that the entities may have leftovers.
	FromTables bool
	// WantsCleaned asks for the result's Cleaned.
	WantsCleaned bool
}

type result struct {
	verdict.Verdict

	Deleted int
	Counts  map[string]int
	// Verified has the lines of newlyVerified.
	Verified []string
	// DBLess means that the destination accepts only complete declarative files.
	DBLess bool
	// Cleaned has the cleaned form of each entity that had leftovers, by entityKey.
	Cleaned map[string]json.RawMessage
}

// collection is a kind of entity that the Admin API lists at a top-level path.
type collection struct{ Kind, Path string }

func (t *Target) collections() (all []collection) {
	for _, def := range t.Kinds.All() {
		if s := def.Schema; !def.Hidden && !s.NotExported && !s.NoAdmin && !s.NoTopLevel {
			all = append(all, collection{def.Kind(), "/" + s.Collection()})
		}
	}
	return all
}

func (t *Target) apply(ctx context.Context, r request, document io.Reader) (result, error) {
	out := result{Counts: map[string]int{}}
	skipped := map[string]int{}
	used := newLuaUsage(r.LuaModules)
	out.DBLess = t.Settings.String("database") == "off"
	adapted := conditionAdapter{version: r.KongVersion}
	ctx = audit.WithRequest(ctx, &audit.Request{UserName: "command line", Path: "migrate"})
	hasKeysets := false
	var encrypted []string
	names := scopeNames{}
	if r.WantsCleaned {
		out.Cleaned = map[string]json.RawMessage{}
	}

	stale := leftovers{version: r.KongVersion, luaPlugins: t.LuaPlugins, dropped: map[string]bool{}, cleaned: out.Cleaned}
	isOld := isBeforeKong3(r.KongVersion)
	ignoresV1 := isOld && t.Settings.String("router_flavor") != string(entity.Traditional)
	v1 := v1Routes{servicePaths: map[string]string{}}

	var plugins *pluginset.Set
	kinds := t.Kinds
	m := declarative.Migration{DryRun: r.DryRun, Replace: r.Replace}
	m.Defined = func(p *pluginset.Set, k *entity.Kinds) {
		plugins = p
		kinds = k
	}
	m.Keep = func(kind string, o schema.Object) bool {
		name, _ := o["name"].(string)
		namesPlugin := kind == "plugins" || entity.DefinesPlugins(kind)
		if namesPlugin && slices.Contains(r.SkipPlugins, name) {
			skipped[name]++
			return false
		}

		if r.FromTables || isOld {
			stale.clean(kinds.ByKind(kind).Schema, o)
		}
		if ignoresV1 {
			v1.add(kind, o)
		}
		if kind == "plugins" {
			hasKeysets = hasKeysets || name == "jwt-signer"
			used.add(plugins, o)
			adapted.adaptDeclared(o)
		}

		names.add(kind, o)
		out.Verified = append(out.Verified, newlyVerified(kinds.ByKind(kind).Schema, o)...)
		encrypted = append(encrypted, keyringErrors(kind, o)...)
		out.Counts[kind]++
		return true
	}

	var change problems.Change
	if r.DryRun {
		change = t.Problems.Draft()
	}
	var err error
	out.Verdict, err = verdict.Of(bulk.WithOrigins(ctx), document, change, func(ctx context.Context, document io.Reader) (bulk.DeclareResult, error) {
		done, err := t.Declarative.Migrate(ctx, document, m)
		out.Deleted = done.Deleted
		return done, err
	})
	if err != nil {
		return out, err
	}

	names.replaceIDs(out.Verified)
	if hasKeysets {
		out.Warnings = append(out.Warnings, keysetsWarning)
	}
	out.Warnings = append(out.Warnings, adapted.warnings...)
	out.Warnings = append(out.Warnings, stale.warnings()...)
	if t.Settings.String("admin_gui_auth") != "" {
		out.Warnings = append(out.Warnings, adminsWarning)
	}
	for _, name := range r.SkipPlugins {
		out.Warnings = append(out.Warnings, fmt.Sprintf("plugin %q: %d left out by --skip-plugins", name, skipped[name]))
	}

	if !r.DryRun {
		return out, nil
	}
	out.Errors = slices.Concat(encrypted, v1.errors(), out.Errors)
	err = used.check(t, &out)
	return out, err
}

// Register adds the Target's endpoints to mux.
func (t *Target) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET "+Path, func(w http.ResponseWriter, _ *http.Request) { respond(w, t.collections(), nil) })
	mux.HandleFunc("POST "+Path, t.serveApply)
	mux.HandleFunc("GET "+recordPath, func(w http.ResponseWriter, r *http.Request) {
		state, err := t.copyState(r.Context())
		respond(w, state, err)
	})
	mux.HandleFunc("PUT "+recordPath, t.serveSaveRecord)
}

func respond(w http.ResponseWriter, body any, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(body)
}

// serveApply runs a migration. The request's body is the JSON options followed by the document.
func (t *Target) serveApply(w http.ResponseWriter, r *http.Request) {
	var in request
	decoder := json.NewDecoder(r.Body)
	if err := decoder.Decode(&in); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	out, err := t.apply(r.Context(), in, io.MultiReader(decoder.Buffered(), r.Body))
	_, _ = io.Copy(io.Discard, r.Body) // after a syntax error, the client is still sending
	respond(w, out, err)
}

// destination calls a Target through the local socket. If client is nil, it opens the store directly
// with offline.
type destination struct {
	client  *local.Client
	offline Opener
}

func (d destination) collections(ctx context.Context) (all []collection, err error) {
	if d.client != nil {
		err = d.client.Call(ctx, http.MethodGet, Path, nil, &all)
	} else {
		err = d.offline(ctx, true, func(t *Target) error { all = t.collections(); return nil })
	}
	return all, err
}

func (d destination) apply(ctx context.Context, r request, in *declarative.Input) (out result, err error) {
	document, err := in.Document()
	if err != nil {
		return out, err
	}
	if d.client == nil {
		err = d.offline(ctx, r.DryRun, func(t *Target) (err error) {
			out, err = t.apply(ctx, r, document)
			return err
		})
		return out, err
	}
	path := Path
	if r.DryRun {
		path += "?dry_run=1" // tells the client that nothing is written
	}
	head, err := json.Marshal(r)
	if err == nil {
		err = d.client.Call(ctx, http.MethodPost, path, io.MultiReader(bytes.NewReader(head), document), &out)
	}
	return out, err
}
