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
		if got, err := table.country(address); got != want || err != nil {
			t.Errorf("country(%s) = %q, %v, want %q", text, got, err, want)
		}
	}
}

// Once a file is verified, garbage in it has given no address another country, or none.
func TestGarbageIsAnError(t *testing.T) {
	countries := map[string]string{}
	for i := range 200 {
		countries[fmt.Sprintf("11.%d.0.0/16", i)] = fmt.Sprintf("%c%c", 'B'+i%3, 'A'+i/8)
	}
	whole := fileOf(t, countries)

	random := rand.New(rand.NewPCG(1, 1))
	noticed := 0
	for run := range 300 {
		garbled := bytes.Clone(whole)
		at := random.IntN(len(whole) - 64)
		for i := range 64 {
			garbled[at+i] = byte(random.IntN(256))
		}

		path := filepath.Join(t.TempDir(), "countries.mmdb")
		must(t, os.WriteFile(path, garbled, 0o600))
		d := Open(path, hclog.NewNullLogger())
		if unverified, err := parse(garbled); err == nil && run%2 == 0 { // as for a large file
			d.current.Store(unverified)
			d.Verify()
		}

		for network, want := range countries {
			got, err := d.Country(netip.MustParsePrefix(network).Addr())
			if err == nil && got != want || err != nil && (d.Err() == nil || d.HasData()) {
				t.Fatalf("garbage at %d: %s has %q, %v and the file %v, want %q or errors", at, network, got, err, d.Err(), want)
			}
		}
		if d.Err() != nil {
			noticed++
		}
	}
	if noticed == 0 {
		t.Error("no garbage was noticed")
	}
}

func TestAGarbledUpdateIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "countries.mmdb")
	must(t, os.WriteFile(path, fileWith(t, "DE"), 0o600))
	d := Open(path, hclog.NewNullLogger())

	update := fileOf(t, map[string]string{"11.0.0.0/8": "US", "192.0.2.0/24": "FR"})
	must(t, os.WriteFile(path, bytes.Replace(update, []byte("\x42FR"), []byte("\x1fFR"), 1), 0o600))
	d.Reload()
	if got, err := d.Country(client); got != "DE" || d.Err() == nil {
		t.Errorf("got %q, %v and the file's error %v, want the earlier data and an error", got, err, d.Err())
	}
}

func TestALookupDoesNotAllocate(t *testing.T) {
	table, err := parse(fileWith(t, "DE"))
	must(t, err)
	if n := testing.AllocsPerRun(100, func() { _, _ = table.country(client) }); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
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
			v4, _ := table.country(client)
			v6, err := table.country(netip.MustParseAddr("2001:db8::1"))
			if v4 != "DE" || v6 != "" || err != nil {
				t.Errorf("%s: got %q and for IPv6 %q, want DE and none", c.name, v4, v6)
			}
		}
	}
}

// Whatever one record has, and wherever it is in the file, it affects no other range.
func TestAnOddRecordAffectsOnlyItsRange(t *testing.T) {
	type record = mmdbtype.DataType
	layouts := []func(code record) record{
		func(code record) record { return mmdbtype.Map{"country": mmdbtype.Map{"iso_code": code}} },
		func(code record) record { return mmdbtype.Map{"country_code": code} },
	}

	type oddity struct {
		record record
		want   string
	}
	oddities := []oddity{{layouts[0](mmdbtype.String("FR")), "FR"}, {layouts[1](mmdbtype.String("FR")), "FR"}, {layouts[0](mmdbtype.String("fr")), "FR"}}
	for _, value := range []record{
		mmdbtype.String("GOOGLE"), mmdbtype.String("A1"), mmdbtype.String("É"), mmdbtype.String(""),
		mmdbtype.Uint32(276), mmdbtype.Bool(true), mmdbtype.Float64(1.5), mmdbtype.Bytes("D"),
		mmdbtype.Slice{mmdbtype.String("DE")},
		mmdbtype.Map{},
	} {
		for _, r := range []record{value, mmdbtype.Map{"country": value}, layouts[0](value), layouts[1](value)} {
			oddities = append(oddities, oddity{r, ""})
		}
	}

	path := filepath.Join(t.TempDir(), "countries.mmdb")
	for _, layout := range layouts {
		for _, odd := range oddities {
			for _, first := range []byte{11, 200} { // before and after the client's range
				tree, err := mmdbwriter.New(mmdbwriter.Options{IPVersion: 4, IncludeReservedNetworks: true})
				must(t, err)
				must(t, tree.Insert(&net.IPNet{IP: client.AsSlice(), Mask: net.CIDRMask(32, 32)}, layout(mmdbtype.String("DE"))))
				must(t, tree.Insert(&net.IPNet{IP: net.IP{first, 0, 0, 0}, Mask: net.CIDRMask(8, 32)}, odd.record))
				var file bytes.Buffer
				_, err = tree.WriteTo(&file)
				must(t, err)
				must(t, os.WriteFile(path, file.Bytes(), 0o600))

				d := Open(path, hclog.NewNullLogger())
				got, oddErr := d.Country(netip.AddrFrom4([4]byte{first, 0, 0, 1}))
				other, otherErr := d.Country(client)
				if err := errors.Join(oddErr, otherErr, d.Err()); got != odd.want || other != "DE" || err != nil {
					t.Errorf("%v at %d/8: got %q, %q for another range and %v, want %q and DE", odd.record, first, got, other, err, odd.want)
				}
			}
		}
	}
}

// A flipped bit leaves the file well-formed, and an unknown country would pass a deny list.
func TestAControlCharacterInACodeIsDamage(t *testing.T) {
	tree, err := mmdbwriter.New(mmdbwriter.Options{IPVersion: 4, IncludeReservedNetworks: true})
	must(t, err)
	for first, code := range map[byte]mmdbtype.String{11: "DE", 200: "U\x13"} {
		must(t, tree.Insert(&net.IPNet{IP: net.IP{first, 0, 0, 0}, Mask: net.CIDRMask(8, 32)}, mmdbtype.Map{"country_code": code}))
	}

	var file bytes.Buffer
	_, err = tree.WriteTo(&file)
	must(t, err)
	path := filepath.Join(t.TempDir(), "countries.mmdb")
	must(t, os.WriteFile(path, file.Bytes(), 0o600))

	if got, err := Open(path, hclog.NewNullLogger()).Country(netip.MustParseAddr("200.0.0.1")); err == nil {
		t.Errorf("Country = %q, want an error", got)
	}
}

func TestAnInvalidCodeIsLoggedOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "countries.mmdb")
	must(t, os.WriteFile(path, fileOf(t, map[string]string{"11.0.0.0/8": "US", "192.0.2.0/24": "GOOGLE"}), 0o600))
	var log bytes.Buffer
	d := Open(path, hclog.New(&hclog.LoggerOptions{Output: &log}))

	for range 2 {
		_, err := d.Country(client)
		must(t, err)
	}
	if strings.Count(log.String(), "192.0.2.0/24 has the country") != 1 {
		t.Errorf("got the log %q, want the range once", &log)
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
	f.Add(readFile(f, pythonFiles[0]))
	f.Fuzz(func(t *testing.T, content []byte) {
		table, err := parse(content)
		if err != nil {
			return
		}
		_ = table.verify() // it must only return
		for _, address := range []netip.Addr{client, netip.MustParseAddr("2001:db8::1")} {
			if code, _ := table.country(address); code != "" && !isCode(code) {
				t.Errorf("%s has the country %q", address, code)
			}
		}
	})
}
