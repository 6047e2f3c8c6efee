package entity_test

import (
	"encoding/json"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/url"
	"sort"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/referencetest"
)

// acceptedExtensions lists recorded requests that open-source Kong rejects and Sluice accepts.
var acceptedExtensions = map[int]string{
	577: "plugins have an ordering, as in Kong Enterprise",
}

// opaqueErrors lists exchanges whose error comes from OpenSSL or a plugin's own code.
var opaqueErrors = map[int]string{
	444: "code check of rate-limiting", 466: "code check of cors", 477: "code check of ip-restriction",
	487: "code check of oauth2", 493: "code check of http-log", 529: "code check of request-termination",
	530: "code check of request-termination", 533: "code check of pre-function", 553: "pattern of acme",
	663: "words of OpenSSL", 699: "words of OpenSSL",
	666: "row check of the catalog", 667: "row check of the catalog",
	213: "read-only kind, which the Admin API refuses",
	488: "random provision_key", 537: "random secret", 514: "code of a shorthand of opentelemetry",
	424: "plugin changed by name: also lists fields that the stored form leaves out",
}

// replay is a minimal store for replaying the recorded exchanges.
type replay struct {
	t     *testing.T
	kinds *entity.Kinds
	rows  map[string][]schema.Object
	bad   int
	good  int
}

// TestReplay replays the recorded Admin API session against the schemas alone, and compares every
// schema violation and every returned entity.
func TestReplay(t *testing.T) {
	testkit.Reference(t)
	exchanges := referencetest.Exchanges(t, "admin.jsonl")
	r := &replay{t: t, rows: map[string][]schema.Object{}, kinds: entity.NewKinds(entity.Options{
		Plugins: recordedPlugins(t), Extra: credentialKinds(),
	})}
	for i := range exchanges {
		r.replayExchange(&exchanges[i])
	}
	t.Logf("%d violations and %d entities agree", r.bad, r.good)
	if r.bad < 120 || r.good < 150 {
		t.Errorf("only %d violations and %d entities could be driven", r.bad, r.good)
	}

	r = &replay{t: t, rows: map[string][]schema.Object{}, kinds: entity.NewKinds(entity.Options{Flavor: entity.Expressions})}
	exchanges = referencetest.Exchanges(t, "expressions.jsonl")
	for i := range exchanges {
		e := &exchanges[i]
		if e.Target == "admin" && (e.Response == nil || !strings.Contains(e.Response.Body, "Router Expression failed validation:  -->") &&
			!strings.Contains(e.Response.Body, "LHS") && !strings.Contains(e.Response.Body, "CIDR")) {
			r.replayExchange(e)
		}
	}
	if r.bad < 5 || r.good < 10 {
		t.Errorf("expressions: only %d violations and %d entities could be driven", r.bad, r.good)
	}
}

// credentialKinds returns the credential kinds that plugins define.
func credentialKinds() []*entity.Def {
	credential := func(kind, admin, key string, fields ...schema.Field) *entity.Def {
		return &entity.Def{Schema: &schema.Schema{
			Name: kind, AdminName: admin + "s", AdminNestedName: admin, EndpointKey: key, TTL: kind == "keyauth_credentials",
			Fields: append([]schema.Field{
				schema.ID(), schema.CreatedAt(), schema.Tags(),
				schema.ForeignTo("consumers", "cascade").Named("consumer").AsRequired(),
			}, fields...),
		}}
	}
	auto := func(name string) schema.Field {
		return schema.Field{Name: name, Type: schema.String, Auto: true, Unique: true, NotRequired: true}
	}
	text := func(name string) schema.Field { return schema.Field{Name: name, Type: schema.String, Required: true} }
	return []*entity.Def{
		credential("keyauth_credentials", "key-auth", "key", auto("key")),
		credential("hmacauth_credentials", "hmac-auth", "username", text("username"), auto("secret")),
	}
}

func (r *replay) replayExchange(e *referencetest.Exchange) {
	u, err := url.Parse(e.Request.Path)
	if err != nil {
		return
	}

	parts := strings.Split(strings.Trim(u.Path, "/"), "/")
	var parent *entity.Def
	var parentKey string
	def, key := r.kinds.ByCollection(parts[0]), ""
	switch {
	case len(parts) == 1:
	case len(parts) == 2:
		key = parts[1]
	default:
		parent, parentKey = def, parts[1]
		if def = r.kindByNestedName(parts[2]); len(parts) == 4 {
			key = parts[3]
		}
	}

	if def != nil && def.Kind() == "filter_chains" {
		return // these requests were recorded with WebAssembly disabled
	}
	if def == nil || len(parts) > 4 || parent != nil && strings.HasSuffix(parts[2], "certificate") {
		return
	}

	var owner schema.Object
	if parent != nil {
		if owner = r.find(parent, parentKey); owner == nil {
			return
		}
	}
	var stored schema.Object
	if key != "" {
		stored = r.find(def, key)
	}

	switch e.Request.Method {
	case "DELETE":
		r.remove(def, stored)
		return
	case "POST":
		if key == "" {
			r.write(e, def, parent, owner, "", nil, schema.Insert)
		}
	case "PATCH":
		if stored != nil {
			r.write(e, def, parent, owner, key, stored, schema.Update)
		}
	case "PUT":
		if key != "" {
			r.write(e, def, parent, owner, key, stored, schema.Upsert)
		}
	}
}

func (r *replay) kindByNestedName(name string) *entity.Def {
	for _, d := range r.kinds.All() {
		if d.Schema.Nested() == name && !d.Schema.NoAdmin {
			return d
		}
	}
	return nil
}

func (r *replay) find(def *entity.Def, key string) schema.Object {
	for _, o := range r.rows[def.Kind()] {
		if o["id"] == key || def.Schema.EndpointKey != "" && o[def.Schema.EndpointKey] == key {
			return o
		}
	}
	return nil
}

func (r *replay) remove(def *entity.Def, o schema.Object) {
	rows := r.rows[def.Kind()]
	for i := range rows {
		if o != nil && rows[i]["id"] == o["id"] {
			r.rows[def.Kind()] = append(rows[:i:i], rows[i+1:]...)
			return
		}
	}
}

// foreignKeyField returns the field of def that refers to parent.
func foreignKeyField(def, parent *entity.Def) string {
	for _, f := range def.Schema.Fields {
		if f.Type == schema.Foreign && f.Reference == parent.Kind() {
			return f.Name
		}
	}
	return ""
}

func (r *replay) write(e *referencetest.Exchange, def, parent *entity.Def, owner schema.Object, key string, stored schema.Object, op schema.Op) {
	t, s := r.t, def.Schema
	in, ok := decodeBody(e, s, stored)
	if !ok {
		return
	}

	if parent != nil {
		in[foreignKeyField(def, parent)] = schema.Object{"id": owner["id"]}
	}
	for _, f := range s.Fields {
		if f.Type == schema.Foreign {
			r.resolveForeignKey(in, f)
		}
	}

	if op == schema.Upsert && stored == nil {
		if len(key) == 36 {
			in["id"] = key
		} else if s.EndpointKey != "" {
			in[s.EndpointKey] = key
		}
	} else if op == schema.Upsert && len(key) != 36 && s.EndpointKey != "" {
		in[s.EndpointKey] = key
	}

	if _, skip := opaqueErrors[e.N]; skip {
		return
	}
	out, err := s.Process(in, op, stored)
	err = r.kinds.Explain(def, in, err)

	var recorded struct {
		Code    int
		Message string
		Fields  schema.Object
	}
	if e.Response != nil {
		_ = json.Unmarshal([]byte(e.Response.Body), &recorded)
	}

	if v, ok := errors.AsType[*schema.Violation](err); ok {
		switch {
		case e.Response == nil:
		case recorded.Code != 2:
			t.Errorf("%d %s %s %s: got %v, recorded %d %s", e.N, e.Request.Method, e.Request.Path, e.Request.Body, err, e.Response.Status, e.Response.Body)
		default:
			got, _ := schema.EncodeJSON(v.Fields)
			want, _ := schema.EncodeJSON(recorded.Fields)
			if string(got) != string(want) || err.Error() != recorded.Message {
				t.Errorf("%d %s %s %s:\n got %s %s\nwant %s %s", e.N, e.Request.Method, e.Request.Path, e.Request.Body,
					err, got, recorded.Message, want)
				return
			}
			r.bad++
		}
		return
	}

	if err != nil {
		t.Errorf("%d: %v", e.N, err)
		return
	}
	if why := acceptedExtensions[e.N]; recorded.Code == 2 && why != "" {
		return
	}
	if recorded.Code == 2 {
		t.Errorf("%d %s %s %s: passed, recorded %s", e.N, e.Request.Method, e.Request.Path, e.Request.Body, recorded.Message)
		return
	}
	if e.Response != nil && e.Response.Status >= 300 {
		return // unique and foreign key violations are checked by the catalog
	}

	r.checkRoundTrip(def, out)
	r.remove(def, stored)
	r.rows[def.Kind()] = append(r.rows[def.Kind()], out)
	if e.Response == nil {
		return
	}

	var want schema.Object
	if err := json.Unmarshal([]byte(e.Response.Body), &want); err != nil {
		t.Fatal(err)
	}
	read, err := schema.EncodeJSON(s.Read(out))
	if err != nil {
		t.Fatal(err)
	}
	var got schema.Object
	if err := json.Unmarshal(read, &got); err != nil {
		t.Fatal(err)
	}

	if e.Request.Method == "POST" && stored == nil {
		// Keep the ID that Kong generated, so that later exchanges find the entity.
		out["id"] = want["id"]
	}
	for _, name := range []string{"id", "created_at", "updated_at", "ttl", "snis", "key", "secret"} {
		if name == "snis" && def.Kind() != "certificates" || (name == "key" || name == "secret") && in[name] != nil {
			continue
		}
		delete(want, name)
		delete(got, name)
	}

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%d %s %s %s (-recorded +got):\n%s", e.N, e.Request.Method, e.Request.Path, e.Request.Body, diff)
		return
	}
	r.good++
}

// checkRoundTrip checks that a valid entity survives encoding and decoding, and that processing it again
// changes nothing.
func (r *replay) checkRoundTrip(def *entity.Def, out schema.Object) {
	r.t.Helper()
	encoded, err := def.Schema.Encode(out)
	if err != nil {
		r.t.Errorf("%s: %v", def.Kind(), err)
		return
	}
	decoded, err := def.Schema.Decode(encoded)
	if err != nil {
		r.t.Errorf("%s: %v", def.Kind(), err)
		return
	}

	kept := schema.Clone(out)
	if def.Kind() == "certificates" {
		delete(kept, "snis")
	}
	if diff := cmp.Diff(kept, decoded); diff != "" {
		r.t.Errorf("%s: encoded and decoded differ (-processed +decoded):\n%s", def.Kind(), diff)
	}

	again, err := def.Schema.Process(decoded, schema.Update, decoded)
	if err != nil {
		r.t.Errorf("%s: processed again: %v", def.Kind(), err)
		return
	}
	delete(again, "updated_at")
	delete(decoded, "updated_at")
	if diff := cmp.Diff(decoded, again); diff != "" {
		r.t.Errorf("%s: processed again (-once +twice):\n%s", def.Kind(), diff)
	}

	if def.New != nil {
		if err := schema.Into(out, def.New()); err != nil {
			r.t.Errorf("%s: %v", def.Kind(), err)
		}
	}
}

// resolveForeignKey replaces a foreign key that is given by name with one by ID.
func (r *replay) resolveForeignKey(in schema.Object, f schema.Field) {
	ref, ok := in[f.Name].(schema.Object)
	if !ok || ref["id"] != nil {
		return
	}
	for name, v := range ref {
		for _, o := range r.rows[f.Reference] {
			if o[name] == v {
				in[f.Name] = schema.Object{"id": o["id"]}
				return
			}
		}
		if name == "name" && f.Reference == "services" {
			// Kong responds "foreign keys unresolved", so the schema must accept the input.
			in[f.Name] = schema.Object{"id": "00000000-0000-4000-8000-000000000000"}
		}
	}
}

func decodeBody(e *referencetest.Exchange, s *schema.Schema, stored schema.Object) (schema.Object, bool) {
	contentType := ""
	for _, h := range e.Request.Headers {
		if strings.EqualFold(h[0], "content-type") {
			contentType = h[1]
		}
	}

	media, params, _ := mime.ParseMediaType(contentType)
	switch media {
	case "application/json":
		o, err := schema.DecodeObject([]byte(e.Request.Body))
		return o, err == nil
	case "application/x-www-form-urlencoded":
		o, err := s.DecodeForm(schema.ParseForm(e.Request.Body), stored)
		return o, err == nil
	case "multipart/form-data":
		var list []schema.Pair
		reader := multipart.NewReader(strings.NewReader(e.Request.Body), params["boundary"])
		for {
			p, err := reader.NextPart()
			if err != nil {
				break
			}
			value, _ := io.ReadAll(p)
			list = append(list, schema.Pair{Name: p.FormName(), Value: string(value)})
		}
		o, err := s.DecodeForm(list, stored)
		return o, err == nil && !e.Differs()
	case "":
		return schema.Object{}, e.Request.Body == ""
	}
	return nil, false
}

func TestKindLookup(t *testing.T) {
	k := entity.NewKinds(entity.Options{})
	var names []string
	for _, d := range k.All() {
		if k.ByKind(d.Kind()) != d {
			t.Errorf("ByKind(%q) finds another one", d.Kind())
		}
		if !d.Schema.NoAdmin && k.ByCollection(d.Schema.Collection()) != d {
			t.Errorf("ByCollection(%q) finds another one", d.Schema.Collection())
		}
		names = append(names, d.Kind())
	}

	sort.Strings(names)
	want := []string{
		"ca_certificates", "certificates", "cloned_plugins", "clustering_data_planes", "consumer_group_consumers", "consumer_groups", "consumers",
		"custom_plugins", "filter_chains",
		"key_sets", "keys", "listeners", "parameters", "partials", "plugins", "route_backends", "route_mirrors", "routes", "services", "snis",
		"tags", "target_marks", "targets", "upstreams", "vaults", "workspace_names", "workspaces",
	}
	if diff := cmp.Diff(want, names); diff != "" {
		t.Error(diff)
	}

	if k.ByCollection("key-sets") == nil || k.ByCollection("key_sets") != nil || k.ByKind("nope") != nil {
		t.Error("key-sets is not the collection of key_sets")
	}

	defer func() {
		if recover() == nil {
			t.Error("two kinds of one name did not panic")
		}
	}()
	entity.NewKinds(entity.Options{Extra: []*entity.Def{entity.Services}})
}
