package pdk

import "slices"

// Detach returns a copy of x for work that continues after the exchange ends. The copy shares no string
// memory with x. It includes the request, the routing and upstream state and the response headers. It
// omits trailers, the trace, the per-plugin state of [Exchange.Slot], and all bodies except a buffered
// upstream response. The caller must call Reset on the copy when done.
//
// The copy is charged to the memory budget separately from x. If its Overloaded method returns an
// error, the response body did not fit in the budget and was omitted.
//
// For bundled plugins.
func (x *Exchange) Detach() *Exchange {
	d := &Exchange{
		Request:            x.Request,
		Upstream:           x.Upstream,
		Response:           x.Response,
		Route:              x.Route,
		Service:            x.Service,
		Consumer:           x.Consumer,
		Credential:         x.Credential,
		ConsumerGroups:     slices.Clone(x.ConsumerGroups),
		Groups:             slices.Clone(x.Groups),
		MatchedPrefix:      x.MatchedPrefix,
		View:               x.View,
		Errors:             x.Errors,
		Workspace:          x.Workspace,
		WorkspaceName:      x.WorkspaceName,
		ID:                 x.ID,
		Revision:           x.Revision,
		DefaultWorkspaceID: x.DefaultWorkspaceID,
		Countries:          x.Countries,
		Start:              x.Start,
		AccessDone:         x.AccessDone,
		UpstreamSent:       x.UpstreamSent,
		UpstreamFirst:      x.UpstreamFirst,
		HeaderDone:         x.HeaderDone,
		Done:               x.Done,
		Tries:              slices.Clone(x.Tries),
		Source:             x.Source,
		Waited:             x.Waited,
		Relayed:            x.Relayed,
		Secrets:            x.Secrets.Clone(),
		exited:             x.exited,
		forwarded:          x.forwarded,
		hasForwarded:       x.hasForwarded,
		caller:             x.caller.clone(),
	}
	d.upstreamLength.Store(x.upstreamLength.Load())

	cloneStrings := func(texts ...*string) {
		for _, s := range texts {
			*s = d.Text.Concat(*s)
		}
	}
	cloneHeader := func(to, from *Header) {
		*to = Header{fields: slices.Clone(from.fields), names: from.names}
		for i := range to.fields {
			cloneStrings(&to.fields[i].Name, &to.fields[i].Value)
		}
	}

	req := &d.Request
	up := &d.Upstream
	resp := &d.Response
	cloneStrings(&req.Method, &req.SentMethod, &req.Scheme, &req.Host, &req.RawPath, &req.Path, &req.RawQuery)
	cloneStrings(&req.ReceivedURI, &req.RawHeader, &req.SNI, &req.ForwardedProto, &req.ForwardedHost)
	cloneStrings(&up.Scheme, &up.Host, &up.HostHeader, &up.OpenHost, &up.Method, &up.Path, &up.FixedPath, &up.RawQuery, &resp.Reason)
	cloneStrings(&d.Credential.ID, &d.Credential.Authority, &d.Credential.ConsumerID, &d.Credential.Key, &d.Credential.Token, &d.Credential.Secret)
	cloneStrings(&d.MatchedPrefix, &d.Workspace, &d.WorkspaceName, &d.DefaultWorkspaceID, &d.ID)
	f := &d.forwarded
	cloneStrings(&f.For, &f.Proto, &f.Host, &f.Port, &f.Path, &f.Prefix)

	for i := range d.Groups {
		cloneStrings(&d.Groups[i])
	}
	for i := range d.Tries {
		cloneStrings(&d.Tries[i].Address, &d.Tries[i].Host, &d.Tries[i].Err, &d.Tries[i].Reason)
	}

	for i := range x.Captures.Values {
		d.Captures.Values = append(d.Captures.Values, d.Text.Concat(x.Captures.Values[i]))
	}
	for i := range x.Captures.Names {
		d.Captures.Names = append(d.Captures.Names, d.Text.Concat(x.Captures.Names[i]))
	}
	d.Captures.Absent = x.Captures.Absent

	cloneHeader(&req.Header, &x.Request.Header)
	cloneHeader(&req.logHeader, &x.Request.logHeader)
	cloneHeader(&resp.Header, &x.Response.Header)
	if x.hasUpstreamHeader {
		d.keepUpstreamHeader(x.upstreamHeader.fields)
	}

	req.Body = nil
	req.Buffered = nil
	req.Trailer = Header{}
	req.PrivatePools = nil
	resp.Body = nil
	resp.Buffered = nil
	resp.Trailer = Header{}

	d.SetBudget(x.memory.budget)
	if up.BufferResponse {
		if err := d.Reserve(int64(len(x.Response.Buffered))); err == nil {
			resp.Buffered = slices.Clone(x.Response.Buffered)
		}
	}
	return d
}
