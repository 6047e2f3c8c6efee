package plugintest

import (
	"bytes"
	"iter"
	"net"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// CountryDatabase returns a file for geoip_database with MaxMind's layout. It takes the country code of each
// CIDR range, which may be a reserved one.
func CountryDatabase(countries iter.Seq2[string, string]) ([]byte, error) {
	tree, err := mmdbwriter.New(mmdbwriter.Options{
		DatabaseType:            "Test-Country",
		Description:             map[string]string{"en": "Invented countries"},
		BuildEpoch:              1,
		RecordSize:              24,
		IncludeReservedNetworks: true,
	})
	if err != nil {
		return nil, err
	}

	for cidr, code := range countries {
		_, network, err := net.ParseCIDR(cidr)
		if err != nil {
			return nil, err
		}
		if err := tree.Insert(network, mmdbtype.Map{"country": mmdbtype.Map{"iso_code": mmdbtype.String(code)}}); err != nil {
			return nil, err
		}
	}

	var file bytes.Buffer
	_, err = tree.WriteTo(&file)
	return file.Bytes(), err
}
