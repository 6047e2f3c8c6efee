package pemdata_test

import (
	"encoding/pem"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pemdata"
	"github.com/sluice-gateway/sluice/shared/tlsutil"
)

func TestByteOrderMarks(t *testing.T) {
	const mark = "\ufeff"
	cert, key, err := tlsutil.Generate("a", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	chain, err := pemdata.ParseCertificates(mark + string(cert) + mark + string(cert))
	if len(chain) != 2 {
		t.Errorf("ParseCertificates = %d certificates, %v, want 2", len(chain), err)
	}
	if _, err := pemdata.ParseKey(mark + string(key)); err != nil {
		t.Error(err)
	}
}

func TestMLDSAKeyIsRefused(t *testing.T) {
	const pkcs8Header = "\x30\x34\x02\x01\x00\x30\x0b\x06\x09\x60\x86\x48\x01\x65\x03\x04\x03\x11\x04\x22\x80\x20"
	seed := make([]byte, 32)
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: append([]byte(pkcs8Header), seed...)})
	if key, err := pemdata.ParseKey(string(text)); err == nil {
		t.Errorf("ParseKey = %T, want an error", key)
	}
}
