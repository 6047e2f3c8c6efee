// Package correlationid implements the correlation-id plugin, which adds an ID header to requests that
// lack one, so that they can be correlated with the upstream's logs.
package correlationid

import (
	"crypto/rand"
	"encoding/hex"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the correlation-id plugin.
var Plugin = &pdk.Plugin{
	Name:         "correlation-id",
	Priority:     100001,
	Role:         pdk.RoleOptional,
	CacheNeutral: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits:       trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads},
}

var pluginSchema = &schema.Schema{
	Name: "correlation-id",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "header_name", Type: schema.String, Default: "Kong-Request-ID"}.
				Described("Request header for the ID. A value that the client sent is kept."),
			schema.OneOf("uuid", "uuid#counter", "tracker").Named("generator").Defaults("uuid#counter").AsRequired().
				Described("ID format: a random UUID, a per-process UUID with a counter, or a tracker made of connection details and the time."),
			schema.Field{Name: "echo_downstream", Type: schema.Boolean, Default: false, Required: true}.
				Described("Also return the ID to the client, in the same header."),
		).With(schema.Public, "header_name"),
	},
}

type config struct {
	HeaderName     string `json:"header_name"`
	Generator      string `json:"generator"`
	EchoDownstream bool   `json:"echo_downstream"`
}

// processID and counter are shared by all configs in this process.
var (
	processID = uuid.New().String()
	counter   atomic.Uint64
)

type plugin struct {
	config
	slot int
	// responseHeader is the name of the header in responses.
	responseHeader string
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	if c.HeaderName == "" {
		return pdk.Phases{}, nil // header_name is null
	}
	p := &plugin{config: c, responseHeader: pdk.Hyphenate(c.HeaderName)}
	phases := pdk.Phases{Access: p.access}
	if c.EchoDownstream {
		p.slot = env.Slot()
		phases.HeaderFilter = p.headerFilter
	}
	return phases, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	id := x.Request.Header.Get(p.HeaderName)
	if id == "" {
		id = p.generateID(x)
		x.Request.Header.Set(p.HeaderName, id)
	}
	x.SetLogText("correlation_id", id)
	if p.EchoDownstream {
		e, _ := echoedIDPool.Get().(*echoedID)
		e.id = id
		*x.Slot(p.slot) = e
	}
	return nil
}

// echoedID carries the ID from the access phase to the header filter. It is pooled, because storing a
// string in an exchange slot would allocate.
type echoedID struct{ id string }

var echoedIDPool = sync.Pool{New: func() any { return new(echoedID) }}

func (p *plugin) generateID(x *pdk.Exchange) string {
	switch p.Generator {
	case "uuid":
		var b [16]byte
		_, _ = rand.Read(b[:])
		b[6] = b[6]&0x0f | 0x40 // version 4
		b[8] = b[8]&0x3f | 0x80 // RFC 9562 variant

		out := x.Text.Reserve(36)
		for i, part := range [][]byte{b[:4], b[4:6], b[6:8], b[8:10], b[10:]} {
			if i > 0 {
				out = append(out, '-')
			}
			out = hex.AppendEncode(out, part)
		}
		return x.Text.Commit(out)
	case "tracker":
		local := x.Request.Local
		out := append(x.Text.Reserve(96), local.Addr().Unmap().String()...)
		out = append(out, '-')
		out = strconv.AppendUint(out, uint64(local.Port()), 10)
		out = append(out, '-')
		out = strconv.AppendInt(out, int64(os.Getpid()), 10)
		out = append(out, '-')
		out = strconv.AppendUint(out, uint64(x.Request.Peer.Port()), 10)
		out = append(out, '-')
		out = strconv.AppendUint(out, counter.Add(1), 10)
		out = append(out, '-')
		out = strconv.AppendFloat(out, float64(x.Start.UnixMilli())/1000, 'f', 3, 64)
		return x.Text.Commit(out)
	default:
		out := append(x.Text.Reserve(len(processID)+21), processID...)
		out = append(out, '#')
		out = strconv.AppendUint(out, counter.Add(1), 10)
		return x.Text.Commit(out)
	}
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	if e, ok := (*x.Slot(p.slot)).(*echoedID); ok {
		x.Response.Header.Set(p.responseHeader, e.id)
		*x.Slot(p.slot) = nil
		e.id = ""
		echoedIDPool.Put(e)
	} else if id := x.Request.Header.Get(p.HeaderName); id != "" {
		x.Response.Header.Set(p.responseHeader, id)
	} else {
		x.Response.Header.Set(p.responseHeader, p.generateID(x))
	}
	return nil
}
