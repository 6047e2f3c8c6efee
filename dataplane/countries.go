package dataplane

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/geoip"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// countryUse caches whether the configuration at a position needs geoip_database although it is not set.
type countryUse struct {
	position config.Position
	fault    string
}

// openCountries returns nil without geoip_database. A node starts even if the file is missing, since most routes may not need it.
func (d *DataPlane) openCountries() pdk.Countries {
	path := d.s.Path("geoip_database")
	if path == "" {
		return nil
	}
	d.countries = geoip.Open(path, d.log.Named("geoip"))
	if d.sandbox != nil {
		d.countries.Verify() // a sandbox never calls Run, and has no traffic that this could delay
	}
	return d.countries
}

// countryFault returns what is wrong with geoip_database, or "", and whether the node has earlier data to use instead.
// It is not safe for concurrent use.
func (d *DataPlane) countryFault() (fault string, stale bool) {
	if d.countries != nil {
		if err := d.countries.Err(); err != nil {
			return err.Error(), d.countries.HasData()
		}
		return "", false
	}

	current := d.plans.Current()
	if use := &d.countryUse; use.position != current.Position { // cached, because CountryUser reads every plugin config
		use.position = current.Position
		use.fault = ""
		if plugin := current.CountryUser(); plugin != "" {
			use.fault = "it is not set, but a config of " + plugin + " needs it"
		}
	}
	return d.countryUse.fault, false
}
