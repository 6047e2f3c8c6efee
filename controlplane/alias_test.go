package controlplane_test

import (
	"io"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane"
)

// make api-check does not look behind aliases of internal types. These uses of their released members must compile.
var (
	_ = controlplane.JoinToken{} == controlplane.JoinToken{Life: time.Hour, Uses: 1, Comment: "", Address: ""}
	_ = controlplane.Migration{
		From: "", Header: http.Header{}, CACert: "", Workspace: "", KongVersion: "", SkipPlugins: []string{},
		DryRun: true, Output: "", Report: io.Discard, Progress: io.Discard,
	}
	_ interface{ IsURL() bool } = new(controlplane.Migration)
)
