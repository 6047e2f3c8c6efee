package kong

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// PluginChecks also validate the plugins that nothing names yet, unless they have another class.
var PluginChecks = []*graph.Translator{
	graph.NewTranslator("check-plugin", kinds.KongPlugin, checkPlugin),
	graph.NewTranslator("check-cluster-plugin", kinds.KongClusterPlugin, checkPlugin),
}

func checkPlugin(v *graph.View, p *kinds.Plugin) {
	classless := p.Namespace != "" && p.Annotations["kubernetes.io/ingress.class"] == ""
	if classless || inClass(v, p) {
		loadPlugin.Call(v, graph.NameOf(p))
	}
}
