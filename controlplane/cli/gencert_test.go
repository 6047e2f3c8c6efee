package cli

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// run executes a command line, and returns what it prints on failure as an error.
func run(out io.Writer, args ...string) error {
	var errs strings.Builder
	if Run(Options{Args: args, Stdout: out, Stderr: &errs}) != 0 {
		return errors.New(errs.String())
	}
	return nil
}

func TestGenerateCertificate(t *testing.T) {
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "a.crt"), filepath.Join(dir, "a.key")
	var out bytes.Buffer
	if err := run(&out, "kong", "hybrid", "gen_cert", "-d", "10", cert, key); err != nil {
		t.Fatal(err)
	}
	if want := "cluster_cert: " + cert + "\ncluster_cert_key: " + key + "\n"; out.String() != want {
		t.Errorf("printed %q, want %q", out.String(), want)
	}

	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	if left := time.Until(leaf.NotAfter); left < 9*24*time.Hour || left > 11*24*time.Hour {
		t.Errorf("it lives %v, want ten days", left)
	}

	before, err := os.ReadFile(key)
	if err != nil {
		t.Fatal(err)
	}
	if err := run(&out, "hybrid", "gen_cert", cert, key); err == nil || !strings.Contains(err.Error(), "exists") {
		t.Errorf("without --keep: %v", err)
	}
	if err := run(&out, "hybrid", "gen_cert", "--keep", cert, key); err != nil {
		t.Errorf("with --keep: %v", err)
	}
	if after, err := os.ReadFile(key); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the key was replaced (%v)", err)
	}

	// --keep must fail if only one of the two files exists.
	if err := os.Remove(cert); err != nil {
		t.Fatal(err)
	}
	if err := run(&out, "hybrid", "gen_cert", "--keep", cert, key); err == nil {
		t.Error("a key without its certificate was taken")
	}
}

func TestGenerateRejectsInvalidArguments(t *testing.T) {
	for _, args := range []string{"one", "a b c d", "a b x", "a b 0", "-d", "-d=x a b", "-d -5 a b", "--force a b", "--keep=x a b", "-d 99999 a b"} {
		dir := t.TempDir()
		t.Chdir(dir)
		if code := Run(Options{Args: strings.Fields("hybrid gen_cert " + args), Stdout: io.Discard, Stderr: io.Discard}); code != 2 {
			t.Errorf("gen_cert %s: exit code %d, want 2", args, code)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("gen_cert %s left %v (%v)", args, left, err)
		}
	}
}
