package geoip

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/oschwald/maxminddb-golang/v2"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

var client = netip.MustParseAddr("192.0.2.1")

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fileOf(t testing.TB, countries map[string]string) []byte {
	t.Helper()
	content, err := plugintest.CountryDatabase(maps.All(countries))
	must(t, err)
	return content
}

// fileWith returns a file in which the client has a country.
func fileWith(t testing.TB, code string) []byte {
	t.Helper()
	return fileOf(t, map[string]string{"192.0.2.0/24": code})
}

func TestCountry(t *testing.T) {
	table, err := parse(fileOf(t, map[string]string{
		"192.0.2.0/25": "DE", "192.0.2.128/25": "FR", "2001:db8::/32": "JP", "10.0.0.0/8": "US", "fd00::/8": "US", "198.51.100.0/24": "ZZ",
	}))
	must(t, err)

	for text, want := range map[string]string{
		"192.0.2.127": "DE", "192.0.2.128": "FR", "::ffff:192.0.2.1": "DE", "2002:c000:201::": "DE", "2001:db8::1": "JP", "2001:db8::1%eth0": "JP",
		"192.0.3.0": "", "10.0.0.1": "", "::ffff:10.0.0.1": "", "fd00::1": "", "127.0.0.1": "", "198.51.100.1": "", "no address": "",
	} {
		address, _ := netip.ParseAddr(text)
		if got := table.country(address); got != want {
			t.Errorf("country(%s) = %q, want %q", text, got, want)
		}
	}
}

// The table agrees with the library's own lookup, at both ends of generated networks and beside them.
func TestTableMatchesTheFile(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var networks []netip.Prefix
	for range 300 {
		v4 := netip.AddrFrom4([4]byte{byte(254 + random.IntN(2)), byte(random.IntN(256)), byte(random.IntN(256)), byte(random.IntN(256))})
		v6 := netip.AddrFrom16([16]byte{0x2a, byte(random.IntN(4)), byte(random.IntN(256)), 7: byte(random.IntN(2)), 15: byte(random.IntN(256))})
		networks = append(networks, netip.PrefixFrom(v4, 14+random.IntN(19)).Masked(), netip.PrefixFrom(v6, 20+random.IntN(109)).Masked())
	}
	content, err := plugintest.CountryDatabase(func(yield func(string, string) bool) {
		for i := 0; i < len(networks) && yield(networks[i].String(), fmt.Sprintf("%c%c", 'A'+i%26, 'A'+i/26)); {
			i++
		}
	})
	must(t, err)
	table, err := parse(content)
	must(t, err)
	reader, err := maxminddb.OpenBytes(content)
	must(t, err)

	for network := range reader.Networks() {
		first := network.Prefix().Addr()
		end := first.AsSlice()
		for bit := network.Prefix().Bits(); bit < first.BitLen(); bit++ {
			end[bit/8] |= 0x80 >> (bit % 8)
		}
		last, _ := netip.AddrFromSlice(end)

		for _, address := range []netip.Addr{first.Prev(), first, last, last.Next()} {
			if got, want := table.country(address), codeOf(reader.Lookup(address)); got != want {
				t.Errorf("country(%s) = %q, want %q", address, got, want)
			}
		}
	}
}

func TestLayouts(t *testing.T) {
	german := mmdbtype.Map{"iso_code": mmdbtype.String("DE")}
	for _, c := range []struct {
		name    string
		record  mmdbtype.DataType
		wantErr string
	}{
		{"city", mmdbtype.Map{"city": mmdbtype.Map{"geoname_id": mmdbtype.Uint32(1)}, "country": german}, ""},
		{"flat", mmdbtype.Map{"country": mmdbtype.String("Germany"), "country_code": mmdbtype.String("DE")}, ""},
		{"owner only", mmdbtype.Map{"registered_country": german}, "expected a Country or City database"},
		{"ASN", mmdbtype.Map{"autonomous_system_number": mmdbtype.Uint32(1)}, "expected a Country or City database"},
		{"garbled", mmdbtype.Map{"country_code": mmdbtype.String("D\n")}, `192.0.2.0/24 has the country "D\n"`},
	} {
		for _, recordSize := range []int{24, 28, 32} {
			tree, err := mmdbwriter.New(mmdbwriter.Options{IPVersion: 4, RecordSize: recordSize, IncludeReservedNetworks: true})
			must(t, err)
			must(t, tree.Insert(&net.IPNet{IP: net.IP{192, 0, 2, 0}, Mask: net.CIDRMask(24, 32)}, c.record))
			var file bytes.Buffer
			_, err = tree.WriteTo(&file)
			must(t, err)

			table, err := parse(file.Bytes())
			if c.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), c.wantErr) {
					t.Errorf("%s: got the error %v, want %s", c.name, err, c.wantErr)
				}
				continue
			}
			must(t, err)
			if v4, v6 := table.country(client), table.country(netip.MustParseAddr("2001:db8::1")); v4 != "DE" || v6 != "" {
				t.Errorf("%s: got %q and for IPv6 %q, want DE and none", c.name, v4, v6)
			}
		}
	}
}

func TestFollowsTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := filepath.Join(dir, "countries.mmdb")
		write := func(path string, content []byte) {
			must(t, os.WriteFile(path, content, 0o600))
			must(t, os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0))) // and all versions have the same size
		}
		link := func(target, name string) {
			must(t, os.Symlink(target, filepath.Join(dir, "new")))
			must(t, os.Rename(filepath.Join(dir, "new"), filepath.Join(dir, name)))
		}
		project := func(code string) { // as the kubelet updates a volume
			must(t, os.Mkdir(filepath.Join(dir, code), 0o700))
			write(filepath.Join(dir, code, "countries.mmdb"), fileWith(t, code))
			link(code, "..data")
		}

		var log bytes.Buffer
		d := Open(path, hclog.New(&hclog.LoggerOptions{Output: &log}))
		go func() { _ = d.Run(t.Context()) }()

		for _, step := range []struct {
			name   string
			change func()
			want   string
			fails  bool
		}{
			{"absent at start", func() {}, "", true},
			{"damaged at start", func() { write(path, []byte("<html>")) }, "", true},
			{"created", func() { write(path, fileWith(t, "DE")) }, "DE", false},
			{"rewritten in place", func() { write(path, fileWith(t, "FR")) }, "FR", false},
			{"truncated", func() { must(t, os.Truncate(path, 100)) }, "FR", true},
			{"emptied", func() { must(t, os.Truncate(path, 0)) }, "FR", true},
			{"renamed over", func() { write(path+".tmp", fileWith(t, "IT")); must(t, os.Rename(path+".tmp", path)) }, "IT", false},
			{"deleted", func() { must(t, os.Remove(path)) }, "IT", true},
			{"restored", func() { write(path, fileWith(t, "IT")) }, "IT", false},
			{"a directory", func() { link(".", "countries.mmdb") }, "IT", true},
			{"projected", func() { project("ES"); link("..data/countries.mmdb", "countries.mmdb") }, "ES", false},
			{"link swapped", func() { project("PT") }, "PT", false},
		} {
			log.Reset()
			step.change()
			time.Sleep(59 * time.Second)
			synctest.Wait()

			got, err := d.Country(client)
			if got != step.want || errors.Is(err, pdk.ErrNoCountryData) != (step.want == "") {
				t.Errorf("%s: got %q, %v, want %q", step.name, got, err, step.want)
			}
			if (d.Err() != nil) != step.fails || strings.Count(log.String(), "\n") > 1 {
				t.Errorf("%s: got the error %v and the log %q, want failure = %t and at most one line", step.name, d.Err(), &log, step.fails)
			}
		}
	})
}

// Whatever a download or a disk loses of a file, the rest is refused.
func TestPartialFilesAreRefused(t *testing.T) {
	whole := fileOf(t, map[string]string{"192.0.2.0/24": "DE", "2001:db8::/32": "JP"})
	for size := range whole {
		if _, err := parse(whole[:size]); err == nil {
			t.Errorf("accepted the first %d of %d bytes", size, len(whole))
		}
	}

	random := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		at := random.IntN(len(whole) - 64)
		holed := bytes.Clone(whole)
		clear(holed[at : at+64])
		if _, err := parse(holed); err == nil {
			t.Errorf("accepted 64 zeros at %d of %d bytes", at, len(whole))
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(fileWith(f, "DE"))
	f.Fuzz(func(t *testing.T, content []byte) {
		table, err := parse(content)
		if err != nil {
			return
		}
		for _, address := range []netip.Addr{client, netip.MustParseAddr("2001:db8::1")} {
			if code := table.country(address); code != "" && !codePattern.MatchString(code) {
				t.Errorf("%s has the country %q", address, code)
			}
		}
	})
}
