package nodereport

import "slices"

// maxLosses bounds Report.Losses.
const maxLosses = 100

// Loss counts the last minute's requests that matched no route, and would have matched Route before a write. With a
// Certificate, it counts the failed handshakes of a server name whose certificate the write has changed.
type Loss struct {
	// Route and Service, or Certificate, are the IDs from before the write. Name is the route's, or the server name.
	Route       string `json:"route,omitempty"`
	Service     string `json:"service,omitempty"`
	Certificate string `json:"certificate,omitempty"`
	Name        string `json:"name,omitempty"`
	Workspace   string `json:"workspace,omitempty"`
	// The write took the node from revision From to Revision.
	From     uint64 `json:"from"`
	Revision uint64 `json:"revision"`
	// Age and Lasted are the seconds from the write until the report, and until the last of Requests.
	Age    uint32 `json:"age"`
	Lasted uint32 `json:"lasted"`
	// ByPath counts those of Requests that matched a path other than "/". Handshakes includes those that succeeded.
	Requests   uint32 `json:"requests"`
	ByPath     uint32 `json:"by_path,omitempty"`
	Handshakes uint32 `json:"handshakes,omitempty"`
}

func (l Loss) textSize() int {
	return len(l.Route) + len(l.Service) + len(l.Certificate) + len(l.Name) + len(l.Workspace)
}

func truncateLosses(list []Loss) []Loss {
	list = slices.DeleteFunc(list, func(l Loss) bool { return l.textSize() > 2*maxDetail })
	return slices.Clone(list[:min(len(list), maxLosses)])
}
