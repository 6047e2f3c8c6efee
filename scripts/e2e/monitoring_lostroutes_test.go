package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// It mostly waits, for faults of about 45 seconds. Package alerts tests the timing.
func TestAlertsNameWhatADeployBroke(t *testing.T) {
	t.Parallel()
	receiver := &logReceiver{t: t}
	c := newCluster(t, 1, "--alert_webhook_url", "http://"+receiver.listenHTTP())
	n := c.nodes[0]
	backend := newEcho(t, "up").URL
	paths := []string{"orders", "billing", "moved", "locked", "renamed"}
	for _, name := range paths {
		c.addService(name, backend, "/"+name)
	}
	empty := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(empty.Close)
	other := c.must("POST", "/services", object{"name": "empty", "url": empty.URL}, 201).text("id")

	cert, key := selfSignedPEMPair(t, "shop.test")
	certificate := c.must("POST", "/certificates", object{"cert": cert, "key": key, "snis": []string{"shop.test"}}, 201, waitForAll).text("id")
	browser := tls.Dialer{Config: &tls.Config{ServerName: "shop.test", RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}}
	browser.Config.RootCAs.AppendCertsFromPEM([]byte(cert))

	callAll := func() {
		for _, path := range append(paths, ".env") {
			n.try("GET", "/"+path, nil)
		}
		time.Sleep(250 * time.Millisecond) // slow clients
	}
	for range 40 {
		callAll()
	}

	// write returns the revision of a write.
	write := func(method, path string, body any, status int) (revision string) {
		return c.must(method, path, body, status, waitForAll).header.Get("X-Sluice-Revision")
	}
	orders := write("DELETE", "/routes/orders", nil, 204)
	billing := write("PATCH", "/routes/billing", object{"paths": []string{"/typo"}}, 200)
	write("PATCH", "/routes/moved", object{"service": object{"id": other}}, 200)
	write("POST", "/services/locked/plugins", object{"name": "key-auth"}, 201)
	write("DELETE", "/routes/renamed", nil, 204)
	callAll()
	write("POST", "/services/renamed/routes", object{"name": "new-name", "paths": []string{"/renamed"}}, 201)
	names := write("DELETE", "/certificates/"+certificate, nil, 204)

	reason := "no route matched; before revision " + orders + ", route orders did"
	id := n.must("GET", "/orders", nil, 404).header.Get("X-Kong-Request-Id")
	expectAllWords(t, c.cli().must("requests", id), reason)

	undo := func(revision string) string { return ". To undo that: `sluice rollback --only " + revision + "`" }
	wanted := []string{
		"Route lost its requests (error): `route orders`", undo(orders),
		"Route lost its requests (error): `route billing`", undo(billing),
		"Requests refused (error): `service empty`", "Refused by the backend",
		"Requests refused (error): `service locked`", "Refused by the plugin `key-auth`",
		"Certificate lost its clients", "such as shop.test", undo(names),
	}
	eventually(t, 3*time.Minute, func() (err error) {
		callAll()
		if conn, dialErr := browser.DialContext(t.Context(), "tcp", n.tls); dialErr == nil {
			t.Fatal("the certificate is still served; closing the connection:", conn.Close())
		}
		for _, text := range wanted {
			err = errors.Join(err, receiver.check(text))
		}
		return err
	}, c.control)

	if receiver.count("route renamed") > 0 {
		t.Error("a route that was created again was posted")
	}
	c.cli().must("rollback", "--only", orders, "--yes")
	n.awaitStatus("/orders", 200)
}
