package graph

import (
	"fmt"
	"uuid"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Entity is a Sluice entity that a unit wants to exist.
type Entity struct {
	// Kind is the collection in the Admin API, such as "routes".
	Kind string
	ID   string
	// Fields is the input as the Admin API takes it in JSON, without the ID.
	Fields schema.Object
	// Tenant marks an entity whose content comes from a namespaced KongPlugin or credential. It has the
	// limits of a workspace-bound caller, unless the namespace of the unit's source is trusted.
	Tenant bool
	// Sensitive lists the paths of fields that come from a Secret, such as "config.redis.password".
	Sensitive []string
	// Kept means that the stored version stays as it is; see View.Keep.
	Kept bool
	// Origin names another unit that prepared the entity. It is not programmed while the entity is held back or rejected.
	Origin string
}

// Event is a warning about an object. Its message must not contain the content of a Secret.
type Event struct {
	Object          Ref
	Reason, Message string
	// Key is the key of a ConfigMap that the Event calls ignored, or "".
	Key string
	// Blamed lists the referenced objects whose absence or content is the cause; see Ref.Blamef.
	Blamed []Ref
	// Inert is set for an ignored annotation or key that ingress-nginx ignores too.
	Inert bool
}

// Progress tells whether the data planes serve a unit's entities.
type Progress struct {
	Programmed bool
	// Message is the reason if Programmed is false.
	Message string
}

// Status updates the status of an object.
type Status struct {
	Object Ref
	// Update modifies a private copy of the current object. It must be idempotent, because the status
	// is written only if it changes.
	Update func(o metav1.Object, p Progress)
}

// Owned is a Kubernetes object that the controller creates and keeps up to date.
type Owned struct {
	Kind   *Kind
	Object metav1.Object
}

// Output is what one run of a unit produced.
type Output struct {
	Entities []Entity
	Events   []Event
	Statuses []Status
	Owned    []Owned
	Wait     Wait
}

// View gives a unit the cluster's objects, records what it reads, and collects its output. It is valid
// only during the run.
type View struct {
	graph        *Graph
	unit         *Unit
	dependencies map[any]struct{}
	facts        []fact
	output       Output
	lacksPlugin  bool
	keepsStatus  bool
	dismissed    bool // see DismissRejection
}

func (v *View) dependOn(key any) { v.dependencies[key] = struct{}{} }

// Trial returns a View whose output is discarded. What it reads still reruns the unit.
func (v *View) Trial() *View {
	return &View{graph: v.graph, unit: v.unit, dependencies: v.dependencies}
}

// Config returns the controller's settings.
func (v *View) Config() *Config { return &v.graph.o.Config }

// idNamespace is the UUID namespace of entity IDs. Changing it would replace every entity.
var idNamespace = uuid.MustParse("6f1c0f0e-58c1-4b0a-9d1e-3a7c5b2e8f41")

// Add adds an entity and returns its ID, which is derived from the unit, the kind and key. The key must
// be unique among the unit's entities of that kind, and should be stable across edits of the object.
// Add entities after those that they reference.
func (v *View) Add(key string, e Entity) string {
	e.ID = v.ID(e.Kind, key)
	v.output.Entities = append(v.output.Entities, v.applyTrust(e))
	return e.ID
}

// Keep leaves the stored version of an entity in place, and reports whether there is one.
func (v *View) Keep(kind, key string) bool {
	if err := v.Rejection(); err != nil && !IsUnsupported(err) {
		return false
	}
	if v.Stored(kind, key) == nil {
		return false
	}
	v.Add(key, Entity{Kind: kind, Kept: true})
	return true
}

// ID returns the ID that Add and Keep give an entity.
func (v *View) ID(kind, key string) string { return entityID(v.unit.Name, kind, key) }

func entityID(unit, kind, key string) string {
	return uuids.V5(idNamespace, []byte(unit+"\x00"+kind+"\x00"+key)).String()
}

func (v *View) applyTrust(e Entity) Entity {
	e.Tenant = e.Tenant && !v.Config().Trusts(v.unit.Source.Name.Namespace)
	return e
}

// Reference returns the value of a foreign field that refers to the entity with the given ID.
func Reference(id string) schema.Object { return schema.Object{"id": id} }

// Validate reports whether the catalog would accept an entity, apart from its references and unique
// values. The error contains no Sensitive value.
func (v *View) Validate(e Entity) error { return v.graph.o.Validate(v.applyTrust(e)) }

// Rejection returns why the catalog refused the unit's previous entities, for example because a unique
// value is taken, or nil. It is also set if the unit's object did not decode or its previous run
// panicked. The unit should then report the error, and add only entities that deny requests.
func (v *View) Rejection() error {
	if v.unit.rejection != nil || v.unit.memoized {
		return v.unit.rejection
	}
	return v.graph.undecodable[v.unit.Source]
}

// DismissRejection keeps the Rejection from being reported, because another unit's entities have the same effect.
func (v *View) DismissRejection() { v.dismissed = true }

// Warn records a Warning Event for an object. It blames the objects that the errors among the arguments blame.
func (v *View) Warn(object Ref, reason, format string, arguments ...any) {
	v.WarnKey(object, "", reason, format, arguments...)
}

// WarnKey is Warn with an Event.Key.
func (v *View) WarnKey(object Ref, key, reason, format string, arguments ...any) {
	v.AddEvent(Event{Object: object, Reason: reason, Message: fmt.Sprintf(format, arguments...), Key: key, Blamed: BlamedBy(arguments...)})
}

// AddEvent records a Warning Event, with its message on one line.
func (v *View) AddEvent(e Event) {
	e.Message = OneLine(e.Message)
	v.output.Events = append(v.output.Events, e)
}

// UnitName returns the name of the running unit.
func (v *View) UnitName() string { return v.unit.Name }

// KeepStatusIf makes later calls of SetStatus change nothing if another controller owns the status.
func (v *View) KeepStatusIf(foreign bool) { v.keepsStatus = foreign }

// SetStatus registers the function that updates an object's status; see Status.
func (t Type[T]) SetStatus(v *View, object *T, update func(o *T, p Progress)) {
	if v.keepsStatus {
		update = func(*T, Progress) {}
	}
	v.output.Statuses = append(v.output.Statuses, Status{t.Ref(object), func(o metav1.Object, p Progress) { update(any(o).(*T), p) }})
}

// Own asks the controller to create or update an object, and to delete it once no unit asks for it.
func (t Type[T]) Own(v *View, object *T) {
	v.output.Owned = append(v.output.Owned, Owned{t.Kind, any(object).(metav1.Object)})
}
