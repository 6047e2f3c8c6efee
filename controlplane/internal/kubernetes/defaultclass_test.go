package kubernetes

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
)

const (
	defaultClass    = `{kind: IngressClass, metadata: {name: sluice, annotations: {ingressclass.kubernetes.io/is-default-class: "true"}}, spec: {controller: sluice-gateway.github.io/controller}}`
	classlessPlugin = `{kind: KongClusterPlugin, metadata: {name: auth, labels: {global: "true"}}, plugin: key-auth}`
)

func TestLosingTheDefaultClassLiftsNoDenial(t *testing.T) {
	s := newScenario(t, graphtest.Config)
	classless := strings.Replace(scenarioIngress("b", "b.test", "", ""), "ingressClassName: sluice,", "", 1)
	with := func(more ...string) {
		s.replace(append(more, scenarioService, scenarioIngress("a", "a.test", "", ""), classless,
			"{kind: KongConsumer, metadata: {name: c}, username: alice}")...)
	}
	const event = "KongClusterPlugin auth NoClass"
	with(classlessPlugin)
	s.check("!name:key-auth", "!b.test", event)
	for _, class := range []string{"", strings.Replace(defaultClass, "true", "false", 1), strings.Replace(defaultClass, "sluice", "other", 1)} {
		with(classlessPlugin, defaultClass)
		s.check("name:key-auth", "b.test", "alice", "!NoClass")
		with(classlessPlugin, class)
		s.checkUnchanged(s.served())
		s.check("name:key-auth", "!b.test", "!alice", event)
	}
	with(strings.Replace(classlessPlugin, "labels:", "annotations: {kubernetes.io/ingress.class: other}, labels:", 1))
	s.check("!name:key-auth")
}

func TestAClasslessGlobalPluginOutlastsTheStore(t *testing.T) {
	s := newScenario(t, graphtest.Config)
	s.replace(classlessPlugin, defaultClass)
	s.check("name:key-auth")
	plugin := graphtest.Parse(t, classlessPlugin)[0]
	for u := range s.graph.Units() {
		for _, status := range u.Output.Statuses {
			status.Update(plugin.Object, graph.Progress{})
		}
	}
	for class, want := range map[string]string{"sluice": "name:key-auth", "other": "!name:key-auth"} {
		config := graphtest.Config
		config.IngressClass = class
		s = newScenario(t, config)
		s.graph.Set(plugin.Ref, plugin.Object)
		s.check(want)
	}
}
