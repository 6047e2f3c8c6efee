package ops

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/verdict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
)

const (
	// syncTimeout bounds one request, which may hash many passwords and then wait for the nodes.
	syncTimeout = 15 * time.Minute
	// syncTimePerMiB is added for each MiB of the document that is sent.
	syncTimePerMiB = 10 * time.Second
	// largeDocument is the size in bytes from which progress is shown at once.
	largeDocument = 256 << 10
)

// Sync compares files with a gateway's configuration, applies them, or dumps it.
type Sync struct {
	Client *local.Client
	// Paths are files and folders.
	Paths []string
	// Tags selects the entities that have all of them, like _info.select_tags.
	Tags []string
	// SkipConsumers leaves consumers, their groups and what belongs to them alone, like _info.skip_consumers.
	SkipConsumers bool
	// Effect adds what happens to a sample request of each affected route.
	Effect bool
	JSON   bool
	// Messages receives progress, warnings and questions.
	Out, Messages io.Writer
}

// Diff prints what applying the files would change, and returns the number of changes.
func (s Sync) Diff(ctx context.Context) (int, error) {
	p, err := s.preview(ctx)
	if err != nil {
		return 0, err
	}
	if s.JSON {
		return p.Changes, printJSON(s.Out, p.members)
	}
	return p.Changes, p.print(s.Out)
}

func (s Sync) preview(ctx context.Context) (*syncPlan, error) {
	stop := s.showProgress("Reading the files", false)
	files, err := declarative.ReadFiles(ctx, s.Paths)
	stop()
	if err == nil && len(s.Tags) > 0 {
		err = files.SelectTags(s.Tags)
	}
	if err == nil && s.SkipConsumers {
		err = files.SkipConsumers()
	}
	if err != nil {
		return nil, err
	}

	p := &syncPlan{files: files, client: *s.Client}
	stop = s.showProgress("Comparing with the gateway", len(files.JSON) > largeDocument)
	header, body, err := p.post(ctx, "?dry_run=1", s.previewHeader())
	// Without a prefix, an operator can create the file's workspace. Its own users need the prefix.
	if hasStatus(err, http.StatusUnauthorized, http.StatusForbidden) && p.client.Workspace == "" {
		p.client.Workspace = cmp.Or(files.Workspace, access.DefaultWorkspace)
		header, body, err = p.post(ctx, "?dry_run=1", s.previewHeader())
	}
	stop()
	if err != nil {
		return nil, err
	}

	err = errors.Join(json.Unmarshal(body, p), json.Unmarshal(body, &p.members))
	if err != nil || p.Fingerprint == "" {
		return nil, errNoSync
	}
	if p.Deleted > 0 && !files.HasList() {
		return nil, errors.New(`the files list no entities, so everything in their scope would be deleted; to do that, add "services: []"`)
	}

	s.reportWarnings(p, header, files.Locate)
	return p, nil
}

// reportWarnings prints the warnings and problems of a dry run. locate adds the file and line to a warning.
func (s Sync) reportWarnings(p *syncPlan, header http.Header, locate func(string) string) {
	v := verdict.Verdict{Warnings: []string{}, Problems: p.Problems, ProblemsIncomplete: p.ProblemsIncomplete}
	for _, line := range header.Values(rest.HeaderWarning) {
		v.Warnings = append(v.Warnings, locate(line))
	}
	v.Print(s.Messages)
	p.members["warnings"] = v.Warnings
}

// post sends the document, and adds files and lines to the errors in it.
func (p *syncPlan) post(ctx context.Context, query string, header http.Header) (_ http.Header, body json.RawMessage, err error) {
	timeout := syncTimeout + time.Duration(len(p.files.JSON)>>20)*syncTimePerMiB
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	header, err = p.client.Send(ctx, http.MethodPost, p.client.InWorkspace(rest.PathSync+query), header, bytes.NewReader(p.files.JSON), &body)
	return header, body, explainMissingSync(locateInDocument(p.files, err))
}

var errNoSync = errors.New("the server has no " + rest.PathSync + ": check --admin-url")

func explainMissingSync(err error) error {
	if hasStatus(err, http.StatusNotFound) && !errors.Is(err, rest.ErrNoWorkspace) {
		return errNoSync
	}
	return err
}

func hasStatus(err error, statuses ...int) bool {
	refused, ok := errors.AsType[*local.ResponseError](err)
	return ok && slices.Contains(statuses, refused.Status)
}

func (s Sync) say(format string, args ...any) { _, _ = fmt.Fprintf(s.Messages, format+"\n", args...) }

// showProgress names a step every two seconds until stop is called.
func (s Sync) showProgress(step string, atOnce bool) (stop func()) {
	if atOnce {
		s.say("%s...", step)
	}

	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		began := time.Now()
		tick := time.NewTicker(2 * time.Second)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				s.say("%s... %v", step, time.Since(began).Round(time.Second))
			}
		}
	})

	return func() {
		close(done)
		wg.Wait()
	}
}
