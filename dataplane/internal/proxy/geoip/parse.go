package geoip

import (
	"errors"
	"fmt"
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

// parse checks a whole file, and returns its countries.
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

	t := &table{codes: []string{""}}
	if err := t.addNetworks(reader); err != nil {
		return nil, err
	}
	if len(t.codes) == 1 {
		return nil, errors.New("no record has country.iso_code or country_code: expected a Country or City database")
	}

	t.buildIndex()
	return t, nil
}

// addNetworks adds the networks without data too, since they end the spans before them.
func (t *table) addNetworks(reader *maxminddb.Reader) error {
	byRecord := map[uintptr]uint16{}
	remaining := maxNetworksPerNode * reader.Metadata.NodeCount
	for network := range reader.Networks(maxminddb.IncludeNetworksWithoutData()) {
		if err := network.Err(); err != nil {
			return err
		}
		if remaining == 0 {
			return errors.New("the search tree has too many paths")
		}
		remaining--

		country, seen := byRecord[network.Offset()]
		if !seen {
			code := codeOf(network)
			if code != "" && !codePattern.MatchString(code) {
				return fmt.Errorf("%s has the country %.20q: expected two capital letters", network.Prefix(), code)
			}
			country = t.numberOf(code)
			byRecord[network.Offset()] = country
		}

		t.add(network.Prefix().Addr(), country)
	}
	return nil
}

func (t *table) numberOf(code string) uint16 {
	if !slices.Contains(t.codes, code) {
		t.codes = append(t.codes, code)
	}
	return uint16(slices.Index(t.codes, code))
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
