package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

var mockBrokerAddress = regexp.MustCompile(`replaced with (127\.0\.0\.1:\d+)\s`)

// setUpKafkaHowTo gives the page librdkafka's mock broker, which speaks Kafka's protocol. It runs inside a kcat.
func setUpKafkaHowTo(h *howTo) {
	t := h.t
	h.install("rsyslogd", "kcat")
	log, err := os.Create(filepath.Join(t.TempDir(), "broker.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()

	broker := exec.CommandContext(t.Context(), testkit.Program(t, "kcat"),
		"-C", "-t", "gateway-logs", "-b", testkit.RefusingAddress(t), "-X", "test.mock.num.brokers=1")
	broker.Stderr = log
	if err := broker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = broker.Wait() }) // the end of the test's context has killed it

	testkit.Eventually(t, func() error {
		said := readDoc(t, log.Name())
		found := mockBrokerAddress.FindStringSubmatch(said)
		if found == nil {
			return errors.New("kcat has not named its broker: " + said)
		}
		h.replace("kafka.example.com:9092", found[1])
		return nil
	})
}
