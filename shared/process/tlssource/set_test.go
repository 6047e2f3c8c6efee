package tlssource

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

const day = 24 * time.Hour

func newSet(t *testing.T, args ...string) *Set {
	t.Helper()
	s, err := settings.Load(settings.Options{Plane: settings.DataPlane, Files: []string{}, Args: args})
	if err != nil {
		t.Fatal(err)
	}
	return New(s, hclog.NewNullLogger())
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func write(path, text string) error { return os.WriteFile(path, []byte(text), 0o600) }

// After any sequence of writes, the last complete pair is in use, and an error is reported exactly if
// the files do not hold it.
func TestFollowUsesLastCompletePair(t *testing.T) {
	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true})
	var pairs []*tlstest.Certificate
	for i := range 3 {
		pairs = append(pairs, tlstest.Issue(t, tlstest.Options{Name: fmt.Sprint(i), Issuer: ca}))
	}

	dir := t.TempDir()
	data := filepath.Join(dir, "..data")
	files := [2]string{filepath.Join(data, "crt"), filepath.Join(data, "key")}
	textOf := func(pair, file int) string { return [2]string{pairs[pair].PEM + ca.PEM, pairs[pair].KeyPEM}[file] }
	swap := func(pair int) { // as the kubelet does
		next := t.TempDir()
		check(t, write(next+"/crt", textOf(pair, 0)), write(next+"/key", textOf(pair, 1)), os.Symlink(next, data+"_tmp"), os.Rename(data+"_tmp", data))
	}

	swap(0)
	set := newSet(t, "--ssl_cert", files[0], "--ssl_cert_key", files[1])
	var inUse tls.Certificate
	check(t, set.Follow("ssl_cert", func(f *Files) error {
		list, err := f.Pairs("ssl_cert", "ssl_cert_key")
		if err == nil {
			inUse = list[0]
		}
		return err
	}))

	const unusable = -1
	random := rand.New(rand.NewPCG(1, 2))
	onDisk, want := [2]int{}, 0
	for step := range 300 {
		pair, file := random.IntN(len(pairs)), random.IntN(2)
		text := textOf(pair, file)
		onDisk[file] = unusable
		switch random.IntN(7) {
		case 0:
			swap(pair)
			onDisk = [2]int{pair, pair}
		case 1:
			check(t, os.RemoveAll(files[file]))
		case 2:
			check(t, write(files[file], text[:len(text)-10-random.IntN(100)]))
		case 3:
			check(t, write(files[file], "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")))
			onDisk[file] = pair
		default:
			check(t, write(files[file], text))
			onDisk[file] = pair
		}

		set.poll()
		if got := inUse.Leaf.Subject.CommonName; got != fmt.Sprint(want) {
			t.Fatalf("step %d: pair %s was loaded before its files had settled", step, got)
		}

		complete := onDisk[0] == onDisk[1] && onDisk[0] != unusable
		if complete {
			want = onDisk[0]
		}
		if random.IntN(2) == 0 {
			set.poll()
		} else if err := set.Reload(); (err == nil) != complete {
			t.Fatalf("step %d: Reload() = %v with the files %v", step, err, onDisk)
		}

		if got := inUse.Leaf.Subject.CommonName; got != fmt.Sprint(want) || len(inUse.Certificate) != 2 {
			t.Fatalf("step %d: pair %s is in use with %d certificates, want pair %d with 2", step, got, len(inUse.Certificate), want)
		}
		if status := set.Statuses()[0]; (status.Error == "") != complete || status.NotAfter == 0 {
			t.Fatalf("step %d: status %+v with the files %v", step, status, onDisk)
		}
	}
}

func TestClusterIdentityExpiry(t *testing.T) {
	now := time.Now()
	issue := func(name string, issuer *tlstest.Certificate, age, left time.Duration) *tlstest.Certificate {
		return tlstest.Issue(t, tlstest.Options{Name: name, CA: true, Issuer: issuer, NotBefore: now.Add(-age), NotAfter: now.Add(left)})
	}
	ca, ending, ended := issue("ca", nil, day, 999*day), issue("ending", nil, 999*day, 10*day), issue("ended", nil, 999*day, -day)
	intermediate := issue("intermediate", ca, 999*day, 10*day)

	for _, c := range []struct {
		name, mode       string
		leaf             *tlstest.Certificate
		chain, cas, want string
	}{
		{"a day's certificate when cert-manager renews it", "pki", issue("n", ca, 16*time.Hour, 8*time.Hour), "", ca.PEM, ""},
		{"a day's certificate that is overdue", "pki", issue("n", ca, 19*time.Hour, 5*time.Hour), "", ca.PEM, "cluster_cert expires"},
		{"a year's certificate with a month left", "pki", issue("n", ca, 335*day, 30*day), "", ca.PEM, ""},
		{"expired", "pki", issue("n", ca, 2*day, -day), "", ca.PEM, "cluster_cert expired"},
		{"not valid yet", "pki", issue("n", ca, -day, 2*day), "", ca.PEM, "cluster_cert is not valid"},
		{"an intermediate that outlives the leaf", "pki", issue("n", intermediate, 0, day), intermediate.PEM, ca.PEM, "cluster_cert expires"},
		{"the old CA is in use", "pki", issue("n", ending, 0, day), "", ending.PEM + ca.PEM, "cluster_ca_cert expires"},
		{"the old CA is left over", "pki", issue("n", ca, 0, day), "", ended.PEM + ca.PEM, ""},
		{"shared", "shared", ended, "", ended.PEM, ""},
	} {
		set := newSet(t, "--cluster_mtls="+c.mode, "--cluster_cert="+c.leaf.PEM+c.chain, "--cluster_cert_key="+c.leaf.KeyPEM, "--cluster_ca_cert="+c.cas)
		check(t, set.Follow("cluster_cert", func(f *Files) error {
			_, err := f.ClusterIdentity(false)
			return err
		}), set.Reload())

		got := ""
		for _, status := range set.Statuses() {
			got += status.Warning(time.Now())
		}
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: warnings %q, want %q", c.name, got, c.want)
		}
	}
}

func TestChangedTrustedRootsNeedRestart(t *testing.T) {
	first, second := tlstest.Issue(t, tlstest.Options{CA: true}), tlstest.Issue(t, tlstest.Options{CA: true})
	file, _ := first.Files(t)
	set := newSet(t, "--lua_ssl_trusted_certificate", file)
	roots, err := set.FollowTrustedRoots("plugins")
	check(t, err, set.Reload(), write(file, second.PEM))
	renewed, err := x509.SystemCertPool()
	check(t, err)
	renewed.AddCert(second.Leaf)
	for range 2 {
		const want = "lua_ssl_trusted_certificate: the changed CAs apply to plugins only after a restart"
		if err := set.Reload(); err == nil || err.Error() != want || !roots().Equal(renewed) {
			t.Errorf("Reload() = %v, want the new CA and %q", err, want)
		}
	}
	check(t, write(file, first.PEM), set.Reload())
}

func TestRefusals(t *testing.T) {
	now := time.Now()
	newCA := func() *tlstest.Certificate {
		return tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true, NotBefore: now.Add(-day)})
	}
	ca := newCA()
	var r Refusals
	observe := func(ip int, issuer *tlstest.Certificate, result error) {
		c := tlstest.Issue(t, tlstest.Options{Name: "node", Issuer: issuer, NotAfter: now.Add(-time.Minute)})
		r.Observe(&net.TCPAddr{IP: net.IPv4(192, 0, 2, byte(ip))}, []*x509.Certificate{c.Leaf}, ca.Pool(), result)
	}
	refused := errors.New("refused")
	observe(1, newCA(), refused)
	observe(2, ca, refused)
	observe(3, ca, refused)
	observe(3, ca, nil)
	if got := r.List(); len(got) != 1 || got[0].IP != "192.0.2.2" {
		t.Errorf("List() = %v, want only 192.0.2.2", got)
	}
	for ip := range 2 * maxRefusals {
		observe(ip, ca, refused)
	}
	if got := len(r.List()); got != maxRefusals {
		t.Errorf("%d refusals, want %d", got, maxRefusals)
	}
	if r.dropOldLocked(time.Now().Add(2 * refusalTTL)); len(r.List()) != 0 {
		t.Error("nodes that stopped trying are still listed")
	}
}
