package geoip

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"

	"github.com/oschwald/maxminddb-golang/v2"
)

// maxNetworksPerNode bounds the walk of a search tree. A tree has about one network per node, but a damaged one
// can reach its nodes by exponentially many paths.
const maxNetworksPerNode = 64

var (
	// codePaths are the places of the country in a record: that of MaxMind's files, and that of flat ones.
	codePaths = [][]any{{"country", "iso_code"}, {"country_code"}}
	// placeholders stand for an unknown country or a whole region.
	placeholders = []string{"", "-", "ZZ", "XX", "EU", "AP"}
	codePattern  = regexp.MustCompile(`^[A-Z]{2}$`)
)

// table is one version of the file. It is immutable.
type table struct {
	reader *maxminddb.Reader
	// codes holds the country of each record, by its offset, so that a request decodes nothing.
	codes map[uintptr]string
}

// parse checks a whole file, so that no lookup meets damage later. The table keeps content.
func parse(content []byte) (*table, error) {
	reader, err := maxminddb.OpenBytes(content)
	if err != nil {
		return nil, err
	}

	// Verify demands these texts, which the format's writers leave out by default.
	reader.Metadata.DatabaseType = "any"
	reader.Metadata.Description = map[string]string{"en": "any"}
	if err := reader.Verify(); err != nil {
		return nil, err
	}

	t := &table{reader: reader, codes: map[uintptr]string{}}
	if err := t.readCodes(); err != nil {
		return nil, err
	}

	maps.DeleteFunc(t.codes, func(_ uintptr, code string) bool { return code == "" })
	if len(t.codes) == 0 {
		return nil, errors.New("no record has country.iso_code or country_code: expected a Country or City database")
	}
	return t, nil
}

func (t *table) readCodes() error {
	remaining := maxNetworksPerNode * t.reader.Metadata.NodeCount
	for network := range t.reader.Networks(maxminddb.IncludeNetworksWithoutData()) {
		if err := network.Err(); err != nil {
			return err
		}
		if remaining == 0 {
			return errors.New("the search tree has too many paths")
		}
		remaining--

		if _, seen := t.codes[network.Offset()]; seen || !network.Found() {
			continue
		}
		code := codeOf(network)
		if code != "" && !codePattern.MatchString(code) {
			return fmt.Errorf("%s has the country %.20q: expected two capital letters", network.Prefix(), code)
		}
		t.codes[network.Offset()] = code
	}
	return nil
}

// codeOf returns the country of a record, or "". It never uses registered_country, which is that of the network's owner.
func codeOf(record maxminddb.Result) string {
	for _, path := range codePaths {
		var code string
		err := record.DecodePath(&code, path...) // after Verify, an error means another layout
		if err == nil && !slices.Contains(placeholders, code) {
			return code
		}
	}
	return ""
}

// country returns "" for a private or unknown address.
func (t *table) country(address netip.Addr) string {
	address = address.Unmap()
	uncovered := address.Is6() && t.reader.Metadata.IPVersion == 4
	if !address.IsValid() || address.IsPrivate() || uncovered {
		return ""
	}

	record := t.reader.Lookup(address)
	if !record.Found() {
		return ""
	}
	return t.codes[record.Offset()]
}
