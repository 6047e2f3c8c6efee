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
// unknown. The error is [ErrNoCountryData], or says that the headers of a proxy name clients in two countries. The code
// stays valid after the exchange.
func (x *Exchange) Country() (code string, err error) {
	q := &x.Request
	if !q.IsClientDisputed() {
		return x.CountryOf(q.Client.Addr())
	}

	code, err = x.CountryOf(q.Disputed[0])
	if other, _ := x.CountryOf(q.Disputed[1]); other != code {
		return "", ErrClientDisputed
	}
	return code, err
}

// CountryOf is like [Exchange.Country], for any address.
//
// For bundled plugins.
func (x *Exchange) CountryOf(address netip.Addr) (code string, err error) {
	if x.Countries == nil {
		return "", ErrNoCountryData
	}
	return x.Countries.Country(address)
}
