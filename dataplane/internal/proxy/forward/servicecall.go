package forward

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// Post is a plugin's own request to the service; see pdk.ServiceHost.
type Post struct {
	Header *pdk.Header
	Body   []byte
	// Limit is the size of the largest response, in bytes.
	Limit int64
	// Hops is the value of relay.HopsHeader.
	Hops string
	// RealIPHeader is the node's setting. That header is not sent.
	RealIPHeader string
}

// Post sends post on behalf of from, returns the body of a 200 response, and releases the call.
func (u *Call) Post(ctx context.Context, from *pdk.Exchange, post Post) ([]byte, error) {
	x := &pdk.Exchange{
		ID:         from.ID,
		Route:      from.Route,
		Service:    from.Service,
		Workspace:  from.Workspace,
		Consumer:   from.Consumer,
		Request:    pdk.Request{Method: http.MethodPost, Proto: 11, Client: from.Request.Client, PrivatePools: from.Request.PrivatePools},
		Upstream:   from.Upstream,
		Start:      clock.Now(),
		AccessDone: clock.Now(),
	}
	defer x.Reset()
	x.Upstream.Method = http.MethodPost
	x.Upstream.Path = u.Route.Service.Base
	x.Upstream.RawQuery = ""
	x.Upstream.HasQuery = false
	x.SetBody(post.Body)
	x.Request.Header.CopyFrom(post.Header)
	x.Request.Header.DelFunc(func(f *pdk.Field) bool { return headers.DescribesConnection(f.Name, post.RealIPHeader) })
	x.Request.Header.Set(relay.HopsHeader, post.Hops)

	u.Deadlines = &Deadlines{request: ctx}
	u.unreported = true
	defer u.Release()
	u.Run(x, nil) //nolint:contextcheck // u.Deadlines holds the context
	switch {
	case x.Source != pdk.SourceUpstream:
		return nil, fmt.Errorf("call the service: %s", x.Ending.Reason)
	case x.Response.Status != http.StatusOK:
		return nil, &pdk.StatusError{Status: x.Response.Status, Challenge: strings.Clone(x.Response.Header.Get("WWW-Authenticate"))}
	case x.Response.Body == nil:
		return append([]byte(nil), x.Response.Buffered...), nil
	}
	response, err := from.ReadAll(x.Response.Body, x.Response.ContentLength, post.Limit)
	from.ReleaseAfterPhase(int64(cap(response)))
	return response, err
}
