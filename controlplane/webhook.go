package controlplane

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/connlimit"
	"github.com/sluice-gateway/sluice/shared/lifecycle"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// webhookTimeout bounds reading an admission review, and responding to it.
const webhookTimeout = 10 * time.Second

// listenWebhook opens the listeners of the admission webhook.
func (c *ControlPlane) listenWebhook() error {
	limiter := newConnLimiter(settings.StatusServer)
	config := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: c.webhookCertificate}
	for _, l := range c.s.Listeners("kubernetes_webhook_listen") {
		if c.kubernetes == nil {
			return errors.New("kubernetes_webhook_listen requires kubernetes_controller = on")
		}
		if _, err := c.webhookCertificate(nil); err != nil {
			return err
		}
		listener, err := net.Listen(l.Family(), l.Address)
		if err != nil {
			return fmt.Errorf("kubernetes_webhook_listen: %w", err)
		}
		c.onClose(func() error { _ = listener.Close(); return nil })
		c.log.Info("admission webhook listening", "address", listener.Addr().String())
		server := &http.Server{
			Handler: c.kubernetes.Webhook(), ConnState: connlimit.ConnState, ErrorLog: c.log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
			ReadTimeout: webhookTimeout, WriteTimeout: webhookTimeout, IdleTimeout: 2 * time.Minute,
		}
		c.webhooks = append(c.webhooks, lifecycle.HTTP("admission webhook", server, tls.NewListener(limiter.Listener(listener), config)))
	}
	return nil
}

// webhookCertificate reads the files for each handshake, so that a renewal needs no restart.
func (c *ControlPlane) webhookCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair, err := tls.LoadX509KeyPair(c.s.Path("kubernetes_webhook_cert"), c.s.Path("kubernetes_webhook_cert_key"))
	if err != nil {
		return nil, fmt.Errorf("kubernetes_webhook_cert and kubernetes_webhook_cert_key: %w", err)
	}
	return &pair, nil
}
