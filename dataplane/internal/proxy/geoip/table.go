package geoip

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/oschwald/maxminddb-golang/v2"
)

const (
	// sampledNetworks is how many networks show a file's layout.
	sampledNetworks = 10_000
	// holeSize is a run of zeros that no valid file has. A download or a disk that loses a block leaves one.
	holeSize = 32
)

var (
	// codePaths are the paths to the country code in a record of MaxMind's files and of flat files. registered_country
	// is not used, because it is the country of the network's owner.
	codePaths = [][]any{{"country", "iso_code"}, {"country_code"}}
	// placeholders stand for an unknown country or a whole region.
	placeholders = []string{"-", "ZZ", "XX", "EU", "AP"}
	// codes saves the allocation of each lookup's result.
	codes = sync.Pool{New: func() any { return new(string) }}

	// Files repeat their IPv4 networks in these ranges. For a Teredo address, that gives the location of a relay.
	sixToFour = netip.MustParsePrefix("2002::/16")
	teredo    = netip.MustParsePrefix("2001::/32")
)

// table is one version of the file.
type table struct {
	reader *maxminddb.Reader
	// path is the one of codePaths that the file uses.
	path []any
	// verify checks the structure of the whole file, once. That takes seconds for a City database.
	verify func() error
	// damage is set if that check or a lookup has failed.
	damage atomic.Pointer[error]
}

// parse makes the checks that are quick even for a City database. Each lookup checks what it reads, and verify the rest.
func parse(content []byte) (*table, error) {
	reader, err := maxminddb.OpenBytes(content)
	if err != nil {
		return nil, err
	}
	if at := bytes.Index(content, make([]byte, holeSize)); at >= 0 {
		return nil, fmt.Errorf("it has a hole at byte %d", at)
	}

	// Verify demands these texts, which the format's writers leave out by default.
	reader.Metadata.DatabaseType = "any"
	reader.Metadata.Description = map[string]string{"en": "any"}

	t := &table{reader: reader, verify: sync.OnceValue(reader.Verify)}
	if err := t.findLayout(); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *table) findLayout() error {
	remaining := sampledNetworks
	for network := range t.reader.Networks(maxminddb.IncludeNetworksWithoutData()) {
		if err := network.Err(); err != nil {
			return err
		}

		for _, path := range codePaths {
			var code string
			if network.DecodePath(&code, path...) == nil && code != "" {
				t.path = path
				_, err := t.codeOf(network)
				return err
			}
		}

		remaining--
		if remaining == 0 {
			break
		}
	}
	return errors.New("no record has country.iso_code or country_code: expected a Country or City database")
}

// country returns "" for a private or unknown address, and an error where the file is damaged.
func (t *table) country(address netip.Addr) (string, error) {
	address = address.Unmap()
	if sixToFour.Contains(address) {
		b := address.As16()
		address = netip.AddrFrom4([4]byte(b[2:6]))
	}

	notInFile := address.Is6() && t.reader.Metadata.IPVersion == 4
	if !address.IsValid() || address.IsPrivate() || teredo.Contains(address) || notInFile {
		return "", nil
	}
	return t.codeOf(t.reader.Lookup(address))
}

func (t *table) codeOf(record maxminddb.Result) (string, error) {
	if !record.Found() {
		return "", record.Err()
	}

	result := codes.Get().(*string)
	*result = ""
	err := record.DecodePath(result, t.path...)
	code := *result
	codes.Put(result)

	switch {
	case err != nil:
		return "", err
	case code == "": // an unknown country passes a deny list, so make sure that the record is not damaged
		var members map[string]any
		return "", record.Decode(&members)
	case slices.Contains(placeholders, code):
		return "", nil
	case !isCode(code):
		return "", fmt.Errorf("%s has the country %.20q: expected two capital letters", record.Prefix(), code)
	}
	return code, nil
}

func isCode(text string) bool {
	isCapital := func(c byte) bool { return c >= 'A' && c <= 'Z' }
	return len(text) == 2 && isCapital(text[0]) && isCapital(text[1])
}
