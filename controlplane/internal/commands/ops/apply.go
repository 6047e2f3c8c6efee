package ops

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/rollout"
)

const applyQuestion = "Apply these changes? [y/N] "

// Apply makes a gateway's configuration match files.
type Apply struct {
	Sync

	// Answers provides the user's confirmation; nil applies without asking.
	Answers *bufio.Reader
	// WaitTimeout is how long the data planes have to apply the change.
	WaitTimeout time.Duration
	// Stages makes the change a rollout, unless it is empty.
	Stages []rollout.Stage
}

// Run shows the diff, asks for confirmation and applies it. Without changes it still waits for the data
// planes, because an earlier run may have stored the files and then failed.
func (a Apply) Run(ctx context.Context) error {
	p, err := a.preview(ctx)
	if err != nil {
		return err
	}
	if err := a.show(p); err != nil {
		return err
	}
	answer := a.ask(p, applyQuestion)
	if err := requireYes(answer); err != nil {
		return err
	}

	if len(a.Stages) > 0 && p.Changes > 0 {
		a.say("Rolling out. An interrupt does not abort the rollout; see \"rollout list\".")
		request := map[string]any{"config": json.RawMessage(p.files.JSON), "fingerprint": p.Fingerprint, "stages": a.Stages}
		err = Rollouts{Client: &p.client, JSON: a.JSON, Wait: true, Out: a.Out}.callAndPrint(ctx, http.MethodPost, "", request)
		err = locateInDocument(p.files, err)
	} else {
		err = a.commit(ctx, p)
	}
	if hasStatus(err, http.StatusPreconditionFailed) {
		return fmt.Errorf("%w; nothing was applied, so run apply again", err)
	}
	return err
}

// show prints the diff, unless the output is JSON and nobody is asked.
func (a Apply) show(p *syncPlan) error {
	switch {
	case !a.JSON:
		return p.print(a.Out)
	case a.Answers != nil:
		return p.print(a.Messages)
	}
	return nil
}

// ask returns the user's answer in lower case, or "yes" if there is nothing to ask.
func (a Apply) ask(p *syncPlan, question string) string {
	if a.Answers == nil || p.Changes == 0 {
		return "yes"
	}
	_, _ = fmt.Fprint(a.Messages, question)
	answer, err := a.Answers.ReadString('\n')
	if err != nil {
		a.say("")
	}
	return strings.ToLower(strings.TrimSpace(answer))
}

func requireYes(answer string) error {
	if answer != "y" && answer != "yes" {
		return errors.New("nothing was applied: answer y, or pass --yes")
	}
	return nil
}

func (a Apply) commit(ctx context.Context, p *syncPlan) error {
	stop := a.showProgress("Applying and waiting for the data planes", len(p.files.JSON) > largeDocument)
	header, _, err := p.post(ctx, "?fingerprint="+url.QueryEscape(p.Fingerprint), waitHeader(a.WaitTimeout))
	stop()
	if err != nil {
		return err
	}
	return a.reportApplied(p, header)
}

// reportApplied prints the outcome of a write, and fails unless all data planes serve it.
func (a Apply) reportApplied(p *syncPlan, header http.Header) error {
	d, err := readDelivery(header)
	if err != nil {
		return err
	}

	if a.JSON {
		p.members["revision"] = d.revision
		p.members["nodes"] = map[string]int{"applied": d.applied, "total": d.total}
		err = printJSON(a.Out, p.members)
	} else if p.Changes > 0 {
		_, err = fmt.Fprintf(a.Out, "Applied %s.\n", d)
	}
	return cmp.Or(d.check(), err)
}

// Watch calls Run at the start and after each change of the files; see watchFiles.
func (a Apply) Watch(ctx context.Context, report func(error)) {
	watchFiles(ctx, func() []string { return a.Paths }, a.Run, report, a.Messages)
}
