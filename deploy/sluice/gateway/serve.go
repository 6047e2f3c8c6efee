package gateway

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/dataplane"
	datacli "github.com/sluice-gateway/sluice/dataplane/cli"
	"github.com/sluice-gateway/sluice/shared/lifecycle"
	"github.com/sluice-gateway/sluice/shared/logging"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// serve runs both planes until a signal arrives or one of them fails.
func serve(ctx context.Context, control, data *settings.Settings, registry *plugins.Registry) error {
	errorLog, err := datacli.OpenErrorLog(data, os.Stderr)
	if err != nil {
		return err
	}
	defer errorLog.Close()
	options := errorLog.Options
	options.Name = "cp"
	logger, err := logging.New(options)
	if err != nil {
		return err
	}
	warnings := slices.Concat(control.Warnings(), data.Warnings())
	slices.Sort(warnings)
	for _, warning := range slices.Compact(warnings) {
		logger.Warn(warning)
	}
	var reload atomic.Pointer[func()]
	ctx, stop := lifecycle.Signals(ctx, func() {
		if fn := reload.Load(); fn != nil {
			(*fn)()
		}
	})
	defer stop()

	plane, err := controlplane.New(ctx, controlplane.Options{Settings: control, Registry: registry, Logger: logger})
	if err != nil {
		return err
	}
	link, err := plane.ListenInProcess()
	if err != nil {
		return errors.Join(err, plane.Close())
	}
	node, err := dataplane.New(dataplane.Options{Settings: data, Registry: registry, Logger: errorLog.Logger, InProcess: link}) //nolint:contextcheck // New takes no context
	if err != nil {
		return errors.Join(err, plane.Close())
	}
	reload.Store(new(func() {
		errorLog.Reopen()
		plane.Reload(ctx)
		node.Reload()
	}))
	return runBoth(ctx, plane, node)
}

// runBoth stops the control plane last: requests that are draining may still need it.
func runBoth(ctx context.Context, plane *controlplane.ControlPlane, node *dataplane.DataPlane) error {
	planeCtx, stopPlane := context.WithCancel(context.WithoutCancel(ctx))
	nodeCtx, stopNode := context.WithCancel(ctx)
	planeDone := make(chan error, 1)
	go func() {
		defer stopNode()
		planeDone <- plane.Run(planeCtx)
	}()
	err := node.Run(nodeCtx)
	stopPlane()
	return errors.Join(err, <-planeDone)
}
