package testkit_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestReservedPortIsGivenOnce(t *testing.T) {
	port, reservation, err := testkit.ReservePort(9100, 500)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reservation.Close() })
	if again, _, err := testkit.ReservePort(port, 1); err == nil {
		t.Errorf("ReservePort(%d, 1) = %d, want an error", port, again)
	}
}

func TestFreeAddressIsNotEphemeral(t *testing.T) {
	const firstEphemeralPort = 32768 // on Linux; it is higher elsewhere

	address := testkit.FreeAddress(t)
	if address.Port >= firstEphemeralPort {
		t.Errorf("FreeAddress() = %v, which any connection can take", address)
	}
	if again, _, err := testkit.ReservePort(address.Port, 1); err == nil {
		t.Errorf("ReservePort(%d, 1) = %d, want an error", address.Port, again)
	}
}
