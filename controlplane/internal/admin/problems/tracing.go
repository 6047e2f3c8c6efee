package problems

import (
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (s *summary) inspectTracing(_ schema.Object, p *pdk.Plugin) {
	s.exportsSpans = p.Traits.ExportsSpans
}
