package rest

import (
	"encoding/json"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
)

const (
	headerReasons = "X-Sluice-Refused-Reasons"
	// maxReasonsHeader limits the size of the reasons header in bytes, so that all response headers fit
	// in nginx's default 4 KiB proxy buffer.
	maxReasonsHeader = 1600
)

// CanReadDataPlanes reports whether the caller may read /clustering/data-planes, which names entities
// of all workspaces.
func (c *Call) CanReadDataPlanes() bool {
	g := c.Caller.Grant
	return g == nil || g.Principal.Allows(access.Attributes{Action: access.Read, Area: access.Operations, Path: []string{"clustering", "data-planes"}})
}

// reasonsHeader returns why nodes rejected a write, as an ASCII JSON array, or "" if there are no
// reasons. A caller who cannot read the data planes gets only the entities that the revision wrote in
// its workspace.
func (c *Call) reasonsHeader(reasons []heldback.Entity) string {
	type reason struct {
		heldback.Refusal
		Outcome string `json:"outcome"`
	}

	all := c.CanReadDataPlanes()
	list := ""
	for i := range reasons {
		e := &reasons[i]
		isOwn := e.Written && e.Workspace == c.WorkspaceID
		if !all && !isOwn && e.Outcome != heldback.OutcomeUnknown {
			continue
		}

		var item strings.Builder
		encoder := json.NewEncoder(&item)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(reason{heldback.Refusal{ // strings always encode
			Kind:    toASCII(e.Kind, 64),
			ID:      toASCII(e.ID, 64),
			Name:    toASCII(e.Name, 128),
			Field:   toASCII(e.Field, 128),
			Message: toASCII(e.Message, 320),
		}, toASCII(e.Outcome, 16)})
		if len(list)+item.Len() >= maxReasonsHeader {
			break
		}
		list += "," + strings.TrimSpace(item.String())
	}

	if list == "" {
		return ""
	}
	return "[" + list[1:] + "]"
}

// toASCII replaces everything but printable ASCII in s and truncates it to limit bytes.
func toASCII(s string, limit int) string {
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, s)
	return s[:min(len(s), limit)]
}
