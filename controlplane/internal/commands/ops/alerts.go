package ops

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
)

// SendTestAlert has the control plane post a test message.
func SendTestAlert(ctx context.Context, client *local.Client, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	var result admin.AlertTestResult
	if err := client.Call(ctx, http.MethodPost, "/clustering/alerts/test", nil, &result); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "sent a test message; the receiver responded with %d\n", result.ReceiverStatus)
	return err
}
