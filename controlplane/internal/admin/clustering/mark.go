package clustering

import (
	"net/http"
	"net/netip"
	"net/url"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/health"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// markHealth returns a handler that manually marks a target, or one of its addresses, as healthy or
// unhealthy. The mark is stored in the configuration, so it also applies to data planes that start
// later.
func (a *api) markHealth(healthy bool) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		upstreams := a.o.Kinds.ByKind(rest.KindUpstreams)
		targets := a.o.Kinds.ByKind(rest.KindTargets)
		marks := a.o.Kinds.ByKind(rest.KindMarks)
		if upstreams == nil || targets == nil || marks == nil {
			return rest.Response{}, rest.ErrNotFound
		}

		upstream, err := c.FindEntity(upstreams, c.Params[0])
		if err != nil {
			return rest.Response{}, err
		}
		id, _ := upstream["id"].(string)
		target, err := c.Catalog().Get(c.Ctx, targets, rest.ParseKey(c.Params[1]), catalog.Scope{Field: "upstream", ParentID: id})
		if err != nil {
			return rest.Response{}, rest.MapNotFound(err, targets, c.Params[1])
		}
		targetID, _ := target["id"].(string)

		address := ""
		if len(c.Params) > 2 {
			if address, err = parseMarkAddress(target, c.Params[2]); err != nil {
				return rest.Response{}, err
			}
		}

		at, err := nextMarkTime(c, marks, targetID)
		if err != nil {
			return rest.Response{}, err
		}
		in := schema.Object{"target": schema.Object{"id": targetID}, "healthy": healthy, "at": at}
		if address != "" {
			in["address"] = address
		}

		key := catalog.Key{ID: uuids.V5(healthMarkUUIDNamespace, []byte(targetID+" "+address)).String()}
		written, err := c.Catalog().Upsert(c.Ctx, marks, key, catalog.Scope{}, in)
		if err != nil {
			return rest.Response{}, err
		}
		return c.FinishWrite(written.Position, rest.Response{Status: http.StatusNoContent})
	}
}

// healthMarkUUIDNamespace is the UUID namespace for the ids of manual health marks. An id is derived from the
// target and address, so each has at most one mark.
var healthMarkUUIDNamespace = uuid.MustParse("b5a7c2f4-6f0e-4b53-9d0e-0a7b5a3f1c86")

// nextMarkTime returns a Unix time in milliseconds that is later than all existing health marks of a
// target.
func nextMarkTime(c *rest.Call, marks *entity.Def, target string) (int64, error) {
	at := time.Now().UnixMilli()
	o := catalog.ListOptions{Scope: catalog.Scope{Field: "target", ParentID: target}, Size: rest.MaxPageSize}
	for {
		page, err := c.Catalog().List(c.Ctx, marks, o)
		if err != nil {
			return 0, err
		}
		for _, m := range page.Entities {
			if before, ok := m["at"].(int64); ok && before >= at {
				at = before + 1
			}
		}
		o.Offset = page.Next
		if page.Next == "" {
			return at, nil
		}
	}
}

// parseMarkAddress parses the address in the path: ip:port, or an IP that takes the target's port. For an
// IP target it must be the target's own address. The target's hostname means all addresses and yields
// "".
func parseMarkAddress(target schema.Object, text string) (string, error) {
	if plain, err := url.PathUnescape(text); err == nil {
		text = plain
	}

	host, port := health.TargetAddress(target)
	addrPort, err := netip.ParseAddrPort(text)
	if err != nil {
		ip, ipErr := netip.ParseAddr(trimBrackets(text))
		if ipErr != nil {
			if text == host || text == target["target"] {
				return "", nil
			}
			return "", rest.NewError(http.StatusBadRequest, "address: "+text+" is not an IP address with an optional port")
		}
		addrPort = netip.AddrPortFrom(ip, uint16(port))
	}

	if own, err := netip.ParseAddr(trimBrackets(host)); err == nil && netip.AddrPortFrom(own, uint16(port)) != addrPort {
		return "", rest.ErrNotFound
	}
	return addrPort.String(), nil
}

func trimBrackets(host string) string {
	if len(host) > 1 && host[0] == '[' && host[len(host)-1] == ']' {
		return host[1 : len(host)-1]
	}
	return host
}
