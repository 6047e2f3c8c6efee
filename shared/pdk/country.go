package pdk

import (
	"errors"
	"net/netip"
)

// ErrNoCountryData means that the node cannot tell any client's country. A rule that depends on the country is then
// undecided, and must not let the request pass.
var ErrNoCountryData = errors.New("the node has no country data: geoip_database is not set, or its file has not been loaded")

// Countries finds the countries of addresses. It is safe for concurrent use.
//
// For the host.
type Countries interface {
	// Country is like [Exchange.Country], for any address.
	Country(address netip.Addr) (code string, err error)
}

// Country returns the ISO 3166-1 alpha-2 code of the country of Request.Client, or "" if that address is private or
// unknown. The only error is [ErrNoCountryData]. The code stays valid after the exchange.
func (x *Exchange) Country() (code string, err error) {
	if x.Countries == nil {
		return "", ErrNoCountryData
	}
	return x.Countries.Country(x.Request.Client.Addr())
}
