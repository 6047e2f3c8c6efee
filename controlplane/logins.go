package controlplane

import (
	"context"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/login"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// openLogins applies admin_gui_auth. Invalid settings disable logins instead of failing the start, because
// earlier releases ignored them and tokens still protect the Admin API.
func (c *ControlPlane) openLogins(ctx context.Context) error {
	method := c.s.String("admin_gui_auth")
	if method == "" || !c.s.Bool("enforce_rbac") {
		return nil
	}

	ctx = audit.WithRequest(ctx, &audit.Request{UserName: "control plane", Path: "start"})
	var err error
	c.logins, err = login.New(ctx, login.Options{
		Method:        method,
		AuthConfig:    c.s.String("admin_gui_auth_conf"),
		SessionConfig: c.s.String("admin_gui_session_conf"),
		InvitationTTL: c.s.Duration("admin_invitation_expiry"),
		Directory:     c.tokens,
		Store:         c.store,
		Roots:         c.roots,
		Logger:        c.log.Named("login"),
		UI:            login.UI{URLs: c.s.List("admin_gui_url"), Path: c.s.String("admin_gui_path"), Listeners: c.s.Listeners("admin_gui_listen")},
	})
	switch {
	case errors.Is(err, store.ErrUnavailable):
		return err
	case err != nil:
		c.log.Warn("admins cannot log in, and the web UI asks for a token", "error", err)
	default:
		c.onClose(c.logins.Close)
	}

	return nil
}
