package ops

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/verdict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
)

// Dump writes the selected entities to a file, or to s.Out for "-". noIDs omits the IDs that it can.
// It writes nothing until it has the whole dump, because applying a part of one would delete the rest.
func (s Sync) Dump(ctx context.Context, file string, noIDs bool) error {
	stop := s.showProgress("Reading the configuration", false)
	dump, warnings, err := s.downloadDump(ctx, noIDs)
	stop()
	if err != nil {
		return err
	}

	v := verdict.Verdict{Warnings: warnings}
	v.Print(s.Messages)

	write := dump.WriteYAML
	if s.JSON {
		write = dump.WriteIndentedJSON
	}
	if file == stdio {
		return write(s.Out)
	}
	return atomicfile.CreateFunc(file, 0o600, write) // it contains credentials
}

func (s Sync) downloadDump(ctx context.Context, noIDs bool) (dump *declarative.DumpFile, warnings []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	const mediaType = "application/json"
	query := url.Values{"tags": s.Tags, "skip_consumers": {strconv.FormatBool(s.SkipConsumers)}, "no_ids": {strconv.FormatBool(noIDs)}}
	path := rest.PathSync + "?" + query.Encode()
	response, err := s.Client.Download(ctx, s.Client.InWorkspace(path), mediaType)
	if hasStatus(err, http.StatusForbidden) && s.Client.Workspace == "" {
		response, err = s.Client.Download(ctx, "/"+access.DefaultWorkspace+path, mediaType)
	}
	if err != nil {
		return nil, nil, explainMissingSync(err)
	}
	defer func() { _ = response.Body.Close() }()

	dump, err = declarative.ReadDump(response.Body)
	if err != nil {
		return nil, nil, fmt.Errorf("read the control plane's response: %w", err)
	}
	return dump, response.Header.Values(rest.HeaderWarning), nil
}
