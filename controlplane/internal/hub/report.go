package hub

import (
	"encoding/json"
	"slices"
	"time"
)

// Facts are what a node says of its own accord. What it has not said is nil.
type Facts struct {
	Balancer      *BalancerReport      `json:"balancer"`
	Configuration *ConfigurationReport `json:"configuration"`
	Integrity     *IntegrityReport     `json:"integrity"`
	// Draining tells that the node asks to get no more requests.
	Draining bool `json:"draining"`
	// Waiting is nil when no request waits.
	Waiting *WaitingReport `json:"waiting,omitempty"`
}

// WaitingReport lists the requests that had no response at At, which the hub sets.
type WaitingReport struct {
	Groups []Waiting `json:"groups"`
	At     time.Time `json:"at"`
}

// Waiting is a number of requests of one route that have had no response for whole Seconds.
type Waiting struct {
	Workspace string `json:"workspace,omitempty"`
	Route     string `json:"route"`
	Seconds   uint16 `json:"seconds"`
	Requests  uint32 `json:"requests"`
}

// ConfigurationReport is what a node says about the configuration that it serves.
type ConfigurationReport struct {
	// Entities and Routes are how many there are, DiskBytes what the disk cache takes.
	Entities  int64 `json:"entities"`
	Routes    int64 `json:"routes"`
	DiskBytes int64 `json:"disk_bytes"`
}

// BalancerReport is what a node says of its own accord about the targets that it has.
type BalancerReport struct {
	// Upstreams and Targets are how many there are.
	Upstreams int `json:"upstreams"`
	Targets   int `json:"targets"`
	// Unhealthy is how many targets do not get requests; Troubles are those, the first
	// hundreds of them.
	Unhealthy int       `json:"unhealthy"`
	Troubles  []Trouble `json:"troubles"`
}

// Trouble is a target that does not get requests on a node.
type Trouble struct {
	// Upstream and Target are ids.
	Upstream string `json:"upstream"`
	Target   string `json:"target"`
	// Health is UNHEALTHY or DNS_ERROR, Since when, in seconds since 1970, Why and Detail
	// the reason.
	Health string `json:"health"`
	Since  int64  `json:"since"`
	Why    string `json:"why"`
	Detail string `json:"detail"`
}

// IntegrityReport is what a node says of faults in its own memory, when there were any.
type IntegrityReport struct {
	// Found are the entities that were not what was applied, Repaired those that are again.
	Found    int `json:"found"`
	Repaired int `json:"repaired"`
	// Kind and ID name the last one, Message says what was wrong, At when it was found, in
	// seconds since 1970.
	Kind    string `json:"kind"`
	ID      string `json:"id"`
	Message string `json:"message"`
	At      int64  `json:"at"`
}

const (
	// maxReport bounds what is taken of a node, in bytes, maxTroubles and maxDetail what
	// is kept of it.
	maxReport   = 256 << 10
	maxTroubles = 1000
	maxDetail   = 256
	maxWaiting  = 300
)

// report reads what a beat says: nothing when it can not be read.
func report(b []byte) (r Facts) {
	if len(b) == 0 || len(b) > maxReport || json.Unmarshal(b, &r) != nil {
		return Facts{}
	}
	if i := r.Integrity; i != nil {
		for _, s := range []*string{&i.Kind, &i.ID, &i.Message} {
			*s = (*s)[:min(len(*s), maxDetail)]
		}
	}
	if w := r.Waiting; w != nil {
		w.Groups = slices.DeleteFunc(w.Groups, func(g Waiting) bool { return len(g.Workspace)+len(g.Route) > maxDetail })
		w.Groups = slices.Clone(w.Groups[:min(len(w.Groups), maxWaiting)])
	}
	out := r.Balancer
	if out == nil {
		return r
	}
	out.Troubles = out.Troubles[:min(len(out.Troubles), maxTroubles)]
	for i := range out.Troubles {
		t := &out.Troubles[i]
		for _, s := range []*string{&t.Upstream, &t.Target, &t.Health, &t.Why, &t.Detail} {
			*s = (*s)[:min(len(*s), maxDetail)]
		}
	}
	return r
}
