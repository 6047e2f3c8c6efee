package usageapi

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// PathQuotas is the path of the endpoint for the quotas of several consumers.
const PathQuotas = "/usage/quotas"

// maxQuotaConsumers is how many consumers a request to PathQuotas may name.
const maxQuotaConsumers = 50

// quotaParameters lists the names and descriptions of the query parameters of PathQuotas.
var quotaParameters = [][2]string{
	{"consumers", fmt.Sprintf("Up to %d consumer IDs, separated by commas. Required.", maxQuotaConsumers)},
}

// listQuotas serves the quotas for a page of usage. It omits the consumers that do not exist, and those whose
// usage the caller may not read.
func (a *api) listQuotas(c *rest.Call) (rest.Response, error) {
	ids, err := parseConsumerIDs(c.Request.URL.Query())
	if err != nil {
		return rest.Response{}, err
	}

	unrestricted := c.RootCatalog().In(c.WorkspaceID) // a rule may know a consumer by a name that the caller must not see
	visible := visibilityOf(c)
	var reads []*quotaRead
	for _, id := range ids {
		consumer, err := unrestricted.Get(c.Ctx, entity.Consumers, catalog.Key{ID: id}, catalog.Scope{})
		if rest.IsNotFound(err) {
			continue
		}
		if err != nil {
			return rest.Response{}, err
		}
		if !visible.showsCounts(consumer) {
			continue
		}

		credentials, err := a.listCredentials(c, consumer)
		if err != nil {
			return rest.Response{}, err
		}
		read := &quotaRead{consumer: idOf(consumer)}
		for _, credential := range credentials {
			read.credentials = append(read.credentials, idOf(credential))
		}
		reads = append(reads, read)
	}

	a.askNodes(c.Ctx, c, reads)

	data := []any{}
	plugins := newPluginDescriber(c)
	for _, read := range reads {
		quotas, err := plugins.renderQuotas(read.limiters)
		if err != nil {
			return rest.Response{}, err
		}
		data = append(data, schema.Object{
			"consumer": schema.Object{"id": read.consumer}, "quotas": quotas, "quotas_unknown": rest.OrNull(read.unknown),
			"main_quota": mainQuota(quotas),
		})
	}
	return rest.OK(schema.Object{"data": data})
}

func parseConsumerIDs(query url.Values) ([]string, error) {
	for name := range query {
		if name != "consumers" {
			return nil, rest.NewError(http.StatusBadRequest, name+": unknown field")
		}
	}
	ids := strings.Split(strings.Join(query["consumers"], ","), ",")
	for i, id := range ids {
		if i == maxQuotaConsumers || !rest.IsUUID(id) {
			message := fmt.Sprintf("consumers: expected 1 to %d IDs, separated by commas", maxQuotaConsumers)
			return nil, rest.NewError(http.StatusBadRequest, message)
		}
		ids[i] = strings.ToLower(id)
	}
	return ids, nil
}
