package usage

// Retention says how long usage is kept.
type Retention struct {
	// Days is the number of days, including today, from RecentDays to MaxDays.
	Days int
	// Months is the number of monthly totals before the current month, up to MaxMonths.
	Months int
}

// Horizon returns what the retention keeps on a day.
func (r Retention) Horizon(today Day) Horizon {
	h := Horizon{Day: today - Day(r.Days) + 1, Month: today.Month(-r.Months)}
	h.Month = min(h.Month, h.firstWholeMonth())
	return h
}

// Horizon holds the first day, and the first day of the first month, that a ledger has in full. The zero
// value means that nothing was ever deleted. The horizon is stored, because raising the retention does not
// restore deleted data.
type Horizon struct {
	Day   Day `json:"day"`
	Month Day `json:"month"`
}

// ReleasedHorizon returns the horizon of a ledger that only release 0.5.0 has written.
func ReleasedHorizon(today Day) Horizon {
	h := Horizon{Day: today - RecentDays + 1}
	h.Month = h.firstWholeMonth()
	return h
}

func (h Horizon) firstWholeMonth() Day { return (h.Day - 1).Month(1) }

// Later returns the later day and month of two horizons.
func (h Horizon) Later(other Horizon) Horizon {
	return Horizon{Day: max(h.Day, other.Day), Month: max(h.Month, other.Month)}
}
