package kubernetes

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/gateway"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
)

// translators returns every translator that the controller runs.
func translators() []*graph.Translator {
	return slices.Concat(
		backend.Translators,
		gateway.Translators,
		ingress.Translators,
		ingress.StreamTranslators,
		kong.Translators,
	)
}
