package kong

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// uniqueValue is the value of a field that only one entity of a kind can have.
type uniqueValue struct{ field, value string }

func consumerIdentities(c *kinds.Consumer) (list []uniqueValue) {
	if c.Username != "" {
		list = append(list, uniqueValue{"username", c.Username})
	}
	if c.CustomID != "" {
		list = append(list, uniqueValue{"custom_id", c.CustomID})
	}
	return list
}

func groupName(g *kinds.ConsumerGroup) string { return cmp.Or(g.Spec.Name, g.Name) }

var (
	consumersByIdentity = graph.NewIndex(kinds.KongConsumer, consumerIdentities)
	groupsByName        = graph.NewIndex(kinds.KongConsumerGroup, func(g *kinds.ConsumerGroup) []string { return []string{groupName(g)} })
)

func translateConsumer(v *graph.View, c *kinds.Consumer) {
	if !inClass(v, c) {
		return
	}

	err := addConsumer(v, c)
	report(v, kinds.KongConsumer, c, err, func(o *kinds.Consumer) *kinds.Conditions { return &o.Status })
}

func addConsumer(v *graph.View, c *kinds.Consumer) error {
	fields := schema.Object{}
	for _, identity := range consumerIdentities(c) {
		if winner := oldestInClass(v, consumersByIdentity.List(v, identity)); winner != nil && winner != c {
			return fmt.Errorf("an older KongConsumer has the %s %q", identity.field, identity.value)
		}
		fields[identity.field] = identity.value
	}

	ref := kinds.KongConsumer.Ref(c)
	id, plugins, err := addSubject(v, ref, c.Annotations, c.Spec, graph.Entity{Kind: "consumers", Fields: fields})
	if id == "" {
		return err
	}

	membershipErr := addMemberships(v, c, id)
	if err := cmp.Or(err, membershipErr); err != nil {
		// Omit its credentials too, because a plugin that is scoped to a consumer runs only after authentication.
		deny(v, "", "consumer", id, http.StatusInternalServerError)
		return fmt.Errorf("the consumer's requests are refused: %w", err)
	}

	plugins.Attach(v, "", "consumer", id)
	return addCredentials(v, c, ref, id)
}

// addMemberships adds the consumer to each of its valid groups, and returns the error of the first invalid one.
func addMemberships(v *graph.View, c *kinds.Consumer, id string) (err error) {
	for _, name := range distinct(c.ConsumerGroups) {
		target := graph.Name{Namespace: c.Namespace, Name: name}
		group := consumerGroup.Call(v, target)
		if group.err != nil {
			err = cmp.Or(err, kinds.KongConsumerGroup.Blamef(target, "KongConsumerGroup %s: %w", name, group.err))
			continue
		}

		v.Add(name, graph.Entity{
			Kind:   "consumer_group_consumers",
			Fields: schema.Object{"consumer": graph.Reference(id), "consumer_group": graph.Reference(group.id)},
		})
	}
	return err
}

func addCredentials(v *graph.View, c *kinds.Consumer, ref graph.Ref, id string) error {
	var errs []error
	for _, name := range distinct(c.Credentials) {
		if err := credential.Call(v, credentialKey{ref.Name, id, name}); err != nil {
			secret := graph.Name{Namespace: c.Namespace, Name: name}
			errs = append(errs, kinds.Secret.Blamef(secret, "credential %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func checkControlPlane(ref *kinds.ControlPlaneRef) error {
	if ref != nil && cmp.Or(ref.Type, "kic") != "kic" {
		return fmt.Errorf("spec.controlPlaneRef of type %q is not supported", ref.Type)
	}
	return nil
}

// addSubject adds a consumer or group and resolves its plugins. The ID is empty if it was not added.
func addSubject(v *graph.View, ref graph.Ref, annotations map[string]string, spec kinds.ConsumerSpec, e graph.Entity) (string, PluginSet, error) {
	if err := checkControlPlane(spec.ControlPlaneRef); err != nil {
		return "", PluginSet{}, err
	}
	WarnUnread(v, ref, annotations)
	annotationErr := applyAnnotations(scopeOf(ref.Kind), annotations, e.Fields)
	if len(spec.Tags) > 0 {
		e.Fields["tags"] = Array(distinct(append(Split(annotations[Prefix+"tags"]), spec.Tags...)))
	}
	added := addValid(v, e)
	if added.err != nil {
		return "", PluginSet{}, added.err
	}
	plugins, err := subjectPlugins(v, ref, added.id, annotations)
	return added.id, plugins, cmp.Or(annotationErr, err)
}

// consumerGroup translates a KongConsumerGroup. If it fails, the group's members refuse requests.
var consumerGroup = graph.NewFunc("group",
	func(name graph.Name) graph.Ref { return graph.Ref{Kind: kinds.KongConsumerGroup.Kind, Name: name} },
	func(v *graph.View, name graph.Name) (result idOrError) {
		g := kinds.KongConsumerGroup.Get(v, name.Namespace, name.Name)
		if g == nil || !inClass(v, g) {
			return idOrError{err: fmt.Errorf("does not exist in class %s", v.Config().IngressClass)}
		}
		result.id, result.err = addGroup(v, g)
		report(v, kinds.KongConsumerGroup, g, result.err, func(o *kinds.ConsumerGroup) *kinds.Conditions { return &o.Status })
		return result
	})

func addGroup(v *graph.View, g *kinds.ConsumerGroup) (id string, err error) {
	name := groupName(g)
	if oldestInClass(v, groupsByName.List(v, name)) != g {
		return "", fmt.Errorf("an older KongConsumerGroup has the name %q", name)
	}
	e := graph.Entity{Kind: "consumer_groups", Fields: schema.Object{"name": name}}
	id, plugins, err := addSubject(v, kinds.KongConsumerGroup.Ref(g), g.Annotations, g.Spec.ConsumerSpec, e)
	if err == nil {
		plugins.Attach(v, "", "consumer_group", id)
	}
	return id, err
}
